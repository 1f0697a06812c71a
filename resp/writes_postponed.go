package resp

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/memory"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// The engine postpones a write for which a full cache must evict first, together with the writes that its connection
// has pipelined behind it (engine/internal/core/memory_postpone.go). These operations move to a batch of their own,
// which is proposed when there is room. The write that lacks room has the wait flow.Eviction, and the others keep
// waiting for an entry. A connection has one such batch for each batch that it had in flight.

// postponedBatch holds the writes of one connection that the engine has postponed until eviction frees enough memory.
// The batch is then proposed again.
type postponedBatch struct {
	*Batch
	wait *memory.Wait // UsedMax is 0 if the writes were postponed only to keep their order.
}

// evictionCancellation returns a batch that cancels the eviction for a postponed write that will never be retried. The
// leader would otherwise keep that memory free, even after the client has repeated the write on another connection. Any
// operation that is marked by MayPostpone cancels its connection's request for memory, so the batch holds only an empty
// transaction with that mark.
func (p postponedBatch) evictionCancellation() *Batch {
	b := p.srv.writes.newBatch()
	b.enc.MayPostpone(p.ops[0].conn.id, 0, p.srv.lim.eviction, nil)
	b.enc.Exec(0, nil, nil)
	b.registerOp(nil, b.srv.writes.internalCommand, -1)
	return b
}

// markPostponable tags the next operation in the batch with connID, which allows the engine to postpone the operation
// until eviction has freed memory. It tags an operation that may need much memory or, to preserve the order, that
// follows a tagged one. It reports whether it added the tag.
func (b *Batch) markPostponable(q *queue, connID uint64, row *engine.Command) bool {
	// While a series of tagged writes is in flight, postponableSinceIndex is the log index that was next to be applied
	// when the series began. The nil command makes MayPostpone add the tag unconditionally.
	if q.postponableSinceIndex != 0 && q.Has(flow.Entry) {
		since := q.postponableSinceIndex
		// If the previous write is in the same batch, the engine itself knows whether that write was postponed.
		if last := q.LastWrite(); last != nil && last.Op.batch == b {
			since = 0
		}
		b.srv.memory.postponableMarks.Count()
		return b.enc.MayPostpone(connID, since, b.srv.lim.eviction, nil)
	}

	q.postponableSinceIndex = 0
	if b.srv.memory.marksPostponable && b.enc.MayPostpone(connID, 0, b.srv.lim.eviction, row) {
		q.postponableSinceIndex = b.srv.engine().Applied() + 1
		b.srv.memory.postponableMarks.Count()
	}
	return q.postponableSinceIndex != 0
}

// postponableEntriesMax limits, in log entries, how long a connection keeps marking all its writes as postponable. See
// mustEndPostponableSeries.
const postponableEntriesMax = 1024

// mustEndPostponableSeries reports whether a new write must wait until the connection's earlier writes have been
// applied.
//
// While a write that the engine may postpone is in flight, all later writes of the connection are marked as
// postponable too, which makes them more expensive to apply. Without this wait, a connection that always has a write
// in flight would bear that cost for ever after a single script.
func (w *writes) mustEndPostponableSeries(q *queue) bool {
	return q.postponableSinceIndex != 0 && q.Has(flow.Entry) &&
		w.engine().Applied() > q.postponableSinceIndex+postponableEntriesMax
}

// closesAtOldest reports whether the connection closes without a reply to the oldest request in q: the client left
// while that write waited for eviction, or the close takes the place of an error. REQUIRES: q is not empty.
func (q *queue) closesAtOldest() bool {
	return q.clientLeftDuringEviction && q.Front().Wait() == flow.Eviction || q.Front().Op.closesConn
}

