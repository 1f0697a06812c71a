package relay

import (
	"bytes"
	"time"
)

// Class is a category of messages, which determines the subscribers that are affected if such a message is lost. A
// higher class includes the lower ones.
type Class uint64

// The classes of messages.
const (
	None   Class = iota
	Events       // keyspace events
	Any          // messages to any channel
)

const (
	originBytesMax = 16 << 20 // originBytesMax bounds the backlog of a stream that this node produces.
	copyBytesMax   = 2 << 20  // copyBytesMax bounds the backlog of a stream that this node receives.
	batchOverhead  = 128
	backlogAgeMax  = 30 * time.Second
)

// backlog keeps the latest messages of a stream, so that they can be resent to a node that has missed them.
type backlog struct {
	head uint64 // the position up to which the stream was recorded or skipped
	last mark   // last is an upper bound on the position of the newest message.

	batches []batch
	size    int
	dropped [Any + 1]mark // by class: the latest message that is no longer kept
	unknown mark          // the log entries up to this position were not recorded, and may have had messages
}

// mark is the position of a message, and a time by which it was published.
type mark struct {
	position uint64
	at       time.Duration
}

// batch is a group of consecutive encoded messages that are sent in one frame.
type batch struct {
	mark  // the position and time of the last message
	class Class
	// replayed is true if the messages come from log replay at startup, and so may be much older than the mark's time.
	replayed bool
	records  []byte
}

// keep adds a copy of a batch, and drops the oldest ones to stay within limit.
func (l *backlog) keep(b batch, limit int) {
	size := len(b.records) + batchOverhead
	if size > limit {
		l.drop(b.mark, b.class)
		return
	}
	for l.size+size > limit {
		l.dropOldest()
	}
	b.records = bytes.Clone(b.records)
	l.batches = append(l.batches, b)
	l.size += size
	l.head = max(l.head, b.position)
	l.last = b.mark
}

// drop records that the messages up to m cannot be resent. It also discards all older batches, because a receiver that
// needs those would still have a gap.
func (l *backlog) drop(m mark, class Class) {
	for len(l.batches) > 0 {
		l.dropOldest()
	}
	l.dropped[class] = m
	l.head = max(l.head, m.position)
	l.last = m
}

func (l *backlog) dropOldest() {
	b := &l.batches[0]
	l.dropped[b.class] = b.mark
	l.size -= len(b.records) + batchOverhead
	*b = batch{}
	if l.batches = l.batches[1:]; len(l.batches) == 0 {
		l.batches = nil
	}
}

func (l *backlog) expire(now time.Duration) {
	for len(l.batches) > 0 && now-l.batches[0].at > backlogAgeMax {
		l.dropOldest()
	}
}

// resume selects the batches to resend to a receiver that has the stream up to position, where 0 means nothing at all.
// Messages from before the time since, when the receiver's subscriptions began, are skipped.
//
// The returned batches follow the position from. lost is the class of any needed messages that the backlog no longer
// has.
func (l *backlog) resume(position uint64, since time.Duration) (from uint64, batches []batch, lost Class) {
	from = position
	skip := func(m mark, class Class) {
		if m.position > position && m.at >= since {
			lost = max(lost, class)
		}
		from = max(from, m.position)
	}
	skip(l.unknown, Any)
	skip(l.dropped[Events], Events)
	skip(l.dropped[Any], Any)

	for i, b := range l.batches {
		isNeeded := b.position > from && b.at >= since
		mayPredateReceiver := b.replayed && position == 0
		if isNeeded && !mayPredateReceiver {
			return from, l.batches[i:], lost
		}
		skip(b.mark, b.class)
	}
	return from, nil, lost
}
