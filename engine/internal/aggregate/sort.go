package aggregate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
)

// sorting is a compiled SORTBY step with its LIMIT. Without sort keys, rows are ordered by Row.Rank and Row.Key.
type sorting struct {
	keys          []sortKey
	offset, count int
	// setsTotal is true if rows beyond count are excluded from the reply's total, as for a KNN query.
	setsTotal bool
}

type sortKey struct {
	slot       int
	descending bool
}

// sorter selects the first offset+count rows in sort order. Whenever it has buffered twice that many rows, it sorts
// them and drops the second half.
type sorter struct {
	*sorting
	*meter
	width int
	kept  []*Row
	// last is the cutoff: rows that sort after it are discarded. It is nil until enough rows were seen.
	last     *Row
	isSorted bool
	bound    bound
}

// compare orders two rows by the sort keys, and then by rank and document key. Missing values sort last in both
// directions.
func (s *sorter) compare(a, b *Row) int {
	for _, key := range s.keys {
		x, y := &a.Values[key.slot], &b.Values[key.slot]
		if order := s.compareValues(x, y); order != 0 {
			if x.Kind == expression.Missing || y.Kind == expression.Missing || key.descending {
				return -order
			}
			return order
		}
	}
	s.spend(len(a.Key) / (4 * unitBytes))
	return compareRanks(a, b)
}

// sort sorts rows in place. For many rows, it first copies a 64-bit prefix of each primary sort value into a
// contiguous array, so that most comparisons need not access the rows.
func (s *sorter) sort(rows []*Row) {
	const fewRows = 256
	shared, ok := s.sharedLead(rows)
	if !ok || len(rows) < fewRows {
		sortCounted(s.meter, rows, s.compare)
		return
	}

	type headed struct {
		head uint64
		row  *Row
	}
	list, flip := make([]headed, len(rows)), uint64(0)
	// Inverting all bits of the prefixes reverses their order.
	if len(s.keys) > 0 && s.keys[0].descending {
		flip = math.MaxUint64
	}
	for i := 0; i < len(rows) && s.spend(4); i++ {
		list[i] = headed{headOf(s.lead(rows[i]), shared) ^ flip, rows[i]}
	}

	sortCounted(s.meter, list, func(a, b headed) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return s.compare(a.row, b.row)
	})

	for i := 0; i < len(rows) && s.err == nil; i++ {
		rows[i] = list[i].row
	}
}

// lead returns the row's primary sort value: the first SORTBY property or, without SORTBY, the rank or the document
// key.
func (s *sorter) lead(row *Row) expression.Value {
	switch {
	case len(s.keys) > 0:
		return row.Values[s.keys[0].slot]
	case row.Rank == 0:
		return expression.StringOf(row.Key)
	}
	return expression.NumberOf(row.Rank)
}

// sharedLead reports whether the primary sort values of rows are all numbers or all strings. length is the size of the
// strings' common prefix, up to 256 bytes.
func (s *sorter) sharedLead(rows []*Row) (length int, ok bool) {
	if len(rows) == 0 {
		return 0, false
	}

	first := s.lead(rows[0])
	prefix := first.Text[:min(len(first.Text), 256)]
	for _, row := range rows {
		v := s.lead(row)
		// A number that differs from itself is NaN.
		if v.Kind != first.Kind || v.Number != v.Number || !s.spend(4) {
			return 0, false
		}
		for !bytes.HasPrefix(v.Text, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return len(prefix), first.Kind == expression.Number || first.Kind == expression.String
}

// headOf returns an order-preserving 64-bit prefix of v: if headOf(a) < headOf(b), then a < b. shared is the length of
// the prefix that all strings have in common, which is skipped.
func headOf(v expression.Value, shared int) uint64 {
	if v.Kind == expression.String {
		var head [8]byte
		copy(head[:], v.Text[shared:])
		return binary.BigEndian.Uint64(head[:])
	}
	if v.Number < 0 {
		return 1<<63 - math.Float64bits(-v.Number)
	}
	return 1<<63 + math.Float64bits(math.Abs(v.Number))
}

func (m *meter) compareValues(a, b *expression.Value) int {
	m.spend(min(a.Size(), b.Size()) / (4 * unitBytes))
	return expression.Compare(a, b)
}

func (s *sorter) add(row *Row) {
	size, length := s.offset+s.count, row.size()
	if size == 0 || !s.hold(s.bound.offer(length, 2*size)) {
		return
	}
	if s.isPastCutoff(row) {
		return
	}

	s.spend(unitsPerStep + length/unitBytes)
	s.kept = append(s.kept, row.clone())
	s.isSorted = false
	if len(s.kept) >= 2*size {
		s.trim()
	}
}

// isPastCutoff reports whether row sorts after s.last, and therefore cannot be among the selected rows.
func (s *sorter) isPastCutoff(row *Row) bool {
	return s.last != nil && s.compare(row, s.last) > 0
}

func (s *sorter) trim() {
	if !s.isSorted {
		s.sort(s.kept)
	}
	s.isSorted = true
	if size := s.offset + s.count; len(s.kept) >= size && size > 0 {
		clear(s.kept[size:])
		s.kept, s.last = s.kept[:size], s.kept[size-1]
	}
}

func (s *sorter) rows() []*Row {
	s.trim()
	return s.kept[min(s.offset, len(s.kept)):]
}

func (s *sorter) append(dst []byte) []byte {
	dst = appendInt(s.bound.append(dst), len(s.kept))
	// Allocate the buffer once, because repeated growth would leave several times its size as garbage. The size of a
	// row in memory is an upper bound for its encoding.
	size := 0
	for _, row := range s.kept {
		size += row.size()
	}
	dst = slices.Grow(dst, size)
	for i := 0; i < len(s.kept) && s.spend(s.kept[i].size()/unitBytes); i++ {
		dst = AppendRow(dst, s.kept[i])
	}
	return dst
}

func (s *sorter) read(in *reader) {
	s.bound.read(in)
	for n := in.Count(1 + s.width); n > 0 && !in.Failed && s.spend(unitsPerStep+s.width); n-- {
		row := readRow(in, s.width)
		s.kept = append(s.kept, &row)
	}
}
