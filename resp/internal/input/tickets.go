package input

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Tickets lets the nodes of a shard receive their bulky uploads one at a time. Every node must hold each write of the
// other nodes, so a nearly full node has no room for an upload of its own that only waits for the log meanwhile.
//
// An upload draws a number above all that its node has seen, and waits for the lower numbers of other nodes. The order
// is only advice: a ticket expires, so a lost message, a dead node or a slow client causes one bounded delay.
//
//	message = shard | node | number | has the upload ended    (varints)
type Tickets struct {
	// Send broadcasts a message to Learn at the other nodes.
	Send func(message []byte)
	// Self returns this node's shard and number, and whether the node has no peers.
	Self func() (shard, node uint64, isAlone bool)

	last    uint64 // the highest number so far
	foreign []ticket
}

type ticket struct {
	shard, node, number uint64
	since               time.Duration
	isCalled            bool // The ticket's turn has come, so the upload may be received.
}

const (
	// An upload is bulky if the free memory cannot hold it so many times: as an upload, as the write of another node,
	// and as the old value that a snapshot keeps.
	bulkyCopies = 3

	ticketSettle = 20 * time.Millisecond // the time in which concurrent tickets of other nodes should arrive
	ticketLife   = 7500 * time.Millisecond
)

// calls draws the ticket if it is new, and reports whether its turn has come.
func (ts *Tickets) calls(t *ticket, now time.Duration) bool {
	if !t.isCalled && t.number == 0 {
		if t.shard, t.node, t.isCalled = ts.Self(); !t.isCalled {
			ts.last++
			t.number, t.since = ts.last, now
			ts.announce(t, 0)
		}
	}
	isAhead := func(f ticket) bool {
		return f.shard == t.shard && now < min(f.since, t.since)+ticketLife &&
			cmp.Or(cmp.Compare(f.number, t.number), cmp.Compare(f.node, t.node)) < 0
	}
	t.isCalled = t.isCalled || now >= t.since+ticketSettle && !slices.ContainsFunc(ts.foreign, isAhead)
	return t.isCalled
}

func (ts *Tickets) end(t *ticket) {
	if t.number != 0 {
		ts.announce(t, 1)
	}
}

func (ts *Tickets) announce(t *ticket, ended uint64) {
	var message []byte
	for _, n := range []uint64{t.shard, t.node, t.number, ended} {
		message = binary.AppendUvarint(message, n)
	}
	ts.Send(message)
}

// Learn takes the message of another node.
func (ts *Tickets) Learn(message []byte, now time.Duration) error {
	r := binread.Reader{Rest: message}
	t := ticket{shard: r.Uvarint(), node: r.Uvarint(), number: r.Uvarint(), since: now}
	hasEnded := r.Uvarint() != 0
	if r.Failed {
		return errors.New("the ticket of an upload is truncated")
	}
	ts.foreign = slices.DeleteFunc(ts.foreign, func(f ticket) bool {
		return f.node == t.node && f.number == t.number || now >= f.since+ticketLife
	})
	if ts.last = max(ts.last, t.number); !hasEnded {
		ts.foreign = append(ts.foreign, t)
	}
	return nil
}
