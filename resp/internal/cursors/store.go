package cursors

import (
	"bytes"
	"math/rand/v2"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/turn"
)

const (
	defaultCount = 1000
	idleMax      = 5 * time.Minute
	bytesMax     = 256 << 20 // of all cursors of a node
	cursorBytes  = 16 << 10  // is charged for each cursor besides its rows, which also bounds their number
	// pageBytesMax keeps a page from holding the event loop, and within what one node may answer to another.
	pageBytesMax   = 8 << 20
	remoteBytesMax = 15 << 20
	sweepPause     = 100 * time.Millisecond

	// NodeStep is the modulus of an ID that names its node.
	NodeStep = 1000
	// idMax keeps IDs exact in the client libraries that read them as floating-point numbers.
	idMax = 1 << 53

	errTooLarge engine.Error = "ERR The rows do not fit into the memory for cursors: load fewer fields, or narrow " +
		"the query"
	errFull engine.Error = "ERR The open cursors of this node have used up the memory for cursors: read them to " +
		"the end, delete them with FT.CURSOR DEL, or lower MAXIDLE"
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
}

// Store has the cursors of one node.
type Store struct {
	Env
	bell  *turn.Bell
	byID  map[uint64]*cursor // by first, previous and next
	bytes int
	due   time.Duration // no cursor expires earlier
}

type cursor struct {
	options
	owner Client // its Connection is the one that has got the latest page
	rows  rows
	bytes int
	until time.Duration

	first, previous, next uint64 // IDs
}

// New returns a Store that removes idle cursors as one of tasks.
func New(env Env, tasks *turn.List) *Store {
	s := &Store{Env: env, byID: map[uint64]*cursor{}, due: turn.Never}
	s.bell = tasks.AddIdle(s.turn)
	return s
}

// Bytes returns the memory that the cursors hold.
func (s *Store) Bytes() int { return s.bytes }

// Open writes the first page of the engine's reply to FT.AGGREGATE, and keeps the rest. Any other reply, such as an
// error, is written unchanged. The Store copies the reply if it is borrowed.
func (s *Store) Open(reply []byte, isBorrowed bool, args [][]byte, from Client, now time.Duration, w Writer) {
	all, total, ok := readRows(reply)
	if !ok {
		w.Raw(reply)
		return
	}
	o := optionsOf(args)
	page, rest := all.cut(o.Count)
	if isLast(page, rest, o.Count) {
		page.reply(w, total, 0)
		return
	}
	c := &cursor{options: o, owner: from, rows: rest, bytes: cursorBytes + len(o.Index) + len(reply)}
	switch room := min(s.Room(), bytesMax); {
	case c.bytes > room:
		w.Err(errTooLarge)
	case s.bytes+c.bytes > room:
		w.Err(errFull)
	default:
		if isBorrowed {
			c.rows.encoded = bytes.Clone(rest.encoded)
		}
		s.bytes += c.bytes
		s.renew(c, now)
		c.first = c.next
		page.reply(w, total, c.next)
	}
}

// isLast reports whether a page ends its cursor. As in Redis, a full page never does.
func isLast(page, rest rows, count int) bool { return rest.left == 0 && page.left < count }

// renew gives a cursor its next ID, and restarts its idle time.
func (s *Store) renew(c *cursor, now time.Duration) {
	if c.previous != c.first {
		delete(s.byID, c.previous)
	}
	for c.previous, c.next = c.next, 0; c.next == 0 || s.byID[c.next] != nil; {
		c.next = (1+s.Rand.Uint64N(idMax/NodeStep-1))*NodeStep + s.Node()
	}
	s.byID[c.next] = c
	if c.until = now + c.IdleMax; c.until < s.due {
		s.due = c.until
		s.bell.Ring()
	}
}

func (s *Store) remove(c *cursor) {
	delete(s.byID, c.first)
	delete(s.byID, c.previous)
	delete(s.byID, c.next)
	s.bytes -= c.bytes
}

// Run replies to FT.CURSOR from the cursors of this node.
func (s *Store) Run(r *Request, now time.Duration, w Writer) {
	switch c := s.byID[r.id]; {
	case r.action == actionCollect:
		w.Int(int64(s.sweep(now)))
	case c == nil || now >= c.until || c.owner.User != r.User || c.Index != r.index:
		w.Err(r.NotFound(""))
	case r.action == actionDelete:
		s.remove(c)
		w.OK()
	case r.Rights != "" && r.Rights != c.owner.Rights:
		w.Err(errRights)
	case r.Proto != c.owner.Proto:
		w.Err(errProtocol)
	case r.id != c.next && (r.id != c.first || r.Connection == "" || r.Connection != c.owner.Connection):
		w.Err(r.NotFound("each page comes with a new ID, and the page of this ID was already sent"))
	default:
		s.read(c, r, now, w)
	}
}

func (s *Store) read(c *cursor, r *Request, now time.Duration, w Writer) {
	if r.count > 0 {
		c.Count = r.count
	}
	page, rest := c.rows.cut(c.Count)
	switch {
	case r.IsRemote && len(page.encoded) > remoteBytesMax:
		w.Err(errRowTooLarge)
	case isLast(page, rest, c.Count):
		s.remove(c)
		page.reply(w, page.left, 0)
	default:
		c.rows, c.owner.Connection = rest, r.Connection
		s.renew(c, now)
		page.reply(w, page.left, c.next)
	}
}

// sweep removes the cursors that have been idle for too long, and returns their number.
func (s *Store) sweep(now time.Duration) (removed int) {
	s.due = turn.Never
	for _, c := range s.byID {
		if now >= c.until {
			s.remove(c)
			removed++
		} else {
			s.due = min(s.due, max(c.until, now+sweepPause))
		}
	}
	return removed
}

func (s *Store) turn(now time.Duration) turn.Wake {
	if now >= s.due {
		s.sweep(now)
	}
	return turn.At(s.due)
}
