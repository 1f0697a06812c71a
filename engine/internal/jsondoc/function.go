package jsondoc

import (
	"math"
	"slices"
	"unicode/utf8"
)

// This file implements the functions, arithmetic and set operators of paths. An undefined result, such as that of a
// division by zero or an unknown function, yields no value and is not an error.

// call applies a function, or an arithmetic operator.
type call struct {
	function
	args []expr
}

// function is a built-in function or operator of path expressions. The slice that apply returns must not alias its
// arguments.
type function struct {
	arity     int // the number of arguments; 0 allows any number
	apply     func(f *Finder, args []operand) []Value
	givesList bool // the result is a list even if it has only one value
}

// operand is the values of an argument.
type operand struct {
	values []Value
	isList bool
}

// push evaluates the call, and pushes the results onto f.values. An unknown function or a wrong number of arguments
// gives no result. An arity of 0 allows any positive number of arguments.
func (e *call) push(f *Finder, current Value) {
	fitsArity := len(e.args) > 0 && (e.arity == 0 || e.arity == len(e.args))
	if e.apply == nil || !fitsArity || !f.spend(8*len(e.args)) {
		return
	}

	start := len(f.values)
	args := make([]operand, len(e.args))
	for i, arg := range e.args {
		inner, isCall := arg.(*call)
		values := f.operands(arg, current)
		args[i] = operand{values, len(values) > 1 || isCall && inner.givesList}
	}

	results := e.apply(f, args)
	f.pop(start)
	if f.hasRoom(len(results)) {
		f.values = append(f.values, results...)
	}
}

// hasRoom charges the budget for the given number of new values and checks MatchesMax. It reports whether the search
// may continue.
func (f *Finder) hasRoom(values int) bool {
	if len(f.values)+values > MatchesMax {
		f.err = ErrMatches
	}
	return f.spend(values)
}

// mayMake charges the budget for the given bytes of computed values and checks SizeMax. It reports whether the search
// may continue.
func (f *Finder) mayMake(bytes int) bool {
	f.made += bytes
	if f.made > SizeMax {
		f.err = ErrTooLarge
	}
	return f.spend(bytes / 16)
}

// one returns the operand's single value, or JSON null if the operand is empty or a list.
func (o operand) one() Value {
	if o.isList || len(o.values) == 0 {
		return NullValue
	}
	return o.values[0]
}

// items returns a copy of a list, or the elements of an array.
func (f *Finder) items(o operand) []Value {
	if v := o.one(); v.Kind() == Array && f.spend(v.StepsToEnter()) && f.hasRoom(v.Len()) {
		return slices.Collect(v.Elements())
	} else if !o.isList {
		return nil
	}
	return slices.Clone(o.values)
}

func intResult(n int64) []Value { return []Value{{b: appendInt(nil, n)}} }

func floatResult(x float64) []Value {
	if math.IsInf(x, 0) || math.IsNaN(x) {
		return nil
	}
	return []Value{{b: appendFloat(nil, x, 64)}}
}

// float returns v as a float64, or NaN if v is not a number or the budget is exhausted.
func (f *Finder) float(v Value) float64 {
	if !v.IsNumber() || !f.spend(Add.Steps(v, v)) {
		return math.NaN()
	}
	return v.Float()
}

// arithmetic builds a binary operator. The result is an Integer if both operands are Integers and onInts succeeds.
// Otherwise onFloats computes the result.
func arithmetic(onInts func(x, y int64) (int64, bool), onFloats func(x, y float64) float64) function {
	return function{arity: 2, apply: func(f *Finder, args []operand) []Value {
		a, b := args[0].one(), args[1].one()
		if a.Kind() == Integer && b.Kind() == Integer && onInts != nil {
			if n, ok := onInts(a.Int(), b.Int()); ok {
				return intResult(n)
			}
		}
		f.spend(32)
		return floatResult(onFloats(f.float(a), f.float(b)))
	}}
}

