package aggregate

import (
	"cmp"
	"slices"
)

// window collects the next batch of rows for a Cursor, in place of the pipeline's first sorter. It keeps the first
// rows after the cursor's position, up to a row count and a byte limit. To save memory, each row is reduced to a
// reference: a Row with only the Input.Given values, which cannot be reloaded from the document, and the sort keys.
type window struct {
	sorter
	slots       []int // slots[i] is the slot of the full row from which value i of a reference is copied.
	after       *Row  // after is the last row before the window, or nil if the window begins with the first row.
	bytes, room int
	scratch     Row

	run    *Run
	census *census // census also gets each row, unless it is nil. A window with a count of 0 only feeds its census.
}

func newWindow(r *Run, after *Row, count, room int) *window {
	w := &window{sorter: sorter{sorting: &sorting{count: count}, meter: &r.meter}, after: after, room: room, run: r}
	for slot := range r.p.input.Given {
		w.slots = append(w.slots, slot)
	}
	for _, key := range r.p.stages[0].sorting.keys {
		w.keys, w.slots = append(w.keys, sortKey{len(w.slots), key.descending}), append(w.slots, key.slot)
	}
	return w
}

func (w *window) add(row *Row) {
	ref := &w.scratch
	ref.Key = row.Key
	ref.Rank = row.Rank
	ref.part = row.part
	ref.Values = ref.Values[:0]
	for _, slot := range w.slots {
		ref.Values = append(ref.Values, row.Values[slot])
	}
	if w.count > 0 {
		w.addReference(ref)
	}
	if w.census != nil {
		w.census.add(w, ref, row)
	}
}

func (w *window) addReference(ref *Row) {
	if w.isPastCutoff(ref) {
		return
	}
	precedesWindow := w.after != nil && w.compare(ref, w.after) <= 0
	if precedesWindow {
		return
	}

	size := ref.size()
	w.spend(unitsPerStep + size/unitBytes)
	w.kept = append(w.kept, ref.clone())
	w.bytes += size
	if len(w.kept) >= 2*w.count || w.bytes > w.room {
		w.shrink(w.room * 2 / 3)
	}
}

// shrink sorts the buffered rows and drops rows from the end until at most w.count rows and room bytes remain. The
// first row is always kept.
func (w *window) shrink(room int) {
	w.sort(w.kept)
	for n := len(w.kept) - 1; n > 0 && (n >= w.count || w.bytes > room); n-- {
		w.bytes -= w.kept[n].size()
		w.kept[n] = nil
		// The window must have no gap, so no row behind a dropped row may enter it later.
		w.kept, w.last = w.kept[:n], w.kept[n-1]
	}
}

// endAt makes the given row the upper bound of the window, and removes the rows that sort after it. It does nothing if
// the window already ends at or before that row.
func (w *window) endAt(last *Row) {
	if w.last != nil && w.compare(w.last, last) <= 0 {
		return
	}
	w.last, w.kept = last, slices.DeleteFunc(w.kept, func(ref *Row) bool {
		isBehind := w.compare(ref, last) > 0
		if isBehind {
			w.bytes -= ref.size()
		}
		return isBehind
	})
}

func (w *window) rows() []*Row {
	w.shrink(w.room)
	return w.kept
}

// resolve turns a cursor's row reference into an output row, by loading the document and evaluating the expressions of
// all stages. passes is false if a FILTER drops the row.
func (r *Run) resolve(ref *Row) (out Output, passes bool, err error) {
	row := &r.scratch
	clear(row.Values)
	copy(row.Values, ref.Values[:len(r.p.input.Given)])
	row.Key = ref.Key
	row.part = ref.part
	r.held = 0
	r.spend(len(r.p.fields) + unitsPerStep*len(r.p.output))
	if err := r.loadOwned(row, early); err != nil {
		return out, false, err
	}
	// The late fields need no copy, because the row is written before the loader is used again.
	r.taken = 0
	if err := r.loader.load(r.p.fields, late, row, nil); err != nil {
		return out, false, cmp.Or(r.err, err)
	}
	for _, s := range r.p.stages {
		if passes, err := r.evaluate(s, row); !passes {
			return out, false, cmp.Or(r.err, err)
		}
	}
	out = r.outputOf(row)
	return out, true, r.err
}
