package cursors

import (
	"bytes"
	"container/list"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/share"
	"github.com/laurocaetano/foxtail/resp/turn"
)

const (
	defaultCount = 1000
	idleMax      = 5 * time.Minute
	// pageBytesMax keeps a page from holding the event loop, and within what one node may answer to another.
	pageBytesMax   = 8 << 20
	remoteBytesMax = 15 << 20
	sweepPause     = 100 * time.Millisecond

	errProtocol engine.Error = "ERR The cursor was opened with another version of RESP"
	errRights   engine.Error = "NOPERM The permissions of the user have changed since the cursor was opened: run " +
		"FT.AGGREGATE again"
	errRowTooLarge engine.Error = "ERR The next row is too large to be passed between nodes: read the cursor at the " +
		"node that has opened it"
)

// Env is what a Store needs from its server.
type Env struct {
	Rand *rand.Rand
	// Node returns the number, below NodeStep, that ends the IDs of this node.
	Node func() uint64
	// Room returns the bytes that the node's memory settings leave for all cursors.
	Room func() int
	// StoredMax is the size in bytes up to which a cursor stores its rows instead of keeping a view.
	StoredMax int
	// Now returns the time of the current turn.
	Now func() (mono time.Duration, unixMs int64)
	// Background runs work on another goroutine, and then done on the event loop. The work takes turns on CPUs.
	Background func(work, done func())
	CPUs       share.CPUs
	// Ask sends the request words to Store.Answer on the node whose cursor IDs end with the given digits. It calls
	// done exactly once, possibly before Ask returns. The answer is incomplete if that node cannot be reached.
	Ask func(digits uint64, words [][]byte, done func(answer []string))
}

// Store has the cursors of one node.
type Store struct {
	Env
	bell    *turn.Bell
	byID    map[uint64]*cursor // by first, previous and next
	serials serials
	due     time.Duration // no cursor expires earlier

	bytes       int
	unread      list.List // of the cursors that may be removed to make room, the oldest first
	unreadBytes int

	parked      map[uint64]*parkedReply
	parkedBytes int

	fetches     []*fetch // the oldest first
	keepAliveAt time.Duration
}

type cursor struct {
	options
	owner     Client // its Connection is the one that has got the latest page
	until     time.Duration
	endReason string // is set if the cursor was aborted

	rows     rows                            // come before the rows of the view
	run      func(engine.Reply, func() bool) // View.Run; nil if there is no view
	release  func()
	position any
	pinned   []uint64 // the IDs of the frozen views that other shards keep for this cursor
	fetch    *fetch   // nil if no page is being loaded

	fixedBytes, heldBytes int // see charge
	bytes                 int // its part of Store.bytes
	unread                *list.Element

	first, previous, next uint64 // IDs
}

// New returns a Store that removes idle cursors as one of tasks.
func New(env Env, tasks *turn.List) *Store {
	_, nowMs := env.Now()
	s := &Store{Env: env, byID: map[uint64]*cursor{}, parked: map[uint64]*parkedReply{}, due: turn.Never}
	s.serials = serials{lastMs: nowMs, random: env.Rand}
	s.bell = tasks.AddIdle(s.turn)
	return s
}

// Open writes the first page of a reply to FT.AGGREGATE that has all rows, and keeps a copy of the other rows. Any
// other reply, such as an error, is written unchanged.
func (s *Store) Open(reply []byte, args [][]byte, from Client, now time.Duration, w Writer) {
	all, total, ok := readRows(reply)
	if !ok {
		w.Raw(reply)
		return
	}
	c := &cursor{options: optionsOf(args), owner: from, rows: all}
	s.open(c, total, now, w)
}

// open writes the first page of a new cursor, and keeps the cursor if more pages follow.
func (s *Store) open(c *cursor, total int, now time.Duration, w Writer) {
	page, rest := c.rows.cut(c.Count)
	if c.endsWith(page, rest) {
		page.reply(w, total, 0)
		return
	}

	// A cursor without a frozen view (c.run) holds all its rows in memory.
	if c.run == nil {
		c.fixedBytes = cursorBytes + len(c.Index)
		c.heldBytes = len(c.rows.encoded)
	}
	if fault := s.charge(c); fault != "" {
		c.dropView()
		w.Err(fault)
		return
	}

	c.rows = rest
	c.rows.encoded = bytes.Clone(rest.encoded)
	s.markUnread(c)
	s.renew(c, now)
	c.first = c.next
	page.reply(w, total, c.next)
}

// endsWith reports whether a page ends the cursor. As in Redis, a full page never does.
func (c *cursor) endsWith(page, rest rows) bool {
	return c.run == nil && rest.left == 0 && page.left < c.Count
}

// renew gives a cursor its next ID, and restarts its idle time.
func (s *Store) renew(c *cursor, now time.Duration) {
	if c.previous != c.first {
		delete(s.byID, c.previous)
	}
	_, nowMs := s.Now()
	for c.previous, c.next = c.next, 0; c.next == 0 || s.byID[c.next] != nil; {
		c.next = s.serials.next(nowMs)*NodeStep + s.Node()
	}
	s.byID[c.next] = c
	s.restartIdleTime(c, now)
}

