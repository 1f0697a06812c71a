package relay

import (
	"encoding/binary"
	"time"
)

const (
	// batchBytes is the size from which a batch is sent without waiting for Flush.
	batchBytes = 32 << 10
	// resendPause is how long a repeated request is ignored, because the answer may still be on its way.
	resendPause = 500 * time.Millisecond
	// entryBits is how many low bits of a position in a shard's stream count the messages of one log entry.
	entryBits = 24
)

// Source is a stream that this node produces.
type Source struct {
	// Replaying says that the messages come from old log entries.
	Replaying bool

	backlog
	relay  *Relay
	stream uint64

	sends       bool // false at the followers of a shard, which only record
	term, limit uint64
	announced   uint64 // the position that was broadcast last

	open batch // open collects the messages that have not been sent yet.
}

// endOf returns the position after all messages of a log entry.
func endOf(index uint64) uint64 { return (index+1)<<entryBits - 1 }

// next returns the position of the next message of a log entry.
func (s *Source) next(index uint64) uint64 {
	return max(s.head+1, s.open.position+1, index<<entryBits)
}

// Add appends a message to the stream. index is the log entry that published the message, or 0 for Relay.Own. The
// caller must call Flush in the same event loop iteration.
func (s *Source) Add(index uint64, class Class, message []byte) {
	position := s.next(index)
	b := &s.open
	b.records = binary.AppendUvarint(b.records, position-b.position)
	b.records = append(binary.AppendUvarint(b.records, uint64(len(message))), message...)
	b.position = position
	b.class = max(b.class, class)
	if len(b.records) >= batchBytes {
		s.Flush()
	}
}

// Flush sends the messages that were added.
func (s *Source) Flush() {
	b := s.open
	r := s.relay
	if b.position == 0 {
		return
	}

	from := s.head
	// The backlog exists for resending, so a node without peers keeps none.
	limit := originBytesMax
	if r.Alone {
		limit = 0
	}
	b.at = r.host.Now()
	b.replayed = s.Replaying
	s.keep(b, limit)

	s.open = (batch{})
	if cap(b.records) <= bufferKept {
		s.open.records = b.records[:0]
	}
	s.broadcast(from, b.records)
}

// Lose records a gap in the stream for count messages of the log entry at index, which this node had no memory to
// buffer. Receivers then learn that they have missed messages.
func (s *Source) Lose(index uint64, class Class, count int) {
	s.Flush()
	s.drop(mark{s.next(index) + uint64(count) - 1, s.relay.host.Now()}, class)
	s.announce()
}

// Skip advances the stream past the log entries up to index, whose messages are unknown, for example after a snapshot
// was restored. The skipped range counts as a possible gap.
func (s *Source) Skip(index uint64) {
	s.Flush()
	if endOf(index) > s.head {
		s.head = endOf(index)
		s.last = mark{s.head, s.relay.host.Now()}
		s.unknown = s.last
	}
}

// Advance notes that all messages of the log entries up to index were added.
func (s *Source) Advance(index uint64) {
	s.Flush()
	s.head = max(s.head, endOf(index))
}

// Lead makes this node the sender of its shard's stream. lastIndex is the end of its log.
func (s *Source) Lead(term, lastIndex uint64) {
	isNew := !s.sends || term != s.term
	s.sends = true
	s.term = term
	s.limit = endOf(lastIndex)
	if isNew {
		s.announce()
	}
}

// Follow stops this node from sending its shard's stream, because the node is not the leader. The node still records
// the messages.
func (s *Source) Follow() { s.sends = false }

// Leads reports whether this node sends the stream.
func (s *Source) Leads() bool { return s.sends }

func (s *Source) announce() { s.broadcast(s.head, nil) }

// broadcast sends all peers the records that follow the position from, together with the stream's current position.
func (s *Source) broadcast(from uint64, records []byte) {
	r := s.relay
	// A follower only records its shard's stream. A stream whose head is 0 has not begun, and has nothing to announce.
	if s.sends && s.head != 0 {
		f := s.header()
		f.from = from
		s.announced = s.head
		r.host.Broadcast(r.encode(&f, records))
	}
}

func (s *Source) header() frame {
	f := s.relay.header(kindOrigin, s.stream, &s.backlog)
	if s.term != 0 {
		f.term = s.term
		f.limit = max(s.limit, s.head)
	}
	return f
}

// resending names a node that has asked for a stream.
type resending struct{ node, stream uint64 }

// answer handles a resend request by sending the missing messages from the backlog. It stops at the first send that
// fails.
func (r *Relay) answer(request *frame) {
	l, f := r.backlogOf(request.stream)
	key := resending{request.node, request.stream}
	now := r.host.Now()
	before, isRepeated := r.resent[key]
	isRepeated = isRepeated && before.position == request.from && now-before.at < resendPause
	canResend := l != nil && request.process == r.process && request.from < l.head
	if !canResend || isRepeated {
		return
	}

	from, batches, lost := l.resume(request.from, duration(request.clock))
	if lost != None && f.kind == kindCopy {
		return // the origin has a longer backlog
	}

	// Only the first frame of the answer has resumes set, which says that earlier positions will not be sent.
	f.resumes = 1
	f.lost = uint64(lost)
	f.to = from
	for _, b := range batches {
		f.from, f.to = f.to, b.position
		if !r.host.SendTo(request.node, r.encode(&f, b.records)) {
			return
		}
		f.resumes = 0
		f.lost = 0
		r.resent[key] = mark{request.from, now}
	}

	f.from, f.to = f.to, l.head
	r.host.SendTo(request.node, r.encode(&f, nil)) // if this is lost, the next announcement takes its place
}

// backlogOf returns the backlog of a stream and the header for its frames. The backlog is nil if this node cannot
// resend the stream.
func (r *Relay) backlogOf(stream uint64) (*backlog, frame) {
	switch s := r.streams[stream]; {
	case stream == r.Own.stream:
		return &r.Own.backlog, r.Own.header()
	case stream == r.Shard.stream && r.Shard.sends:
		return &r.Shard.backlog, r.Shard.header()
	case s != nil:
		f := r.header(kindCopy, stream, &s.backlog)
		f.term = s.term
		return &s.backlog, f
	}
	return nil, frame{}
}
