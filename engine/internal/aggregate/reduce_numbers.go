package aggregate

import (
	"cmp"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
)

// The numeric reducers in this file skip values that are not numbers.

type counter struct{ n int }

func (c *counter) add(*meter, *reducer, *Row)               { c.n++ }
func (c *counter) result(*meter, *reducer) expression.Value { return expression.NumberOf(float64(c.n)) }
func (c *counter) append(dst []byte) []byte                 { return appendInt(dst, c.n) }
func (c *counter) read(_ *meter, in *reader)                { c.n = readInt(in) }

func (m *meter) number(v *expression.Value) (float64, bool) {
	m.spend(1 + min(len(v.Text), 5000)/4)
	return v.AsNumber()
}

// extreme is the per-group state of the reducer MIN or MAX. NaN values are skipped.
type extreme struct{ n float64 }

func (e *extreme) add(m *meter, r *reducer, row *Row) {
	switch n, ok := m.number(&row.Values[r.slot]); {
	case !ok || n != n:
	case r.name == "MIN":
		e.n = min(e.n, n)
	default:
		e.n = max(e.n, n)
	}
}

func (e *extreme) result(*meter, *reducer) expression.Value { return expression.NumberOf(e.n) }
func (e *extreme) append(dst []byte) []byte                 { return appendFloat(dst, e.n) }
func (e *extreme) read(_ *meter, in *reader)                { e.n = readFloat(in) }

// moments is the per-group state of the reducer SUM, AVG or STDDEV.
type moments struct {
	count int
	sum   exactSum
	// squares is the sum of squares. It is set only for STDDEV, which also accumulates the items of lists.
	squares *exactSum
}

func (s *moments) add(m *meter, r *reducer, row *Row) {
	values := row.Values[r.slot : r.slot+1]
	if s.squares != nil {
		values = r.itemsOf(row)
	}
	for i := range values {
		if n, ok := m.number(&values[i]); ok {
			s.count++
			s.sum.add(m, n)
			if s.squares != nil {
				s.squares.addSquare(m, n)
			}
		}
	}
}

func (s *moments) result(m *meter, r *reducer) expression.Value {
	m.spend(2*unitsPerStep + 8*len(s.sum.digits))
	switch {
	case s.squares != nil:
		return expression.NumberOf(deviation(s.count, &s.sum, s.squares))
	case s.count == 0:
		return expression.NumberOf(math.NaN())
	case r.name == "AVG":
		return expression.NumberOf(s.sum.rounded() / float64(s.count))
	}
	return expression.NumberOf(s.sum.rounded())
}

func (s *moments) append(dst []byte) []byte {
	dst = s.sum.append(appendInt(dst, s.count))
	if s.squares != nil {
		dst = s.squares.append(dst)
	}
	return dst
}

func (s *moments) read(_ *meter, in *reader) {
	s.count = readInt(in)
	s.sum.read(in)
	if s.squares != nil {
		s.squares.read(in)
	}
}

// numberList is the per-group state of the reducer QUANTILE. It keeps all numbers, because an approximate sketch would
// depend on the input order, which differs between nodes.
type numberList struct{ numbers []float64 }

func (l *numberList) add(m *meter, r *reducer, row *Row) {
	values := r.itemsOf(row)
	for i := range values {
		if n, ok := m.number(&values[i]); ok && n == n && m.hold(16) {
			l.numbers = append(l.numbers, n)
		}
	}
}

// result returns the quantile r.quantile of the collected numbers by the nearest-rank method, or NaN if there are no
// numbers.
func (l *numberList) result(m *meter, r *reducer) expression.Value {
	if len(l.numbers) == 0 {
		return expression.NumberOf(math.NaN())
	}
	sortCounted(m, l.numbers, cmp.Compare[float64])
	rank := int(math.Ceil(r.quantile * float64(len(l.numbers))))
	return expression.NumberOf(l.numbers[max(rank, 1)-1]).Canonical()
}

func (l *numberList) append(dst []byte) []byte {
	dst = appendInt(dst, len(l.numbers))
	for _, n := range l.numbers {
		dst = appendFloat(dst, n)
	}
	return dst
}

func (l *numberList) read(m *meter, in *reader) {
	for n := in.Count(8); n > 0 && m.spend(1); n-- {
		l.numbers = append(l.numbers, readFloat(in))
	}
}
