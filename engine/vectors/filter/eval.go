package filter

import (
	"math"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
)

// These constants are the estimated costs of evaluation steps, and the interval between work reports, in nanoseconds.
const (
	nodeCost     = 16
	numberCost   = 40 // reading a string as a number
	powerCost    = 200
	jsonByteCost = 3
	reportEvery  = 20_000
)

// meter adds up work and reports it from time to time.
type meter struct {
	report     func(ns int) bool // may be nil
	unreported int
	ended      bool
}

// spend counts work before it is done, and returns whether to do it.
func (m *meter) spend(ns int) bool {
	m.unreported += ns
	if m.unreported >= reportEvery {
		m.flush()
	}
	return !m.ended
}

func (m *meter) flush() {
	if m.report != nil && !m.ended {
		m.ended = !m.report(m.unreported)
	}
	m.unreported = 0
}

// evaluator evaluates expressions for one element. Its results are invalid once the meter has aborted the work.
type evaluator struct {
	meter
	fields [][blockSlots]value // by the number of the field, and the place of the element in its block
	place  int
}

// eval returns the value of n for the slot e.place.
func (e *evaluator) eval(n *node) value {
	switch n.op {
	case opConstant:
		return n.constant
	case opField:
		return e.fields[n.field][e.place]
	case opNot:
		e.spend(nodeCost)
		return boolValue(!e.eval(n.left).isTrue())
	}

	a, b := e.eval(n.left), e.eval(n.right)
	if !e.spend(nodeCost + a.cost() + b.cost()) {
		return value{}
	}

	switch n.op {
	case opAnd:
		return boolValue(a.isTrue() && b.isTrue())
	case opOr:
		return boolValue(a.isTrue() || b.isTrue())
	case opEqual, opUnequal:
		return boolValue(a.equals(b) == (n.op == opEqual))
	case opIn:
		// Only a list literal of the expression has a parsed list.
		if n.right.list != nil {
			return boolValue(n.right.list.has(a))
		}
		return boolValue(e.contains(b, a))
	case opGreater, opAtLeast, opLess, opAtMost:
		return boolValue(rangeOf(n.op, b.number()).has(a.number()))
	}
	return numberValue(e.calculate(n.op, a.number(), b.number()))
}

// cost estimates the nanoseconds needed to compare v or to search in it.
func (v value) cost() int {
	if v.kind != kindString {
		return 0
	}
	return numberCost + len(v.text)
}

func (e *evaluator) contains(whole, part value) (found bool) {
	if whole.kind == kindList {
		eachMember(whole.text, func(member value) bool {
			found = member.equals(part)
			return e.spend(2*numberCost+jsonByteCost*len(member.text)) && !found
		})
		e.spend(len(whole.text))
		return found
	}
	return whole.kind == kindString && part.kind == kindString && strings.Contains(whole.text, part.text)
}

func (e *evaluator) calculate(o op, x, y float64) float64 {
	switch o {
	case opPlus:
		return x + y
	case opMinus:
		return x - y
	case opTimes:
		return x * y
	case opDivide:
		return x / y
	case opPower:
		if y != 2 {
			e.spend(powerCost)
		}
		return exactmath.Pow(x, y)
	}

	// The remaining operator is opModulo. As with math.Mod, the result has the sign of x.
	if isWhole(x) && isWhole(y) && y != 0 {
		return math.Copysign(float64(int64(x)%int64(y)), x)
	}
	_, high := math.Frexp(x)
	_, low := math.Frexp(y)
	e.spend(nodeCost * max(1, high-low)) // math.Mod takes a step for each bit of the quotient
	return math.Mod(x, y)
}

func isWhole(x float64) bool { return math.Abs(x) <= 1<<53 && x == math.Trunc(x) }

// numberRange is the closed interval [low, high].
type numberRange struct{ low, high float64 }

func (r numberRange) has(x float64) bool { return x >= r.low && x <= r.high }

// rangeOf returns the interval of all numbers y for which the comparison "y relation x" is true.
func rangeOf(relation op, x float64) numberRange {
	inf := math.Inf(1)
	switch {
	case relation == opGreater && x < inf:
		return numberRange{math.Nextafter(x, inf), inf}
	case relation == opLess && x > -inf:
		return numberRange{-inf, math.Nextafter(x, -inf)}
	case relation == opAtLeast && x <= inf:
		return numberRange{x, inf}
	case relation == opAtMost && x >= -inf:
		return numberRange{-inf, x}
	case relation == opEqual && !math.IsNaN(x):
		return numberRange{x, x}
	}
	return numberRange{inf, -inf}
}

// shortListMax is the length up to which the members of a list are tried one by one.
const shortListMax = 8

// list is a list in an expression. A short one has only members, a long one only maps.
type list struct {
	members []value
	strings map[string]bool
	numbers map[float64]bool // true: it is written as a number, not only as a string
}

func newList(members []value) *list {
	if len(members) <= shortListMax {
		return &list{members: members}
	}
	l := &list{strings: map[string]bool{}, numbers: map[float64]bool{}}
	for _, v := range members {
		if v.kind == kindString {
			l.strings[v.text] = true
		}
		x := v.number()
		l.numbers[x] = l.numbers[x] || v.kind == kindNumber
	}
	return l
}

func (l *list) isShort() bool { return l.numbers == nil }

func (l *list) has(v value) bool {
	switch {
	case l.isShort():
		return slices.ContainsFunc(l.members, v.equals)
	case v.kind == kindString:
		return l.strings[v.text] || l.numbers[v.number()]
	}
	_, found := l.numbers[v.num]
	return found && v.kind != kindNull
}
