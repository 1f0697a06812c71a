package aggregate

import (
	"fmt"
	"slices"
)

const (
	// A unit of work takes about 16 ns.
	unitsPerStep = 16
	unitBytes    = 16 // that are copied or compared in a unit
	batchUnits   = 1024

	rowBytesMax  = 128 << 20 // that are loaded, read and made for one row in one stage
	heldBytesMax = 512 << 20 // that one stage keeps
	heldBytesMin = 16 << 20  // that one stage may keep however full memory is
)

// heldLimit returns how many bytes one stage may keep. room is Source.MemoryLeft. A stage gets half of the room,
// because the rows of the previous stage are still in memory.
func heldLimit(room int) int {
	if room == 0 {
		return heldBytesMax
	}
	return min(max(room/2, heldBytesMin), heldBytesMax)
}

func tooLarge(limit int) error {
	var reason string
	if limit < heldBytesMax {
		reason = ", its share of what 'maxmemory' leaves"
	}
	return fmt.Errorf("The aggregation needs more than %d MiB%s: ask for less with a filter, LOAD or LIMIT",
		limit>>20, reason)
}

// meter counts the work and the memory of a run. After an error, results mean nothing, and loops end soon.
type meter struct {
	work  func(steps int) error
	units int
	taken int // see rowBytesMax
	held  int // see heldBytesMax
	limit int // of held, and of taken if that is less than rowBytesMax
	err   error

	encoded []byte // the buffer of encode
}

// spend counts units of work, and reports whether the run may continue.
func (m *meter) spend(units int) bool {
	if m.units += units; m.units >= batchUnits && m.err == nil {
		m.err, m.units = m.work(m.units/unitsPerStep), 0
	}
	return m.err == nil
}

// Take implements expression.Env.
func (m *meter) Take(bytes int) bool {
	m.taken += bytes
	return m.spend(2+bytes/unitBytes) && m.taken <= min(m.limit, rowBytesMax)
}

// hold counts memory that is about to be kept, and reports whether the run may continue.
func (m *meter) hold(bytes int) bool {
	if m.held += bytes; m.held > m.limit && m.err == nil {
		m.err = tooLarge(m.limit)
	}
	return m.spend(bytes / unitBytes)
}

// sortCounted sorts a list, unless the run must end. compare counts the work for long values.
func sortCounted[T any](m *meter, list []T, compare func(a, b T) int) {
	slices.SortFunc(list, func(a, b T) int {
		if !m.spend(2) {
			return 0
		}
		return compare(a, b)
	})
}

// bound is an upper bound of the memory of some of the items that were offered. Which items a collector keeps at a
// moment depends on their order, but the bound does not.
type bound struct{ total, longest int }

// offer counts an item of which at most count are kept, and returns by how much the bound has grown.
func (b *bound) offer(bytes, count int) (growth int) {
	before := min(b.total, b.longest*count)
	b.total, b.longest = min(b.total+bytes, heldBytesMax+1), min(max(b.longest, bytes), heldBytesMax+1)
	return min(b.total, b.longest*count) - before
}

func (b *bound) append(dst []byte) []byte { return appendInt(appendInt(dst, b.total), b.longest) }
func (b *bound) read(in *reader)          { b.total, b.longest = readInt(in), readInt(in) }
