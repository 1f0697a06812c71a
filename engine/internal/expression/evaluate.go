package expression

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/bits"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
)

// Env gives an expression access to the properties of the current row or document, and limits the bytes that it
// processes.
type Env interface {
	// Property returns the value of the property to which Node.Bind has assigned slot. In the FILTER of an index,
	// Missing means that the value cannot be read.
	Property(slot int) Value
	// Take is called with the length of each operand, and with other bytes that the evaluation reads or produces. If
	// Take returns false, the evaluation ends with ErrTooLarge.
	Take(bytes int) bool
}

// ErrTooLarge is returned when an evaluation exceeds the byte limit that Env.Take enforces.
var ErrTooLarge = errors.New("The expressions read and make too many bytes for one row")

var errNotNumeric = errors.New("Could not convert value to a number")

// Evaluator evaluates expressions, one at a time.
type Evaluator struct {
	Env Env
	Use Use

	stack []Value // the arguments of the calls in progress
	err   error
}

// Evaluate returns the value of an expression, which may share bytes with the properties and is not Missing.
func (ev *Evaluator) Evaluate(e *Node) (Value, error) {
	ev.err = nil
	v := ev.value(e)
	return v, ev.err
}

func (ev *Evaluator) fail(err error) Value {
	if ev.err == nil {
		ev.err = err
	}
	return Value{}
}

func (ev *Evaluator) take(bytes int) bool {
	if ev.err == nil && !ev.Env.Take(bytes) {
		ev.err = ErrTooLarge
	}
	return ev.err == nil
}

func truth(is bool) Value {
	if is {
		return NumberOf(1)
	}
	return NumberOf(0)
}

func (ev *Evaluator) number(v *Value) (float64, bool) {
	if ev.Use == InIndex && v.Kind == String {
		return ParseNumber(v.Text)
	}
	return v.AsNumber()
}

func (ev *Evaluator) operand(e *Node) Value {
	v := ev.value(e)
	ev.take(len(v.Text))
	return v
}

func (ev *Evaluator) value(e *Node) Value {
	switch {
	case ev.err != nil:
		return Value{}
	case e.function != nil:
		return ev.call(e)
	case e.op == "":
		return e.constant
	case e.op == "@":
		v := ev.Env.Property(e.slot)
		if v.Kind == Missing {
			return ev.fail(missingError(e.name))
		}
		return v
	}

	a := ev.operand(e.operands[0])
	switch e.op {
	case "!":
		return truth(!a.IsTrue())
	case "&&", "||":
		// The right operand is evaluated only if the left operand does not decide the result.
		if a.IsTrue() == (e.op == "&&") {
			a = ev.operand(e.operands[1])
		}
		return truth(a.IsTrue())
	}

	b := ev.operand(e.operands[1])
	switch e.op {
	case "==", "!=", "<", "<=", ">", ">=":
		return ev.compare(e.op, &a, &b)
	}

	x, ok := ev.number(&a)
	if y, isNumber := ev.number(&b); ok && isNumber {
		return NumberOf(calculate(e.op, x, y))
	}
	return ev.fail(errNotNumeric)
}

// missingError is the error for a property that the row lacks. Its value is the property's name.
type missingError string

func (name missingError) Error() string {
	return "Could not find the value for a parameter name, consider using EXISTS if applicable for " +
		Shown(string(name))
}

// call evaluates a function call. Two functions do not evaluate all operands first: case evaluates only the selected
// branch, and exists in a query must not fail on a missing property.
func (ev *Evaluator) call(e *Node) Value {
	switch {
	case e.op == "case":
		if condition := ev.operand(e.operands[0]); condition.IsTrue() {
			return ev.operand(e.operands[1])
		}
		return ev.operand(e.operands[2])
	case e.op == "exists" && ev.Use == InQuery && e.operands[0].op == "@":
		return truth(ev.Env.Property(e.operands[0].slot).Kind != Missing)
	}

	from := len(ev.stack)
	for _, operand := range e.operands {
		v := ev.operand(operand)
		ev.stack = append(ev.stack, v)
	}
	var result Value
	if ev.err == nil {
		result = e.function.call(ev, e.op, ev.stack[from:])
	}
	clear(ev.stack[from:])
	ev.stack = ev.stack[:from]
	return result
}

