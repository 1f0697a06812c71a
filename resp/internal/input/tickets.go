package input

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Tickets lets the nodes of a shard receive very large requests (uploads) one node at a time. Every node must hold the
// writes that the other nodes propose. A nearly full node therefore has no room to also buffer an upload of its own
// that is waiting for its turn in the log.
//
// Each upload takes a ticket with a number above all numbers that its node has seen, and waits until the other nodes'
// uploads with lower numbers have ended. The order is only advisory. Tickets expire, so a lost message, a dead node or
// a slow client causes one bounded delay.
//
//	message = shard | node | number | has the upload ended    (varints)
type Tickets struct {
	// Send broadcasts a message to the other nodes, which pass it to Tickets.Learn.
	Send func(message []byte)
	// Self returns this node's shard and number, and whether the node has no peers.
	Self func() (shard, node uint64, isAlone bool)

	last    uint64 // the highest ticket number that this node has issued or seen
	foreign []ticket
}

type ticket struct {
	shard, node, number uint64
	since               time.Duration
	isCalled            bool // The ticket's turn has come, so the upload may be received.
}

const (
	// An upload needs a ticket if the free memory is less than bulkyCopies times the size of the upload. The three
	// copies are the upload itself, a similar write from another node, and the old value that a snapshot keeps.
	bulkyCopies = 3

	ticketSettle = 20 * time.Millisecond // the time in which concurrent tickets of other nodes should arrive
	ticketLife   = 7500 * time.Millisecond
)

// calls reports whether the upload with ticket t may be received now, which is the case when no unexpired ticket of
// another node is ahead of it. If t is new, calls first assigns its number and announces it to the other nodes.
func (ts *Tickets) calls(t *ticket, now time.Duration) bool {
	if !t.isCalled && t.number == 0 {
		if t.shard, t.node, t.isCalled = ts.Self(); !t.isCalled {
			ts.last++
			t.number = ts.last
			t.since = now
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

// Learn handles a message in which another node announces a new ticket, or the end of the upload that held a ticket.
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
	ts.last = max(ts.last, t.number)
	if !hasEnded {
		ts.foreign = append(ts.foreign, t)
	}
	return nil
}
