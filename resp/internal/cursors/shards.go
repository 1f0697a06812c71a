package cursors

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// FT.AGGREGATE on a partitioned database passes through the shards. The node of the last shard has the cursor. The
// node of each earlier shard has a pinned view, which the Store keeps like a cursor that no client can read. The cursor
// passes the engine's questions to the pinned views, renews them with every page, and drops them when it ends.
//
//	question = FT.CURSOR viewVersion verb ID payload
//	answer   = size piece*     The pieces add up to "+" and the engine's answer, or to "-" and an error.

const (
	viewVersion                  = "view1"
	verbAsk, verbRenew, verbDrop = "ask", "renew", "drop"

	// pinnedIdleMax ends a pinned view whose cursor has disappeared with its node, or was never opened.
	pinnedIdleMax = idleMax + time.Minute

	reasonShard = "the node of another shard cannot be reached, or has given up its view of the data"

	errShardRow engine.Error = "ERR The next row is too large to be passed between shards: load fewer fields"
)

// errNoAnswer ends the engine's work. The page or the cursor has the error for the client.
var errNoAnswer = errors.New(reasonShard)

// newPinID returns the ID for a pinned view. The ID is random, so that a restarted node does not answer from the view
// of another query, and is above all IDs of cursors.
func (s *Store) newPinID() uint64 { return (idMax+s.Rand.Uint64N(idMax))*NodeStep + s.Node() }

func (c *cursor) isPinned() bool { return c.next >= idMax }

// pin keeps the view of c for the cursor of a later shard, and replies with the command's next hop.
func (s *Store) pin(c *cursor, p *Page, now time.Duration, w Writer) {
	if fault := s.charge(c); fault != "" {
		c.dropView()
		w.Err(fault)
		return
	}
	c.next, c.IdleMax, s.byID[p.pinID] = p.pinID, pinnedIdleMax, c
	s.markUnread(c)
	s.restartIdleTime(c, now)
	w.Raw(Collect(p.Writer, bytesMax))
}

// OpenJoined takes over the view of a first page, and loads that page with the help of the other shards.
// REQUIRES: p.IsJoined().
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

// send passes a message to a pinned view or a parked reply, and calls done once, now or later.
func (s *Store) send(id uint64, verb string, payload []byte, done func(answer []string)) {
	words := [][]byte{[]byte("ft.cursor"), []byte(viewVersion), []byte(verb), strconv.AppendUint(nil, id, 10), payload}
	if id%NodeStep == s.Node() { // The query has visited this shard twice, because slots were moving.
		s.Answer(words, done, nil)
	} else {
		s.Ask(id%NodeStep, words, done)
	}
}

// tellPinned sends a verb to all pinned views of a cursor. The answers do not matter: a view that is not dropped
// expires, and the loss of a view shows at the next question.
func (s *Store) tellPinned(c *cursor, verb string) {
	for _, id := range c.pinned {
		s.send(id, verb, nil, func([]string) {})
	}
}

// askPinned passes on the question for which a fetch is suspended, and resumes the fetch with the answer.
func (s *Store) askPinned(f *fetch, id uint64) {
	p := f.page
	resume := func(reply string) {
		if p.message = nil; reply == "" {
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

// answerPinned handles a message for a pinned view or a parked reply of this node. words begins with the verb.
func (s *Store) answerPinned(words [][]byte, send func(answer []string), keepAlive func()) {
	id, err := strconv.ParseUint(string(words[1]), 10, 64)
	now, _ := s.Now()
	switch c, verb := s.byID[id], string(words[0]); {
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
			switch s.restartIdleTime(c, now); {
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
