package sim

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// A few clients store data with deadlines, and keep reading that data in several ways. They do not wait for replies, so
// some reads are sent during a pause, or just after a restart. No read may return data whose deadline had passed long
// before the read was sent (C47).

const (
	// expiryGraceMax is for how long the manual lets a key stay readable while no disk is full or stalled.
	expiryGraceMax = time.Second
	// expiryWatchPeriod is the interval at which the check looks at the clocks and the disks.
	expiryWatchPeriod = 5 * time.Millisecond
	// expiryReadsInFlightMax bounds the commands for which a client awaits replies.
	expiryReadsInFlightMax = 64
)

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.sessions || w.source != nil || w.rng("expiring", 0).IntN(2) == 0 {
			return nil
		}
		return newExpiringData(w)
	})
}

// expiringData implements actor.
type expiringData struct {
	w       *world
	clients []*expiryClient
	stopped bool
	judged  int // the number of replies that the check has applied to

	stored []int64 // the deadlines of the latest data, in Unix milliseconds

	clockErrors   map[*proc]time.Duration // the error of each wall clock at the last look
	clockChanges  time.Duration           // the sum of all jumps of the wall clocks
	failingDiskAt time.Duration           // when a node last knew of a full or stalled disk
}

func newExpiringData(w *world) *expiringData {
	x := &expiringData{w: w, clockErrors: map[*proc]time.Duration{}}
	for i := range 2 {
		c := &expiryClient{x: x}
		c.conn = newHandlerConn(w, w.rng("expiry client", i), c.restart)
		x.clients = append(x.clients, c)
	}
	return x
}

func (x *expiringData) start() {
	x.watch()
	for _, c := range x.clients {
		c.restart()
	}
}

func (x *expiringData) end() {
	x.stopped = true
	for _, c := range x.clients {
		c.restart()
	}
}

func (x *expiringData) check() { x.w.trace.add(0, "expiry", "%d late reads judged", x.judged) }

func (x *expiringData) watch() {
	if !x.stopped {
		x.look()
		x.w.after(expiryWatchPeriod, x.watch)
	}
}

// look records the jumps of the wall clocks, and whether a node knows of a full or stalled disk.
func (x *expiringData) look() {
	for _, p := range x.w.procs {
		if was, isKnown := x.clockErrors[p]; isKnown {
			// The sum must not overflow, although clocks jump by years.
			x.clockChanges = min(x.clockChanges+(p.skew+p.step-was).Abs(), year)
		}
		x.clockErrors[p] = p.skew + p.step
		if p.node != nil {
			if upToMs, _ := p.node.Overdue(epochMs); upToMs != 0 {
				x.failingDiskAt = x.w.now
			}
		}
	}
}

// expiredUpToMs returns the time up to which every node must hide deadlines from a read that is sent now, unless a
// clock jumps. A node estimates the leader's clock, and that estimate can be wrong by the differences of the clocks.
func (x *expiringData) expiredUpToMs() int64 {
	slowestMs, fastestMs := int64(math.MaxInt64), int64(0)
	for _, p := range x.w.procs {
		if p.used {
			ms := p.instant().UnixMs
			slowestMs, fastestMs = min(slowestMs, ms), max(fastestMs, ms)
		}
	}
	return slowestMs - (fastestMs - slowestMs) - (expiryGraceMax + clockTolerance).Milliseconds()
}

// judge returns the handler for the reply to a read that is sent now to the node p, and that asks for the data with
// the given deadline.
func (x *expiringData) judge(p *proc, read []string, deadlineMs int64) func(respclient.Value) {
	sentAt, expiredUpToMs := x.w.now, x.expiredUpToMs()
	return func(v respclient.Value) {
		x.look()
		// A node uses its knowledge of the disks at the start of a turn, which may precede the read.
		hadFailingDisk := x.failingDiskAt != 0 && x.failingDiskAt >= sentAt-expiryWatchPeriod
		if hadFailingDisk || deadlineMs > expiredUpToMs-x.clockChanges.Milliseconds() {
			return
		}
		x.judged++
		if containsText(v, expiringName(deadlineMs)) {
			x.w.failf("C47: node %d replies to %q with expired data, at least %d ms after its deadline", p.i, read,
				expiredUpToMs-deadlineMs+expiryGraceMax.Milliseconds())
		}
	}
}

// containsText reports whether a reply is the given string, or has that string as an element at any depth.
func containsText(v respclient.Value, text string) bool {
	return v.Str == text || slices.ContainsFunc(v.Elems, func(e respclient.Value) bool { return containsText(e, text) })
}

// expiringName returns the name of the key and of the hash field with the given deadline. It is also their value.
func expiringName(deadlineMs int64) string { return fmt.Sprintf("expiring{%d}", deadlineMs) }

// expiryClient is a client that sends its commands at random intervals, without waiting for replies.
type expiryClient struct {
	x    *expiringData
	conn *handlerConn
}

func (c *expiryClient) restart() {
	c.conn.reset()
	if !c.x.stopped {
		c.conn.then(10*time.Millisecond, func() { c.conn.connect(c.proceed) })
	}
}

// proceed sends the next command. The client sometimes moves to another node, but never abandons a reply for that.
func (c *expiryClient) proceed() {
	r, inFlight := c.conn.rand, len(c.conn.handlers)
	switch {
	case c.conn.sock == nil || inFlight >= expiryReadsInFlightMax || inFlight == 0 && r.IntN(16) == 0:
		c.restart()
		return
	case inFlight == 0 && r.IntN(4) == 0: // Reads behind a write would run with its entry, which advances the time.
		c.store()
	case len(c.x.stored) > 0:
		c.read(pick(r, c.x.stored...))
	}
	c.conn.then(between(r, 0, 300*time.Millisecond), c.proceed)
	c.conn.send() // A broken connection replaces the callback above.
}

// store writes a string and a hash field with a new deadline. The deadline is absolute, so the check needs neither the
// outcome of the writes nor their time.
func (c *expiryClient) store() {
	const storedMax = 4
	deadlineMs := c.conn.p.instant().UnixMs + between(c.conn.rand, 0, time.Second).Milliseconds()
	if deadlineMs > c.x.w.earliest()+2*skewAtStartMax.Milliseconds()+time.Second.Milliseconds() {
		return // The node's clock is far ahead, so the data would outlive the run.
	}
	c.x.stored = append(c.x.stored[max(len(c.x.stored)+1-storedMax, 0):], deadlineMs)

	name, deadline := expiringName(deadlineMs), strconv.FormatInt(deadlineMs, 10)
	c.conn.ask(nil, "SET", name, name, "PXAT", deadline)
	c.conn.ask(nil, "HSETEX", name+"hash", "PXAT", deadline, "FIELDS", "1", name, name)
}

// read asks for the data with the given deadline, in a random way.
func (c *expiryClient) read(deadlineMs int64) {
	name := expiringName(deadlineMs)
	read := pick(c.conn.rand, []string{"GET", name}, []string{"HGETALL", name + "hash"}, []string{"KEYS", name},
		[]string{"EVAL_RO", "return redis.call('GET', KEYS[1])", "1", name})
	judge := c.x.judge(c.conn.p, read, deadlineMs)
	if read[0] == "KEYS" || c.conn.rand.IntN(4) > 0 {
		c.conn.ask(judge, read...)
		return
	}
	c.conn.ask(nil, "MULTI")
	c.conn.ask(judge, read...) // The read runs at once if MULTI was refused.
	c.conn.ask(judge, "EXEC")
}
