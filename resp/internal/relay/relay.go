package relay

import (
	"maps"
	"slices"
	"time"
)

const (
	// TickPeriod is the time between two calls of Tick.
	TickPeriod = 250 * time.Millisecond
	// PatienceTicks is how long a node waits for missing messages before it reports a gap.
	PatienceTicks = 20

	announceTicks = 4
	// forgetTicks is the number of ticks without any frame after which a stream is dropped, because its process must
	// have ended.
	forgetTicks = 2400
	bufferKept  = 256 << 10
)

// Host provides a Relay with the node's clock, network and subscribers.
type Host interface {
	// Now returns the time of the current turn. It starts near 0 with the process, and is never negative.
	Now() time.Duration
	// Broadcast and SendTo send a frame to all other nodes or to one node. Frames arrive in order and at most once.
	// The slice is valid only during the call.
	Broadcast(frame []byte)
	SendTo(node uint64, frame []byte) bool
	// Subscribed returns since when this node has had subscribers without interruption.
	Subscribed() (since time.Duration, ok bool)
	// Deliver passes a received message to the local subscribers. The slice is valid only during the call.
	Deliver(message []byte)
	// Missed reports that messages of a class will never be delivered.
	Missed(class Class)
}

// Relay sends one node's pub/sub messages to the other nodes, receives their messages, and resends lost ones.
type Relay struct {
	Node  uint64 // this node's number; 0: not known yet
	Alone bool   // no other node exists, so no backlog is kept

	Own   Source // the messages that the clients of this process publish
	Shard Source // the messages from the log of this node's shard

	host    Host
	prefix  []byte
	process uint64
	streams map[uint64]*stream // streams holds the streams that this node receives, by ID.
	resent  map[resending]mark // the last position that was requested, and when
	ticks   uint64
	buffer  []byte
}

// New returns a Relay whose frames begin with prefix. process is a random number that identifies this process.
func New(host Host, prefix []byte, process uint64) *Relay {
	r := &Relay{
		host: host, prefix: prefix, process: process | 1, streams: map[uint64]*stream{}, resent: map[resending]mark{},
	}
	r.Own = Source{relay: r, stream: r.process, sends: true}
	r.Shard = Source{relay: r}
	return r
}

// SetShard names this node's shard. The streams of shards have even numbers, and those of processes odd ones.
func (r *Relay) SetShard(shard uint32) { r.Shard.stream = 2 * uint64(shard) }

// Receive handles a frame from another node, given without the prefix that was passed to New. A malformed frame yields
// an error and counts as lost, so its messages are requested again.
func (r *Relay) Receive(data []byte) error {
	var f frame
	records, err := f.decode(data)
	switch {
	case err != nil:
		return err
	case f.kind == kindRequest:
		r.answer(&f)
	case f.kind > kindRequest, f.kind == kindCopy && f.stream == r.Own.stream:
	case f.stream%2 == 0 && (f.stream == r.Shard.stream || r.Shard.stream == 0): // it is, or may be, this node's log
	default:
		r.receive(&f, records)
	}
	return nil
}

// Reached must be called when a link to another node works again.
func (r *Relay) Reached() {
	clear(r.resent)
	r.announce()
	for _, id := range r.streamIDs() {
		r.request(r.streams[id])
	}
}

// Tick repeats requests, gives up on missing messages, and announces positions. Waiting is counted in ticks, so that a
// pause of this process does not count.
func (r *Relay) Tick() {
	now := r.host.Now()
	r.Own.expire(now)
	r.Shard.expire(now)
	for _, id := range r.streamIDs() {
		s := r.streams[id]
		s.unmentioned++
		if s.unmentioned > forgetTicks {
			delete(r.streams, id)
			continue
		}
		s.expire(now)
		r.chase(s)
	}
	r.ticks++
	if r.ticks%announceTicks == 0 {
		maps.DeleteFunc(r.resent, func(_ resending, m mark) bool { return now-m.at >= resendPause })
		r.announce()
	} else if r.Shard.announced != r.Shard.head {
		r.Shard.announce()
	}
}

// announce broadcasts this node's position in each stream, so that other nodes can detect missed messages.
func (r *Relay) announce() {
	r.Own.announce()
	r.Shard.announce()
	for _, id := range r.streamIDs() {
		if s := r.streams[id]; s.last.position != 0 && r.host.Now()-s.last.at < 2*backlogAgeMax {
			f := r.header(kindCopy, id, &s.backlog)
			f.term = s.term
			r.host.Broadcast(r.encode(&f, nil))
		}
	}
}

// streamIDs returns the IDs of the received streams, sorted so that simulations are deterministic.
func (r *Relay) streamIDs() []uint64 { return slices.Sorted(maps.Keys(r.streams)) }

// header returns a frame that only states the position of a backlog.
func (r *Relay) header(kind, stream uint64, l *backlog) frame {
	now := r.host.Now()
	return frame{
		kind: kind, node: r.Node, process: r.process, clock: micros(now), stream: stream,
		from: l.head, to: l.head, last: l.last.position, lastAge: micros(now - l.last.at),
	}
}

// encode serializes the prefix, the header f and the records. The result is valid until the next call.
func (r *Relay) encode(f *frame, records []byte) []byte {
	b := append(f.append(append(r.buffer[:0], r.prefix...)), records...)
	if cap(b) <= bufferKept {
		r.buffer = b
	}
	return b
}
