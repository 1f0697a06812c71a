package vectors

import (
	"cmp"
	"slices"
	"sync"
)

const (
	defaultVectors = 32
	// One call of Work stops at about these amounts, each multiplied by Limits.Vectors.
	changesPerVector = 20      // changed lists
	workPerVector    = 2 << 20 // work, in the unit of a Meter
	freedPerVector   = 4       // freed slots
	passedPerVector  = 256     // slots that compaction looks at
)

// Limits bound one call of Work, and so the time to apply its edits.
type Limits struct {
	// Vectors is the greatest number of vectors to link; all other work is in proportion. With 0, which stands for 32,
	// Work takes a few milliseconds and Apply a few hundred microseconds.
	Vectors int
}

// NeedsWork reports whether Work has something to do. Without further writes, applying Work's edits eventually makes
// it false.
func (x *Index) NeedsWork() bool { return x.Pending() > 0 }

// Pending returns the number of vectors that Work has yet to link or to free. A few removed vectors, up to an eighth
// of all, do not count: they stay until a round of compaction pays.
func (x *Index) Pending() int {
	switch {
	case !x.isLinking:
		return 0
	case x.needsReset():
		return x.used.count
	case x.needsCompaction():
		return x.used.count - x.linked.count + x.removed
	}
	return x.used.count - x.linked.count
}

// needsReset reports whether to drop all links: the index has become small, or so little is left of the graph that a
// new one costs less than to mend it.
func (x *Index) needsReset() bool {
	return x.linked.count > 0 && (2*x.Len() < x.options.LinkFrom || x.removed > 3*(x.linked.count-x.removed))
}

func (x *Index) needsCompaction() bool { return x.doomed.count > 0 || 8*x.removed > x.linked.count }

// worker computes one batch of graph edits. It applies each change to its own index immediately, because later choices
// depend on earlier changes.
type worker struct {
	linker
	vectors int // Limits.Vectors
	passed  int // slots that compaction has looked at
}

var spareWorkers = sync.Pool{New: func() any { return new(worker) }}

// Work computes a batch of graph maintenance edits for Apply, or returns nil if there is nothing to do. x must be a
// clone, because Work also applies the edits to x. Work can thus be called again while earlier batches are being
// replicated. Batches must be applied in order.
func (x *Index) Work(l Limits) []byte {
	if !x.NeedsWork() {
		return nil
	}

	w := spareWorkers.Get().(*worker)
	w.x = x
	w.query = &w.own
	w.work = 0
	w.edits = edits{after: x.stamp, isReset: x.needsReset(), changes: w.edits.changes[:0]}
	w.vectors = min(cmp.Or(max(l.Vectors, 0), defaultVectors), 1<<20)
	w.passed = 0
	w.changes = 0

	if !w.edits.isReset {
		w.run()
	}
	encoded := w.edits.encode()
	x.finish(&w.edits, encoded)

	w.x = nil
	spareWorkers.Put(w)
	return encoded
}

func (w *worker) run() {
	x := w.x
	x.starts = slices.Clone(x.starts)
	if x.used.count-x.Len() > x.removed {
		w.freeAll(func(slot uint32) uint64 { return x.used.word(slot) &^ x.live.word(slot) &^ x.linked.word(slot) })
	}
	if x.needsCompaction() {
		w.compact()
	}
	// An index that has become small before it got links only frees its slots.
	if x.linked.count > 0 || x.Len() >= x.options.LinkFrom {
		w.linkWaiting()
	}
	slices.Sort(w.edits.freed)
	w.edits.starts, w.edits.compaction = x.starts, x.compaction
}

// hasUsed reports whether the current Work call has used half of its budget (halves is 1) or all of it (halves is 2).
func (w *worker) hasUsed(halves int) bool {
	n := int64(halves * w.vectors)
	return 2*int64(w.changes) >= n*changesPerVector || 2*int64(w.work) >= n*workPerVector
}

// freeAll schedules the vector slots that are marked in a bitmap to be freed, lowest first, up to the limit for one
// batch. The callback returns the 64-bit word of the bitmap that contains the given slot.
func (w *worker) freeAll(word func(slot uint32) uint64) {
	left := w.vectors * freedPerVector
	for slot := range slotsIn(0, w.x.slots, word) {
		w.edits.freed = append(w.edits.freed, slot)
		left--
		if left == 0 {
			return
		}
	}
}

// linkWaiting links up to w.vectors live vectors that are not in the graph yet.
func (w *worker) linkWaiting() {
	x := w.x
	var slots []uint32
	for slot := range x.used.without(&x.linked) {
		if len(slots) == w.vectors {
			break
		}
		if x.live.has(slot) {
			slots = append(slots, slot)
		}
	}

	for _, slot := range slots {
		// The argument counts halves, so linking may use the whole budget.
		if w.hasUsed(2) {
			return
		}
		w.link(slot)
		x.markLinked(slot)
		w.edits.linked = append(w.edits.linked, slot)
	}
}
