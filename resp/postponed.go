package resp

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/memory"
	"github.com/laurocaetano/foxtail/resp/turn"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// The engine postpones a write for which a full cache must evict first, together with the writes that its connection
// has pipelined behind it (engine/internal/core/memory_postpone.go). These operations move to a batch of their own,
// which is proposed when there is room. Their requests keep waiting for an entry, like those of any unproposed batch.

// postponedBatch holds the writes of one connection that the engine has postponed until eviction frees enough memory.
// The batch is then proposed again.
type postponedBatch struct {
	*Batch
	wait memory.Wait
}

// markSender tags the next operation in the batch with the connection's id, which allows the engine to postpone the
// operation until eviction has freed memory. It tags an operation that may need much memory or, to preserve the order,
// that follows a tagged one. It reports whether it added the tag.
func (b *Batch) markSender(q *queue, id uint64, row *engine.Command) bool {
	if q.mayBePostponed && q.Has(flow.Entry) {
		row = nil
	}
	q.mayBePostponed = (row == nil || b.srv.memory.mayLackRoom) && b.enc.MayPostpone(id, b.srv.lim.eviction, row)
	return q.mayBePostponed
}

// mayOvertake reports whether a new write of size bytes might be applied before an earlier write of the same
// connection that the engine postpones for lack of memory. The engine preserves their order only within one batch.
func (w *writes) mayOvertake(q *queue, size int) bool {
	return q.mayBePostponed && q.LastWrite() != nil &&
		(q.LastWrite().Op.batch != w.batch || size >= wire.BlobMin || w.batch.Size()+size > w.max)
}

// postpone is called by the engine (engine.Gate.Observe) when operation i of a batch must wait for eviction. If this
// node proposed the batch, postpone copies the operation into a retry batch for the operation's connection.
func (w *writes) postpone(sink engine.Sink, i, usedMax int, encode func(*engine.BatchWriter)) {
	b, isOwn := sink.(*Batch)
	if !isOwn {
		return
	}
	o := b.ops[i]
	at := slices.IndexFunc(b.postponed, func(p postponedBatch) bool { return p.ops[0].conn == o.conn })
	if at < 0 {
		at, b.waits, b.timing = len(b.postponed), true, false
		again := &Batch{srv: w.srv, large: b.large, hasBlobs: b.large}
		b.postponed = append(b.postponed, postponedBatch{again, memory.Wait{UsedMax: usedMax}})
	}
	again := b.postponed[at].Batch
	if again.limitMemory(); o.argsAt >= 0 {
		o.argsAt = int32(again.Size())
	}
	if b.large {
		again.encodeLarge(b.Size(), func() { encode(&again.enc) })
	} else {
		encode(&again.enc)
	}
	if at := slices.IndexFunc(b.execs, func(x ownedExec) bool { return x.op == i }); at >= 0 {
		again.execs = append(again.execs, ownedExec{len(again.ops), b.execs[at].exec})
	}
	again.ops = append(again.ops, o)
}

// takePostponed is called after batch b has been applied. It points the requests whose writes the engine postponed to
// their retry batches, and schedules those batches. It must not run earlier, because Batch.Failed has to find the
// requests if a snapshot interrupts the entry.
func (w *writes) takePostponed(b *Batch) {
	for _, p := range b.postponed {
		for all, i := p.ops[0].conn.queue.All(), 0; i < len(all); i++ {
			if all[i].Op.batch == b {
				all[i].Op.batch = p.Batch
			}
		}
		w.postponed = append(w.postponed, p)
		w.roomBell.Ring()
	}
}

// retryPostponed proposes the oldest postponed batch again once eviction has freed enough memory. Only one such batch
// is in flight at a time, because each batch consumes the freed memory.
func (w *writes) retryPostponed(now time.Duration) turn.Wake {
	if len(w.postponed) == 0 {
		return turn.Idle()
	}
	if w.isRetrying || w.gate.Has(flow.WritesPaused|flow.WritesHeld|flow.Applying) ||
		!w.postponed[0].wait.IsOver(w.engine().MemoryUsed(), now) {
		return turn.Each(now + retryPause)
	}
	b := w.postponed[0].Batch
	w.postponed, w.isRetrying = slices.Delete(w.postponed, 0, 1), true
	b.whenDone = append(b.whenDone, func(bool) { w.isRetrying = false })
	w.submit(b)
	return turn.At(now)
}
