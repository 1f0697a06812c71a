package jsondoc

import (
	"bytes"
	"cmp"
)

// expr is a part of a filter.
type expr interface {
	// push puts its values for the current value (@) on f.values: none, one, or several.
	push(f *Finder, current Value)
}

type (
	literal struct{ value Value }
	subpath struct {
		fromRoot bool
		segments []segment
	}

	// The following types are predicates. They push one value if they are true, and no value if they are false.
	anyOf      []expr
	allOf      []expr
	negation   struct{ of expr }
	comparison struct {
		holds       func(f *Finder, left, right []Value) bool
		left, right expr
	}
)

// operands pushes the values of an expression, and returns them. The caller pops them.
func (f *Finder) operands(e expr, current Value) []Value {
	start := len(f.values)
	if f.spend(1) {
		e.push(f, current)
	}
	return f.values[start:]
}

// pop truncates the operand stack to the given length.
func (f *Finder) pop(to int) {
	clear(f.values[to:])
	f.values = f.values[:to]
}

// holds reports whether e is true for the current value, which means that e yields at least one value.
func (f *Finder) holds(e expr, current Value) bool {
	defer f.pop(len(f.values))
	return len(f.operands(e, current)) > 0
}

func (f *Finder) pushIf(holds bool) {
	if holds {
		f.values = append(f.values, trueValue)
	}
}

func (e *literal) push(f *Finder, _ Value) { f.values = append(f.values, e.value) }

func (e *subpath) push(f *Finder, current Value) {
	if e.fromRoot {
		current = f.root
	}
	was := f.isInner
	f.isInner = true
	f.walk(e.segments, current)
	f.isInner = was
}

func (e anyOf) push(f *Finder, current Value) {
	for _, test := range e {
		if f.holds(test, current) {
			f.pushIf(true)
			return
		}
	}
}

func (e allOf) push(f *Finder, current Value) {
	for _, test := range e {
		if !f.holds(test, current) {
			return
		}
	}
	f.pushIf(true)
}

func (e *negation) push(f *Finder, current Value) { f.pushIf(!f.holds(e.of, current)) }

func (e *comparison) push(f *Finder, current Value) {
	start := len(f.values)
	holds := e.holds(f, f.operands(e.left, current), f.operands(e.right, current))
	f.pop(start)
	f.pushIf(holds)
}

// relation is an operator between two operands.
type relation struct {
	token string
	holds func(f *Finder, left, right []Value) bool
}

// relations lists the comparison operators of filters. A token comes before any token that is its prefix, so the
// longest match wins.
var relations = []relation{
	{"==", forAnyPair((*Finder).equal)},
	{"!=", not(forAnyPair((*Finder).equal))},
	{">=", ordered(0, 1)},
	{"<=", ordered(-1, 0)},
	{">", ordered(1, 1)},
	{"<", ordered(-1, -1)},
	{"=~", forAnyPair((*Finder).search)},
	{"in", anyIn},
	{"nin", not(anyIn)},
	{"subsetof", elementsIn(true)},
	{"anyof", elementsIn(false)},
	{"noneof", not(elementsIn(false))},
	{"sizeof", forAnyPair((*Finder).hasSize)},
	{"size", forAnyPair((*Finder).hasSize)},
	{"empty", forAnyPair((*Finder).isEmpty)},
}

// forAnyPair returns a relation that is true if test is true for any pair of a left value and a right value.
func forAnyPair(test func(f *Finder, a, b Value) bool) func(*Finder, []Value, []Value) bool {
	return func(f *Finder, left, right []Value) bool {
		for _, a := range left {
			for _, b := range right {
				if !f.spend(1) {
					return false
				} else if test(f, a, b) {
					return true
				}
			}
		}
		return false
	}
}

func not(holds func(*Finder, []Value, []Value) bool) func(*Finder, []Value, []Value) bool {
	return func(f *Finder, left, right []Value) bool { return !holds(f, left, right) }
}

func ordered(least, most int) func(*Finder, []Value, []Value) bool {
	return forAnyPair(func(f *Finder, a, b Value) bool {
		order, ok := compare(a, b, f.budget)
		return ok && order >= least && order <= most
	})
}

// compare orders two scalar values. ok is false if they are not comparable: both must be numbers, or scalars of the
// same kind.
func compare(a, b Value, budget *Budget) (order int, ok bool) {
	switch kind := a.Kind(); {
	case kind == Integer && b.Kind() == Integer:
		return cmp.Compare(a.Int(), b.Int()), true
	case a.IsNumber() && b.IsNumber():
		if !budget.Spend(Add.Steps(a, b)) {
			return 0, false
		}
		return cmp.Compare(a.Float(), b.Float()), true
	case kind != b.Kind() || kind >= Array:
		return 0, false
	case kind == String:
		budget.Spend(min(len(a.b), len(b.b)) / bytesPerStep)
		return bytes.Compare(a.Str(), b.Str()), true
	}
	// Only null and the booleans remain, whose tag byte is their whole value.
	return cmp.Compare(a.b[0], b.b[0]), true
}

func (f *Finder) equal(a, b Value) bool { return equal(a, b, false, f.budget) }

// equal reports whether two values have the same content, with members in any order. If isStrict, no Integer is equal
// to a Number.
func equal(a, b Value, isStrict bool, budget *Budget) bool {
	if !budget.Spend(1) {
		return false
	}
	if a.Kind() != b.Kind() && (isStrict || !a.IsNumber()) {
		return false
	}

	if !a.IsContainer() {
		order, ok := compare(a, b, budget)
		return ok && order == 0
	}

	if !budget.Spend(a.StepsToEnter()+b.StepsToEnter()) || a.Len() != b.Len() || !budget.Spend(a.Len()) {
		return false
	}

	i := 0
	for name, child := range a.children {
		// An object's member is looked up by its name. An array's element has a nil name, and is looked up by i.
		other, _ := take(b, step{name, i}, budget)
		if !other.exists() || !equal(child, other, isStrict, budget) {
			return false
		}
		if name == nil {
			i++
		}
	}
	return true
}

// Index returns the first index in [from, to) at which array v has an element equal to wanted. It returns -1 if there
// is none or the budget is exhausted. 1 and 1.0 are not equal.
func (v Value) Index(wanted Value, from, to int, budget *Budget) int {
	found := -1
	v.elementsFrom(from, func(_ []byte, element Value) bool {
		if from < to && equal(element, wanted, true, budget) {
			found = from
		}
		from++
		return found < 0 && from < to && budget.Err() == nil
	})
	return found
}
