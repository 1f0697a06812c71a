package aggregate

import "github.com/laurocaetano/foxtail/engine/internal/expression"

// sorting is a SORTBY with its LIMIT. Without keys, it keeps the order of the rows.
type sorting struct {
	keys          []sortKey
	offset, count int
	setsTotal     bool // the other rows do not count as found
}

type sortKey struct {
	slot       int
	descending bool
}

// sorter keeps the first offset+count rows. It gathers twice as many, and then drops the worse half.
type sorter struct {
	*sorting
	*meter
	width    int
	kept     []*Row
	last     *Row // no later row is needed; nil: not known yet
	isSorted bool
	bound    bound
}

// compare puts missing values last in both directions.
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

func (m *meter) compareValues(a, b *expression.Value) int {
	m.spend(min(a.Size(), b.Size()) / (4 * unitBytes))
	return expression.Compare(a, b)
}

func (s *sorter) add(row *Row) {
	size, bytes := s.offset+s.count, row.size()
	if size == 0 || !s.hold(s.bound.offer(bytes, 2*size)) || s.last != nil && s.compare(row, s.last) > 0 {
		return
	}
	s.spend(unitsPerStep + bytes/unitBytes)
	if s.kept, s.isSorted = append(s.kept, row.clone()), false; len(s.kept) >= 2*size {
		s.trim()
	}
}

func (s *sorter) trim() {
	if !s.isSorted {
		sortCounted(s.meter, s.kept, s.compare)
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