func calculate(op string, a, b float64) float64 {
	switch op {
	case "+":
		return a + b
	case "-":
		return a - b
	case "*":
		return a * b
	case "/":
		return a / b
	case "%":
		return remainder(a, b)
	}
	return exactmath.Pow(a, b)
}

// remainder returns the same result as math.Mod, but faster. math.Mod iterates once per bit of difference between the
// exponents, which can take 500 times the work that is charged for an operator.
func remainder(a, b float64) float64 {
	if b == 0 || math.IsInf(a, 0) || !(math.Abs(a) >= math.Abs(b)) {
		return math.Mod(a, b)
	}
	fractionA, exponentA := math.Frexp(math.Abs(a))
	fractionB, exponentB := math.Frexp(math.Abs(b))
	divisor := uint64(fractionB * (1 << 53))
	rest := uint64(fractionA*(1<<53)) % divisor
	for left := exponentA - exponentB; left > 0; left -= 63 {
		shift := min(left, 63)
		rest = bits.Rem64(rest>>(64-shift), rest<<shift, divisor)
	}
	return math.Copysign(math.Ldexp(float64(rest), exponentB-53), a)
}

// compare evaluates the comparison operator op on a and b, and returns 1 or 0. Two strings are compared bytewise, and
// a string compared with a number is parsed as a number. In the FILTER of an index, every comparison with null is
// false.
func (ev *Evaluator) compare(op string, a, b *Value) Value {
	if ev.Use == InIndex && (a.Kind == Null || b.Kind == Null) {
		return truth(false)
	}
	order, ok := ev.order(a, b)
	switch {
	case op == "==" || op == "!=":
		return truth((ok && order == 0) == (op == "=="))
	case !ok:
		// The error names the operand that is not a number.
		if a.Kind == Number {
			a = b
		}
		return ev.fail(fmt.Errorf("Error converting string '%s' to number", shownText(a)))
	case op == "<":
		return truth(order < 0)
	case op == "<=":
		return truth(order <= 0)
	case op == ">":
		return truth(order > 0)
	}
	return truth(order >= 0)
}

// order returns -1, 0 or 1 as a is less than, equal to or greater than b. ok is false if the values are not
// comparable, in which case they count as unequal.
func (ev *Evaluator) order(a, b *Value) (order int, ok bool) {
	switch {
	case a.Kind == String && b.Kind == String:
		return bytes.Compare(a.Text, b.Text), true
	case ev.Use == InIndex:
		// In the FILTER of an index, all other pairs are compared as numbers.
	case a.Kind == Null || b.Kind == Null:
		return cmp.Compare(a.Kind, b.Kind), true
	case a.Kind == List && b.Kind == List: // Lists are compared by their first items.
		if x, y := a.Items(), b.Items(); len(x) > 0 && len(y) > 0 && ev.take(len(x[0].Text)) {
			return ev.order(&x[0], &y[0])
		}
		return cmp.Compare(len(a.Items()), len(b.Items())), true
	case a.Kind != Number && b.Kind != Number: // Compared with a string, a list counts as the empty string.
		return bytes.Compare(a.Text, b.Text), true
	}
	x, ok1 := ev.number(a)
	y, ok2 := ev.number(b)
	if ev.Use == InQuery && (x != x || y != y) { // Redis finds NaN neither less nor greater, and so equal
		return 0, ok1 && ok2
	}
	return cmp.Compare(x, y), ok1 && ok2
}

func shownText(v *Value) string {
	if v.Kind != String {
		return "(null)"
	}
	return Shown(string(v.Text[:min(len(v.Text), 256)]))
}
