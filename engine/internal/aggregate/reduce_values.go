package aggregate

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/zeebo/xxh3"
)

// encode returns a canonical encoding of v, for hashing and equality tests. The bytes are valid until the next call.
func (m *meter) encode(v expression.Value) []byte {
	v = v.Canonical()
	m.spend(v.Size() / unitBytes)
	m.encoded = v.Append(m.encoded[:0])
	return m.encoded
}

// valueSet is the per-group state of the reducer TOLIST or COUNT_DISTINCT: the set of distinct values.
type valueSet struct {
	members []string            // members holds the encoded values.
	has     map[string]struct{} // has indexes members, and is nil up to fewMembers values.
}

const (
	fewMembers     = 8
	memberOverhead = 64
)

func (s *valueSet) add(m *meter, r *reducer, row *Row) {
	values := row.Values[r.slot : r.slot+1]
	if r.name == "TOLIST" {
		values = r.itemsOf(row)
	}
	for i := 0; i < len(values) && m.spend(2); i++ {
		if kind := values[i].Kind; kind == expression.Missing || kind == expression.Null && r.name != "TOLIST" {
			continue
		}
		if member := m.encode(values[i]); !s.contains(member) && m.hold(memberOverhead+len(member)) {
			s.insert(string(member))
		}
	}
}

func (s *valueSet) contains(member []byte) (found bool) {
	if s.has == nil {
		return slices.ContainsFunc(s.members, func(other string) bool { return other == string(member) })
	}
	_, found = s.has[string(member)]
	return found
}

func (s *valueSet) insert(member string) {
	s.members = append(s.members, member)
	if s.has != nil {
		s.has[member] = struct{}{}
	} else if len(s.members) > fewMembers {
		s.has = map[string]struct{}{}
		for _, each := range s.members {
			s.has[each] = struct{}{}
		}
	}
}

func (s *valueSet) result(m *meter, r *reducer) expression.Value {
	if r.name != "TOLIST" {
		return expression.NumberOf(float64(len(s.members)))
	}
	items := make([]expression.Value, 0, len(s.members))
	for i := 0; i < len(s.members) && m.spend(4+len(s.members[i])/unitBytes); i++ {
		items = append(items, expression.Read(&reader{Rest: []byte(s.members[i])}))
	}
	sortCounted(m, items, m.compareCopies)
	return expression.ListOf(items)
}

func (s *valueSet) append(dst []byte) []byte {
	dst = appendInt(dst, len(s.members))
	for _, member := range s.members {
		dst = append(appendInt(dst, len(member)), member...)
	}
	return dst
}

func (s *valueSet) read(m *meter, in *reader) {
	for n := in.Count(2); n > 0 && !in.Failed && m.spend(8); n-- {
		s.insert(string(in.Bytes()))
	}
}

// leastHashes is the per-group state of the reducer COUNT_DISTINCTISH, a k-minimum-values sketch. It keeps the
// hashesMax smallest hashes and estimates the distinct count from their density. The standard error is
// 1/sqrt(hashesMax), about 3%, and counts below hashesMax are exact.
type leastHashes struct{ hashes []uint64 }

const hashesMax = 1024

// add keeps the hash of the row's value if it is among the hashesMax smallest. Missing and null values are ignored.
func (l *leastHashes) add(m *meter, r *reducer, row *Row) {
	v := row.Values[r.slot]
	if v.Kind <= expression.Null {
		return
	}
	hash := xxh3.Hash(m.encode(v))
	if len(l.hashes) == hashesMax && hash >= l.hashes[hashesMax-1] {
		return
	}
	if at, found := slices.BinarySearch(l.hashes, hash); !found {
		m.spend(8)
		if len(l.hashes) < hashesMax {
			m.hold(16)
		}
		l.hashes = slices.Insert(l.hashes[:min(len(l.hashes), hashesMax-1)], at, hash)
	}
}

func (l *leastHashes) result(*meter, *reducer) expression.Value {
	if len(l.hashes) < hashesMax {
		return expression.NumberOf(float64(len(l.hashes)))
	}
	return expression.NumberOf(math.Round((hashesMax - 1) * 0x1p53 / float64(l.hashes[hashesMax-1]>>11+1)))
}