func subtractInts(x, y int64) (int64, bool) { return x - y, (x-y < x) == (y > 0) }

func remainder(x, y int64) (int64, bool) {
	if y == 0 {
		return 0, false
	}
	return x % y, true
}

var operators = map[byte]function{
	'+': arithmetic(Add.onInts, Add.onFloats),
	'-': arithmetic(subtractInts, func(x, y float64) float64 { return x - y }),
	'*': arithmetic(Multiply.onInts, Multiply.onFloats),
	'/': arithmetic(nil, func(x, y float64) float64 { return x / y }),
	'%': arithmetic(remainder, math.Mod),
}

var functions = map[string]function{
	"length":  {arity: 1, apply: lengthOf},
	"count":   {arity: 1, apply: countOf},
	"value":   {arity: 1, apply: valueOf},
	"abs":     {arity: 1, apply: absolute},
	"ceiling": rounding(math.Ceil),
	"floor":   rounding(math.Floor),
	"sum":     aggregate(sum),
	"min":     aggregate(slices.Min[[]float64]),
	"max":     aggregate(slices.Max[[]float64]),
	"avg":     aggregate(mean),
	"stddev":  aggregate(deviation),
	"first":   {arity: 1, apply: func(f *Finder, args []operand) []Value { return f.item(args[0], 0) }},
	"last":    {arity: 1, apply: func(f *Finder, args []operand) []Value { return f.item(args[0], -1) }},
	"index":   {arity: 2, apply: itemAt},
	"concat":  {apply: concat},
	"keys":    {arity: 1, apply: keysOf, givesList: true},
	"append":  {arity: 2, apply: appended, givesList: true},
	"match":   matching("^(?:", ")$"),
	"search":  matching("", ""),
}

// length returns the number of characters in a string or of children in a container, and -1 for other values.
func (f *Finder) length(v Value) int {
	switch {
	case v.Kind() == String && f.spend(v.StepsToRead()):
		return utf8.RuneCount(v.Str())
	case v.IsContainer() && f.spend(v.StepsToEnter()):
		return v.Len()
	}
	return -1
}

func lengthOf(f *Finder, args []operand) []Value {
	if args[0].isList {
		return intResult(int64(len(args[0].values)))
	} else if n := f.length(args[0].one()); n >= 0 {
		return intResult(int64(n))
	}
	return nil
}

func countOf(_ *Finder, args []operand) []Value { return intResult(int64(len(args[0].values))) }

func valueOf(_ *Finder, args []operand) []Value {
	if len(args[0].values) != 1 {
		return nil
	}
	return []Value{args[0].values[0]}
}

func absolute(f *Finder, args []operand) []Value {
	v := args[0].one()
	if v.Kind() == Integer && v.Int() != math.MinInt64 {
		return intResult(max(v.Int(), -v.Int()))
	}
	return floatResult(math.Abs(f.float(v)))
}

func rounding(round func(float64) float64) function {
	return function{arity: 1, apply: func(f *Finder, args []operand) []Value {
		if v := args[0].one(); v.Kind() == Integer {
			return []Value{v}
		} else if x := round(f.float(v)); x >= -1<<63 && x < 1<<63 {
			return intResult(int64(x))
		}
		return nil
	}}
}

func aggregate(of func([]float64) float64) function {
	return function{arity: 1, apply: func(f *Finder, args []operand) []Value {
		var numbers []float64
		for _, v := range f.items(args[0]) {
			numbers = append(numbers, f.float(v))
		}
		if len(numbers) == 0 {
			return nil
		}
		return floatResult(of(numbers))
	}}
}

func sum(numbers []float64) (total float64) {
	for _, x := range numbers {
		total += x
	}
	return total
}

func mean(numbers []float64) float64 { return sum(numbers) / float64(len(numbers)) }

func deviation(numbers []float64) float64 {
	middle := mean(numbers)
	for i, x := range numbers {
		numbers[i] = float64((x - middle) * (x - middle))
	}
	return math.Sqrt(mean(numbers))
}