func (s *Store) restartIdleTime(c *cursor, now time.Duration) {
	if c.until = now + c.IdleMax; c.until < s.due {
		s.due = c.until
		s.bell.Ring()
	}
}

// remove ends a cursor. It may be called again for the same cursor.
func (s *Store) remove(c *cursor) {
	delete(s.byID, c.first)
	delete(s.byID, c.previous)
	delete(s.byID, c.next)
	c.dropView()
	s.markRead(c)
	s.bytes -= c.bytes
	c.bytes = 0
	c.first, c.previous, c.next = 0, 0, 0
}

// Run replies to FT.CURSOR from the cursors of this node. If a page has to be loaded first, Run writes nothing to w,
// and calls wait for the receiver of the reply.
func (s *Store) Run(r *Request, now time.Duration, w Writer, wait func() Waiter) {
	switch c := s.byID[r.id]; {
	case r.action == actionCollect:
		w.Int(int64(s.sweep(now)))
	case c == nil || !c.isVisibleTo(r, now):
		w.Err(r.NotFound(""))
	case r.action == actionDelete:
		s.remove(c)
		w.OK()
	case r.Rights != "" && r.Rights != c.owner.Rights:
		w.Err(errRights)
	case r.Proto != c.owner.Proto:
		w.Err(errProtocol)
	case c.endReason != "":
		w.Err(r.NotFound(c.endReason))
	case c.fetch != nil, r.id != c.next && !c.acceptsAsFirstID(r):
		w.Err(r.NotFound("each page comes with a new ID, and the page of this ID was already sent"))
	default:
		s.read(c, r, now, w, wait)
	}
}

// isVisibleTo reports whether FT.CURSOR may find the cursor. A pinned view serves another shard, and no client.
func (c *cursor) isVisibleTo(r *Request, now time.Duration) bool {
	if c.isPinned() || now >= c.until {
		return false
	}
	return c.owner.User == r.User && c.Index == r.index
}

// acceptsAsFirstID reports whether r names the cursor's first ID on the connection that has received the latest page.
// The first ID stays valid only on that connection.
func (c *cursor) acceptsAsFirstID(r *Request) bool {
	return r.id == c.first && r.Connection != "" && r.Connection == c.owner.Connection
}

func (s *Store) read(c *cursor, r *Request, now time.Duration, w Writer, wait func() Waiter) {
	if r.count > 0 {
		c.Count = min(r.count, math.MaxInt32)
	}
	s.markRead(c)
	if c.rows.left > 0 || c.run == nil {
		s.advance(c, r, now)(w)
		return
	}
	s.tellPinned(c, verbRenew)
	waiter := wait()
	request := *r
	s.load(&fetch{cursor: c, keepAlive: waiter.KeepAlive, finish: func(p *Page, now time.Duration) {
		s.finishRead(c, &request, p, now, waiter)
	}}, now)
}

// advance takes a page from the rows that the cursor has, and returns the function that writes the reply.
func (s *Store) advance(c *cursor, r *Request, now time.Duration) (reply func(w Writer)) {
	page, rest := c.rows.cut(c.Count)
	switch {
	case r.IsRemote && !s.canSend(len(page.encoded)):
		// The row stays for a read at this node, so its memory counts.
		c.heldBytes = max(c.heldBytes, len(page.encoded))
		if s.charge(c) != "" {
			s.remove(c)
			return func(w Writer) { w.Err(errTooLarge) }
		}
		return func(w Writer) { w.Err(errRowTooLarge) }
	case c.endsWith(page, rest):
		s.remove(c)
		return func(w Writer) { page.reply(w, page.left, 0) }
	}
	c.rows = rest
	c.owner.Connection = r.Connection
	s.renew(c, now)
	return func(w Writer) { page.reply(w, page.left, c.next) }
}

// sweep removes the cursors that have been idle for too long, and returns their number.
func (s *Store) sweep(now time.Duration) (removed int) {
	s.due = turn.Never
	s.sweepParked(now)
	var expired []uint64
	for id, c := range s.byID {
		if now >= c.until {
			expired = append(expired, id)
		} else {
			s.due = min(s.due, max(c.until, now+sweepPause))
		}
	}
	slices.Sort(expired) // Removal sends messages, whose order must be reproducible in a simulation.
	for _, id := range expired {
		// A cursor is listed under several IDs, so an earlier iteration may have removed the cursor.
		if c := s.byID[id]; c != nil {
			s.remove(c)
			removed++
		}
	}
	return removed
}

func (s *Store) turn(now time.Duration) turn.Wake {
	if now >= s.due {
		s.sweep(now)
	}
	if len(s.fetches) == 0 {
		return turn.At(s.due)
	}
	if now >= s.keepAliveAt {
		s.keepAlive(now)
	}
	return turn.At(min(s.due, s.keepAliveAt))
}
