package relay

import "time"

// originTicks is the number of ticks that a node waits for a stream's producer, before it asks a third node to resend
// missing messages.
const originTicks = announceTicks + 2

// marginMin and marginShare make a subscription count as older than it is, by marginMin plus 1/marginShare of its age,
// when messages are selected for resending. The margin is needed because the nodes' clocks run at different rates and
// are read only once per event loop iteration.
const (
	marginMin   = 250 * time.Millisecond
	marginShare = 8
)

// stream is a stream that this node receives. Its backlog is the copy that other nodes can ask for.
type stream struct {
	backlog
	id   uint64
	term uint64 // term is the highest leader term seen on a shard's stream.

	wanted  mark   // the latest message that is known to exist; the node is behind while that is beyond head
	helper  helper // the node to ask
	stalled int    // ticks for which the node has been behind without progress
	asked   bool   // a request was sent since the last progress

	originSilent int // ticks since the last frame of the origin
	unmentioned  int // ticks since the last frame of any node

	// doubted is true while the producer's frames show an older term or a shorter log than this node has seen.
	doubted      bool
	doubtedSince time.Duration
}

// helper identifies the remote process that this node asks to resend missing messages.
type helper struct {
	node, process uint64
	// since is a time on the helper's clock that is no later than the start of this node's subscriptions.
	since uint64
}

// subscribed returns when this node's subscriptions began, minus a margin for clock differences. Older messages need
// not be resent. The time may be negative, and ok is false if there are no subscribers.
func (r *Relay) subscribed() (since time.Duration, ok bool) {
	since, ok = r.host.Subscribed()
	return since - marginMin - (r.host.Now()-since)/marginShare, ok
}

// receive delivers the new messages of a frame. If earlier messages that subscribers need are missing, it requests a
// resend instead.
func (r *Relay) receive(f *frame, records []byte) {
	s := r.streams[f.stream]
	now := r.host.Now()
	if s == nil {
		s = &stream{id: f.stream, originSilent: originTicks}
		r.streams[f.stream] = s
	}

	s.unmentioned = 0
	if f.kind == kindOrigin {
		r.checkHistory(s, f)
		s.originSilent = 0
	}
	s.term = max(s.term, f.term)

	before := s.head
	last := mark{f.last, now - duration(f.lastAge)}
	// The frame covers the positions (from, to], and this node has the stream up to head. A gap in between is skipped
	// if no subscriber needs its messages, or if the frame is already the answer to a resend request (resumes).
	if f.from > s.head && f.last > s.head {
		switch since, subscribed := r.subscribed(); {
		case f.resumes == 0 && subscribed && last.at >= since:
			r.fallBehind(s, f, last, since)
			return
		case f.lost != 0:
			r.host.Missed(min(Class(f.lost), Any))
		}
		s.drop(mark{min(f.from, f.last), last.at}, Any)
	}

	if len(records) > 0 && f.to > s.head {
		eachRecord(records, s.head, r.host.Deliver)
		s.keep(batch{mark: mark{f.to, last.at}, class: Any, records: records}, copyBytesMax)
	}
	if s.head = max(s.head, f.to); s.head > before {
		s.stalled = 0
		s.asked = false
	}
}

// fallBehind records that the frame's sender has messages that this node has missed, and asks the sender to resend
// them. A third node is asked only if the stream's producer does not respond.
func (r *Relay) fallBehind(s *stream, f *frame, last mark, since time.Duration) {
	if last.position > s.wanted.position {
		s.wanted = last
	}
	if f.kind == kindCopy && s.originSilent < originTicks && s.stalled < originTicks {
		return
	}
	isOther := s.helper.process != f.process
	s.helper = helper{f.node, f.process, micros(duration(f.clock) - (r.host.Now() - since))}
	if !s.asked || isOther {
		r.request(s)
	}
}

// request asks for the missing messages of a stream, if there are any.
func (r *Relay) request(s *stream) {
	if h := s.helper; s.wanted.position > s.head && h.process != 0 {
		f := frame{kind: kindRequest, node: r.Node, process: h.process, clock: h.since, stream: s.id, from: s.head}
		s.asked = true
		r.host.SendTo(h.node, r.encode(&f, nil)) // each tick repeats the request
	}
}

// chase repeats the request for missing messages, and finally reports them as a gap.
func (r *Relay) chase(s *stream) {
	s.originSilent++
	if s.wanted.position <= s.head {
		return
	}
	s.stalled++
	switch {
	case s.stalled > PatienceTicks:
		r.host.Missed(Any)
		s.drop(s.wanted, Any)
		s.stalled = 0
		s.asked = false
	case s.stalled > 1:
		r.request(s)
	}
}

// checkHistory starts a shard's stream again if the shard has lost committed entries, for example by a recovery. New
// messages would otherwise be taken for duplicates. A deposed leader is behind as well, but only briefly.
func (r *Relay) checkHistory(s *stream, f *frame) {
	if f.term == 0 || f.term >= s.term && f.limit >= s.head {
		s.doubted = false
		return
	}
	now := r.host.Now()
	if !s.doubted {
		s.doubted = true
		s.doubtedSince = now
	}
	if f.term > s.term || now-s.doubtedSince > PatienceTicks*TickPeriod {
		r.host.Missed(Any)
		*s = stream{id: s.id}
		s.drop(mark{f.from, now}, Any)
	}
}
