package input

import (
	"slices"
	"time"
)

// Client is a connection with an Upload.
type Client interface {
	// Resume is called when the connection may be read again, after Admits has returned false. Resume is also called
	// periodically while the client accepts no replies, and must then lead to a call of Uploads.Widen.
	Resume()
	// IsBackedUp reports whether the connection's requests wait until the client reads replies.
	IsBackedUp() bool
	// Progress returns a number that changes by one for each byte that the client sends, and whether the request can
	// only continue through the action of a client.
	Progress() (level int, awaitsClient bool)
	// Evict closes the connection because it has stalled. It must call Uploads.End.
	Evict(why string)
	// Counted returns the connection's part of Conditions.ClientBytes.
	Counted() int
}

// Upload is a request above SmallMax, from its first bytes until its reply, or a pipeline whose client does not
// read its replies.
type Upload struct {
	Request
	Args int // the arguments that have arrived, for Patience

	client Client // nil after End
	budget *Budget
	claim  Claim
	ticket ticket
	waits  bool

	pipeline
}

// Conditions is the state of the node that decides whether an upload is received.
type Conditions struct {
	Now         time.Duration
	Free        int // the resident memory that the data leaves free
	ClientBytes int // the memory of all connections
	InputMax    int // the limit on the unparsed input of one connection, in bytes
	LargestMax  int // A larger argument is not received for now, because the replica holds back writes.
}

// Uploads is the uploads of one node.
type Uploads struct {
	Patience
	Tickets

	// A request of this node's client keeps its claim while it waits for another shard. Requests that other nodes have
	// forwarded therefore queue separately, or two nodes could wait for each other. Both budgets share one room.
	own, forwarded Budget

	list     []*Upload // the oldest first
	others   int       // the memory of the connections without an upload, at the last Turn
	lastTurn time.Duration
}

// TurnPeriod is the longest time between two calls of Uploads.Turn while there are uploads.
const TurnPeriod = 100 * time.Millisecond

// Begin adds an upload, which has no memory yet.
func (l *Uploads) Begin(u *Upload, c Client, isForwarded bool) {
	u.client = c
	u.budget = &l.own
	if isForwarded {
		u.budget = &l.forwarded
	}
	l.list = append(l.list, u)
}

// End releases the memory of an upload. It reports whether other uploads wait for the next Turn to get that memory.
func (l *Uploads) End(u *Upload) (isAwaited bool) {
	u.budget.Release(&u.claim)
	l.end(&u.ticket)
	u.client = nil
	return len(l.own.waiting)+len(l.forwarded.waiting) > 0
}

// Len returns the number of uploads, including those that have ended since the last Turn.
func (l *Uploads) Len() int { return len(l.list) }

// Admits reports whether more of the upload's Request may be received now. Otherwise a later Turn resumes its client.
func (l *Uploads) Admits(u *Upload, c Conditions) bool {
	u.waits = u.Lacking > 0 && u.Largest > c.LargestMax || !u.budget.Ask(&u.claim, u.Memory, l.room(u, c))
	if !u.waits && u.budget == &l.own && u.Memory > c.Free/bulkyCopies {
		u.waits = !l.calls(&u.ticket, c.Now)
	}
	return !u.waits
}

// room returns the bytes available to all uploads that share the budget of u. Uploads get only half of the free
// memory, because the buffers of earlier uploads remain until the next garbage collection.
func (l *Uploads) room(u *Upload, c Conditions) int {
	return (c.Free-l.others)/2 - (l.own.Held() + l.forwarded.Held() - u.budget.Held())
}

// Turn evicts the clients that have stalled, and resumes those whose uploads are admitted now. It returns
// the time of the next Turn.
func (l *Uploads) Turn(c Conditions) (next time.Duration) {
	now := c.Now
	next = c.Now + TurnPeriod
	elapsed := min(now-l.lastTurn, 2*TurnPeriod) // A longer time is a pause of this node, in which it has read nothing.
	l.list = slices.DeleteFunc(l.list, func(u *Upload) bool { return u.client == nil })
	l.lastTurn = now

	// others is the memory of the connections without an upload.
	l.others = c.ClientBytes
	for _, u := range l.list {
		if u.Memory > 0 || u.window > 0 {
			l.others -= u.client.Counted()
		}
	}

	for _, u := range l.list {
		switch {
		case u.client == nil:
		case !u.waits:
			l.Announce(u.Args, now)
			level, awaits := u.client.Progress()
			if l.watchPipeline(u, elapsed) {
				u.client.Evict("that reads no replies, and whose pipeline exceeds client-query-buffer-limit or the " +
					"memory that maxmemory leaves for input")
			} else if awaits && !u.claim.waits && u.budget.IsStalled(&u.claim, level-u.sent, elapsed) {
				u.client.Evict("whose large request has stalled while other requests wait for its memory")
			}
		case l.Admits(u, c):
			u.client.Resume()
		case now < u.ticket.since+ticketSettle:
			// Concurrent tickets of other nodes may still arrive, so the admission is checked again soon.
			next = now + ticketSettle
		}
	}
	return next
}