func (l *leastHashes) append(dst []byte) []byte {
	dst = appendInt(dst, len(l.hashes))
	for _, hash := range l.hashes {
		dst = binary.LittleEndian.AppendUint64(dst, hash)
	}
	return dst
}

func (l *leastHashes) read(m *meter, in *reader) {
	for n := min(in.Count(8), hashesMax); n > 0 && m.spend(1); n-- {
		l.hashes = append(l.hashes, in.Uint64())
	}
}

// firstValue is the per-group state of the reducer FIRST_VALUE. Rows that lack the BY property sort last.
type firstValue struct {
	first *Row // first is the best row so far. Its two values are the result and the BY property.
	bound bound
}

// add keeps the row if it precedes the best row so far.
func (f *firstValue) add(m *meter, r *reducer, row *Row) {
	null := expression.Value{Kind: expression.Null}
	values := [2]expression.Value{null, null}
	for i, slot := range [...]int{r.slot, r.by} {
		if slot >= 0 && row.Values[slot].Kind != expression.Missing {
			values[i] = row.Values[slot]
		}
	}

	offered := Row{Key: row.Key, Rank: row.Rank, Values: values[:]}
	size := offered.size()
	if !m.hold(f.bound.offer(size, 1)) {
		return
	}

	if f.first != nil {
		by, best := &values[1], &f.first.Values[1]
		order := m.compareValues(by, best)
		// Null compares as the smallest value, but a row without the BY property must come last in both directions.
		if by.Kind == expression.Null || best.Kind == expression.Null || r.descending {
			order = -order
		}
		if order > 0 || order == 0 && compareRanks(row, f.first) >= 0 {
			return
		}
	}

	m.spend(size / unitBytes)
	f.first = &Row{Key: row.Key, Rank: row.Rank, Values: []expression.Value{values[0].Clone(), values[1].Clone()}}
}

func (f *firstValue) result(*meter, *reducer) expression.Value { return f.first.Values[0] }
func (f *firstValue) append(dst []byte) []byte                 { return AppendRow(f.bound.append(dst), f.first) }

func (f *firstValue) read(_ *meter, in *reader) {
	f.bound.read(in)
	first := readRow(in, 2)
	f.first = &first
}

// sample is the per-group state of the reducer RANDOM_SAMPLE. It keeps the values of the rows with the smallest
// hashes, so every node picks the same sample.
type sample struct {
	picks []pick // picks is sorted by hash.
	bound bound
}

type pick struct {
	hash  uint64
	value expression.Value
}

// add keeps the row's value if the row's hash is among the r.sampleSize smallest.
func (s *sample) add(m *meter, r *reducer, row *Row) {
	p := pick{value: row.Values[r.slot]}
	if p.value.Kind == expression.Missing || !m.hold(s.bound.offer(8+p.value.Size(), r.sampleSize)) {
		return
	}
	p.hash = xxh3.HashSeed(row.Key, math.Float64bits(row.Rank))
	m.spend(8 + len(row.Key)/unitBytes)
	at, _ := slices.BinarySearchFunc(s.picks, p, func(a, b pick) int {
		if a.hash != b.hash {
			return cmp.Compare(a.hash, b.hash)
		}
		return m.compareCopies(a.value, b.value)
	})
	if at < r.sampleSize && m.spend(p.value.Size()/unitBytes+len(s.picks)/4) {
		p.value = p.value.Clone()
		s.picks = slices.Insert(s.picks[:min(len(s.picks), r.sampleSize-1)], at, p)
	}
}

func (s *sample) result(m *meter, _ *reducer) expression.Value {
	items := make([]expression.Value, len(s.picks))
	for i, p := range s.picks {
		items[i] = p.value
	}
	m.spend(len(items))
	return expression.ListOf(items)
}

func (s *sample) append(dst []byte) []byte {
	dst = appendInt(s.bound.append(dst), len(s.picks))
	for _, p := range s.picks {
		dst = p.value.Append(binary.LittleEndian.AppendUint64(dst, p.hash))
	}
	return dst
}

func (s *sample) read(m *meter, in *reader) {
	s.bound.read(in)
	for n := in.Count(9); n > 0 && !in.Failed && m.spend(4); n-- {
		s.picks = append(s.picks, pick{in.Uint64(), expression.Read(in)})
	}
}