// postpone is called by the engine (engine.Gate.Observe) when the operation at opIndex of a batch must wait for
// eviction. If this node proposed the batch, postpone copies the operation into a retry batch for the operation's
// connection. usedMax is the used memory at which the write fits, writesAhead counts the postponed writes that other
// nodes retry first, and encode writes the operation again.
func (w *writes) postpone(sink engine.Sink, opIndex, usedMax int, writesAhead func(*engine.Engine, int64) int,
	encode func(*engine.BatchWriter)) {
	w.srv.memory.postponableMarks.NotePostponed(w.now.Mono)
	b, isOwn := sink.(*Batch)
	if !isOwn {
		return
	}

	o := b.ops[opIndex]
	q := &o.conn.queue
	// postponedPosition caches the position of the connection's retry batch. If the position is stale, this operation
	// is the first that the entry postpones for the connection.
	if q.postponedPosition >= len(b.postponed) || b.postponed[q.postponedPosition].ops[0].conn != o.conn {
		q.postponedPosition = len(b.postponed)
		// An operation that has begun ends without a reply, like a blocked call. A skipped operation has not begun.
		if b.currentOpPlusOne == opIndex+1 {
			b.opHasBlocked = true
			b.isTimingOp = false
		}
		retry := &Batch{srv: w.srv, large: b.large, hasBlobs: b.large}
		b.postponed = append(b.postponed, postponedBatch{retry, &memory.Wait{UsedMax: usedMax, Ahead: writesAhead}})
	}

	retry := b.postponed[q.postponedPosition].Batch
	retry.encodeMemoryLimit()
	if o.argsOffset >= 0 {
		o.argsOffset = int32(retry.Size())
	}
	if b.large {
		retry.encodeLarge(b.Size(), func() { encode(&retry.enc) })
	} else {
		encode(&retry.enc)
	}

	if at := slices.IndexFunc(b.sessionExecs, func(x indexedExec) bool { return x.op == opIndex }); at >= 0 {
		retry.sessionExecs = append(retry.sessionExecs, indexedExec{len(retry.ops), b.sessionExecs[at].exec})
	}
	retry.ops = append(retry.ops, o)
}

// takePostponed is called after batch b has been applied. It points the requests whose writes the engine postponed to
// their retry batches, and schedules those batches. It must not run earlier, because Batch.Failed has to find the
// requests if a snapshot interrupts the entry.
func (w *writes) takePostponed(b *Batch) {
	for _, p := range b.postponed {
		q := &p.ops[0].conn.queue
		isFirst := true
		for all, i := q.All(), 0; i < len(all); i++ {
			r := &all[i]
			if r.Op.batch != b {
				continue
			}
			r.Op.batch = p.Batch
			if isFirst && r.Is(flow.Logged) {
				isFirst = false
				q.Bar(r) // New writes must not overtake this one.
				// UsedMax is 0 for a write that lacks no memory, and was postponed only to preserve the order.
				if p.wait.UsedMax != 0 {
					q.Move(r, flow.Eviction)
				}
			}
		}
		w.postponed = append(w.postponed, p)
		w.postponedBell.Ring()
	}
}

// retryPostponed proposes each postponed batch again once the earlier requests of its connection have their replies.
// It discards the batches of closed connections. Batches that wait for eviction are proposed one at a time, the oldest
// first, because each of them consumes the freed memory.
func (w *writes) retryPostponed(now time.Duration) turn.Wake {
	if len(w.postponed) == 0 {
		return turn.Idle()
	}

	isEarlierWriteAhead := w.isRetryingPostponed
	var due []*Batch
	w.postponed = slices.DeleteFunc(w.postponed, func(p postponedBatch) bool {
		c := p.ops[0].conn
		if c.life.Is(flow.Closed) {
			// The leader would keep memory free for this write unless the request for that memory is withdrawn.
			if p.wait.UsedMax != 0 {
				due = append(due, p.evictionCancellation())
			}
			return true
		}

		// The batch stays postponed unless its write is the oldest request of a connection that stays open, and the
		// node can propose writes now.
		r := c.queue.Front()
		isNext := r.Op.batch == p.Batch && r.Is(flow.Logged)
		if !isNext || c.queue.closesAtOldest() || w.gate.Has(flow.WritesPaused|flow.WritesHeld|flow.Applying) {
			return false
		}

		if r.Wait() == flow.Eviction {
			hasRoom := !isEarlierWriteAhead && p.wait.IsOver(w.engine(), now, w.now.UnixMs)
			isEarlierWriteAhead = true
			if !hasRoom {
				return false
			}
			c.queue.Move(r, flow.Entry) // The request now waits for its log entry.
			w.isRetryingPostponed = true
			p.whenDone = append(p.whenDone, func(bool) { w.isRetryingPostponed = false })
		}

		due = append(due, p.Batch)
		return true
	})

	for _, b := range due {
		w.submit(b)
	}

	// After any progress, run again at once. A single node applies an entry in the event loop iteration that proposed
	// the entry, so no message would wake the loop for the next step of eviction.
	if applied := w.engine().Applied(); len(due) > 0 || applied != w.postponedCheckedIndex {
		w.postponedCheckedIndex = applied
		return turn.At(now)
	}
	// Poll in each event loop iteration, and at least once per retryPause.
	return turn.Each(now + retryPause)
}
