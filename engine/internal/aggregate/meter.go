package aggregate

import (
	"errors"
	"fmt"
	"slices"
)

const (
	// A unit of work takes about 16 ns.
	unitsPerStep = 16
	unitBytes    = 16 // unitBytes is the number of bytes whose copying or comparison counts as one unit of work.
	batchUnits   = 1024

	rowBytesMax  = 128 << 20 // rowBytesMax limits the bytes that one stage loads, reads and produces for one row.
	heldBytesMax = 512 << 20 // heldBytesMax limits the bytes that one stage keeps in memory.
	heldBytesMin = 16 << 20  // heldBytesMin is the number of bytes that a stage may keep even if memory is full.
)

// heldLimit returns how many bytes one stage may keep. room is Source.MemoryLeft. A stage gets half of the room,
// because the rows of the previous stage are still in memory.
func heldLimit(room int) int {
	if room == 0 {
		return heldBytesMax
	}
	return min(max(room/2, heldBytesMin), heldBytesMax)
}

// ErrMemory indicates that the rows of an aggregation do not all fit into memory. It is always wrapped, and the
// wrapping error completes the message.
var ErrMemory = errors.New("The aggregation needs more")

func tooLarge(limit int) error {
	var reason string
	if limit < heldBytesMax {
		reason = ", its share of what 'maxmemory' leaves"
	}
	return fmt.Errorf("%w than %d MiB%s: ask for less with a filter, LOAD or LIMIT", ErrMemory, limit>>20, reason)
}

// meter counts the work and memory of one aggregation and enforces their limits. Once err is set, loops stop early and
// their results are invalid.
type meter struct {
	work  func(steps int) error
	units int
	taken int // taken counts the bytes processed for the current row.
	held  int // held counts the bytes that the current stage keeps in memory.
	limit int // limit is the maximum of the field held. The field taken may reach min(limit, rowBytesMax).
	err   error

	encoded []byte // encoded is the reusable buffer of meter.encode.
}

// spend counts units of work, and reports whether the run may continue.
func (m *meter) spend(units int) bool {
	m.units += units
	if m.units >= batchUnits && m.err == nil {
		m.err, m.units = m.work(m.units/unitsPerStep), 0
	}
	return m.err == nil
}

// Take implements expression.Env. It counts bytes processed for the current row, and returns false if the row's size
// limit or the work limit is exceeded.
func (m *meter) Take(bytes int) bool {
	m.taken += bytes
	return m.spend(2+bytes/unitBytes) && m.taken <= min(m.limit, rowBytesMax)
}

// hold counts memory that is about to be kept, and reports whether the run may continue.
func (m *meter) hold(bytes int) bool {
	m.held += bytes
	if m.held > m.limit && m.err == nil {
		m.err = tooLarge(m.limit)
	}
	return m.spend(bytes / unitBytes)
}

// sortCounted sorts list and counts each comparison on m. If m reports an error, the order is undefined. compare must
// itself count the extra work for long values.
func sortCounted[T any](m *meter, list []T, compare func(a, b T) int) {
	slices.SortFunc(list, func(a, b T) int {
		if !m.spend(2) {
			return 0
		}
		return compare(a, b)
	})
}

// bound computes an upper bound on the memory of a collection that keeps only the best N of its input items. The
// actual memory depends on the input order, but the bound does not, so all nodes agree on whether a limit is exceeded.
type bound struct{ total, longest int }

// offer records an input item of the given size, for a collection that keeps at most count items. It returns the
// number of bytes by which the memory bound has grown.
func (b *bound) offer(bytes, count int) (growth int) {
	before := min(b.total, b.longest*count)
	b.total, b.longest = min(b.total+bytes, heldBytesMax+1), min(max(b.longest, bytes), heldBytesMax+1)
	return min(b.total, b.longest*count) - before
}

func (b *bound) append(dst []byte) []byte { return appendInt(appendInt(dst, b.total), b.longest) }
func (b *bound) read(in *reader)          { b.total, b.longest = readInt(in), readInt(in) }
