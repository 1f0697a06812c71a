package cursors

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// FT.AGGREGATE on a partitioned database visits the shards in turn. The node of the last shard owns the cursor. The
// node of each earlier shard keeps a frozen view of its data for that cursor, which is called a pinned view. The Store
// manages a pinned view like a cursor that no client can read. The cursor sends the engine's requests (questions) to
// the pinned views, renews the views with every page, and drops the views when the cursor ends.
//
//	question = FT.CURSOR viewVersion verb ID payload
//	answer   = size piece*     The pieces add up to "+" and the engine's answer, or to "-" and an error.

const (
	viewVersion                  = "view1"
	verbAsk, verbRenew, verbDrop = "ask", "renew", "drop"

	// pinnedIdleMax is the idle time after which a node releases a view that it keeps for a cursor on another shard.
	// The timeout applies if the cursor's node has failed, or if the cursor was never opened.
	pinnedIdleMax = idleMax + time.Minute

	reasonShard = "the node of another shard cannot be reached, or has given up its view of the data"

	errShardRow engine.Error = "ERR The next row is too large to be passed between shards: load fewer fields"
)

// errNoAnswer makes the engine stop loading a page when another shard has given no usable response. The error that the
// client gets is stored separately, in Page.fault or cursor.endReason.
var errNoAnswer = errors.New(reasonShard)

// newPinID returns an ID for a view or a reply that this node keeps for another node. The ID is above all cursor IDs.
// It is random, so that a restarted node does not answer an old request from the view of another query.
func (s *Store) newPinID() uint64 { return (idMax+s.Rand.Uint64N(idMax))*NodeStep + s.Node() }

func (c *cursor) isPinned() bool { return c.next >= idMax }

// pin keeps the frozen view of c for a cursor on a later shard, and writes the reply that passes the query on to the
// next shard. If the view exceeds the memory for cursors, pin releases the view and replies with an error.
func (s *Store) pin(c *cursor, p *Page, now time.Duration, w Writer) {
	if fault := s.charge(c); fault != "" {
		c.dropView()
		w.Err(fault)
		return
	}
	c.next = p.pinID
	c.IdleMax = pinnedIdleMax
	s.byID[p.pinID] = c
	s.markUnread(c)
	s.restartIdleTime(c, now)
	w.Raw(Collect(p.Writer, bytesMax))
}

// OpenJoined opens a cursor that spans several shards. It takes ownership of this shard's frozen view, loads the first
// page in the background with rows from all shards, and passes the page or an error to waiter. REQUIRES: p.IsJoined().
func (s *Store) OpenJoined(p *Page, view View, now time.Duration, waiter Waiter) {
	c := s.adopt(p, view)
	c.pinned = p.pinned
	s.load(&fetch{cursor: c, finish: func(p *Page, now time.Duration) {
		fault := p.fault
		if c.endReason != "" {
			fault = engine.Error("TRYAGAIN The cursor was not opened, because " + c.endReason)
		}
		isOpen := false
		waiter.Finish(func(w Writer) {
			if isOpen = fault == ""; isOpen {
				c.take(p)
				s.open(c, p.total, now, w)
			} else {
				w.Err(fault)
			}
		})
		if !isOpen { // The page has failed, or the client is gone.
			c.dropView()
		}
	}}, now)
}

// send sends a request to the node that keeps the view or the stored reply with the given ID, and passes the response
// to done. done is called exactly once, possibly before send returns.
func (s *Store) send(id uint64, verb string, payload []byte, done func(answer []string)) {
	words := [][]byte{[]byte("ft.cursor"), []byte(viewVersion), []byte(verb), strconv.AppendUint(nil, id, 10), payload}
	if id%NodeStep == s.Node() { // The query has visited this shard twice, because slots were moving.
		s.Answer(words, done, nil)
	} else {
		s.Ask(id%NodeStep, words, done)
	}
}

// tellPinned sends verbRenew or verbDrop to all views that other shards keep for the cursor c. It ignores the
// responses: a view that was not dropped expires by itself, and a lost view is detected by the next request for rows.
func (s *Store) tellPinned(c *cursor, verb string) {
	for _, id := range c.pinned {
		s.send(id, verb, nil, func([]string) {})
	}
}

// askPinned sends the request of the suspended fetch f to the view id on another shard. It resumes the fetch when the
// response arrives or the request fails.
func (s *Store) askPinned(f *fetch, id uint64) {
	p := f.page
	resume := func(reply string) {
		p.message = nil
		if reply == "" {
			f.cursor.endReason = cmp.Or(f.cursor.endReason, reasonShard)
		} else if fault, isFault := strings.CutPrefix(reply, "-"); isFault {
			p.fault = engine.Error(fault)
		} else if !f.job.Stopped() {
			p.message = []byte(reply[1:])
		}
		s.step(f)
	}
	s.send(id, verbAsk, p.message, func(answer []string) { s.Receive(answer, resume) })
}

// answerPinned handles another node's request for a view or a stored reply that this node keeps, and passes the
// response to send. words holds the verb, the ID and the payload.
func (s *Store) answerPinned(words [][]byte, send func(answer []string), keepAlive func()) {
	id, err := strconv.ParseUint(string(words[1]), 10, 64)
	now, _ := s.Now()
	c := s.byID[id]
	verb := string(words[0])

	// Every case that does not return, including the empty cases that refuse the request, sends a nil response.
	switch {
	case err == nil && verb == verbPortion:
		send(s.portion(id, words[2], now))
		return
	case err != nil || c == nil || !c.isPinned():
	case verb == verbDrop:
		s.remove(c)
	case c.endReason != "" || c.fetch != nil:
	case verb == verbRenew:
		s.markRead(c)
		s.restartIdleTime(c, now)
	case verb == verbAsk:
		s.load(&fetch{cursor: c, question: words[2], keepAlive: keepAlive, finish: func(p *Page, now time.Duration) {
			s.restartIdleTime(c, now)
			// A response begins with "-" for an error, or with "+" for a result. c.run is nil if the view was dropped.
			switch {
			case c.run == nil:
				send(nil)
			case !p.isComplete || !s.canSend(1+len(p.message)):
				send(splitAnswer("-" + string(cmp.Or(p.fault, errShardRow))))
			default:
				send(s.answerWith("+" + string(p.message)))
			}
		}}, now)
		return
	}
	send(nil)
}