func (f *Finder) item(o operand, i int64) []Value {
	items := f.items(o)
	if i < 0 {
		i += int64(len(items))
	}
	if i < 0 || i >= int64(len(items)) {
		return nil
	}
	return items[i : i+1]
}

func itemAt(f *Finder, args []operand) []Value {
	if i := f.float(args[1].one()); math.Abs(i) < math.MaxInt32 {
		return f.item(args[0], int64(i))
	}
	return nil
}

func stringValue(s []byte) Value { return Value{b: appendString(nil, s, ordinaryPrefix(s) < len(s))} }

func concat(f *Finder, args []operand) []Value {
	var s []byte
	for _, arg := range args {
		v := arg.one()
		if v.Kind() != String || !f.mayMake(v.Size()) {
			return nil
		}
		s = append(s, v.Str()...)
	}
	return []Value{stringValue(s)}
}

func keysOf(f *Finder, args []operand) (names []Value) {
	for _, v := range args[0].values {
		if v.Kind() != Object || !f.spend(v.StepsToEnter()) || !f.spend(8*v.Len()) {
			continue
		}
		for name := range v.Members() {
			if f.mayMake(len(name) + 64) {
				names = append(names, stringValue(name))
			}
		}
	}
	return names
}

// appended implements append(): it returns the items of the first argument followed by the second argument. If the
// second argument is a list, it is appended as one array.
func appended(f *Finder, args []operand) []Value {
	list, last := f.items(args[0]), args[1].values
	if !args[0].isList && args[0].one().Kind() != Array {
		list = slices.Clone(args[0].values)
	}
	if len(last) == 0 {
		return nil
	} else if !args[1].isList {
		return append(list, last[0])
	}
	b := builder{limit: runMax()}
	for _, v := range last {
		if !f.mayMake(v.Size()) {
			return nil
		}
		b.add(entry{value: v})
	}
	return append(list, b.tree(Array, 0).packedIfSmall())
}

func matching(before, after string) function {
	return function{arity: 2, apply: func(f *Finder, args []operand) []Value {
		s, expression := args[0].one(), args[1].one()
		areStrings := s.Kind() == String && expression.Kind() == String
		if !areStrings || !f.spend(expression.StepsToRead()) {
			return nil
		}

		if !f.matches(s.Str(), slices.Concat([]byte(before), expression.Str(), []byte(after))) {
			return nil
		}
		return []Value{trueValue}
	}}
}

// isIn reports whether v equals a member of set. If set is a single array, the array's elements are the members.
func (f *Finder) isIn(v Value, set []Value) bool {
	isEqual := func(item Value) bool { return f.equal(v, item) }
	return f.spend(len(set)) && slices.ContainsFunc(f.items(operand{set, len(set) > 1}), isEqual)
}

func anyIn(f *Finder, left, right []Value) bool {
	return slices.ContainsFunc(left, func(v Value) bool { return f.spend(1) && f.isIn(v, right) })
}

// elementsIn returns a relation that tests whether the elements of an array on the left occur in the right operand. If
// all is true, every element must occur; otherwise one is enough.
func elementsIn(all bool) func(*Finder, []Value, []Value) bool {
	return func(f *Finder, left, right []Value) bool {
		return slices.ContainsFunc(left, func(v Value) bool {
			decides := func(element Value) bool { return !f.spend(1) || f.isIn(element, right) != all }
			return v.Kind() == Array && slices.ContainsFunc(f.items(operand{values: []Value{v}}), decides) != all
		})
	}
}

func (f *Finder) hasSize(v, size Value) bool {
	n := f.length(v)
	return n >= 0 && float64(n) == math.Trunc(f.float(size))
}

func (f *Finder) isEmpty(v, wanted Value) bool {
	n := f.length(v)
	return n >= 0 && wanted.Kind() == Bool && (n == 0) == wanted.Bool()
}
