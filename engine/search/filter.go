package search

import (
	"bytes"
	"cmp"
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/exactmath"
)

// expression is a node of the FILTER of a definition. Its values are of the kinds String, Number and Null. A node
// that has no value, such as the sum of two words, gives Unreadable, and the document is then not indexed.
type expression struct {
	op       string // an operator, the name of a function, "@" for a property, "" for a constant
	operands []*expression
	constant Value
	name     string // of a property
	path     int    // of a property, in Definition.Paths; -1: the key
}

// filterFunctions has the number of arguments of each function.
var filterFunctions = map[string]int{"exists": 1, "startswith": 2, "contains": 2, "strlen": 1, "substr": 3, "lower": 1,
	"upper": 1, "to_number": 1, "to_str": 1, "abs": 1, "ceil": 1, "floor": 1, "sqrt": 1, "log": 1, "exp": 1}

var noValue = Value{Kind: Unreadable}

// bind gives each property its path: that of the attribute with its name, or else the name itself.
func (e *expression) bind(d *Definition, position func(path string) int) {
	for _, operand := range e.operands {
		operand.bind(d, position)
	}
	switch f := d.Field(e.name); {
	case e.op != "@":
	case e.name == "__key":
		e.path = -1
	case f != nil:
		e.path = position(f.Path)
	default:
		e.path = position(e.name)
	}
}

// admit reads a document if the FILTER lets it into the index. The error says why it does not fit.
func (r *reading) admit(d *Definition, key []byte, doc Document) (passes bool, err error) {
	if d.filter != nil {
		r.restart()
		passes := isTrue((&evaluation{key: key, doc: doc, r: r}).value(d.filter))
		if r.taken > maxReading {
			return true, errTooMuchToRead
		} else if !passes {
			return false, nil
		}
	}
	return true, r.read(d, doc)
}

// evaluation is one run of a filter.
type evaluation struct {
	key        []byte
	doc        Document
	r          *reading
	properties []property // each is read once, however often it is named
}

type property struct {
	path  int
	value Value
}

func isTrue(v Value) bool {
	return v.Kind == Number && v.Number != 0 || v.Kind == String && len(v.Text) > 0
}

func number(n float64) Value { return Value{Kind: Number, Number: n} }
func truth(b bool) Value     { return number(float64(bit(b))) }

func asNumber(v Value) (float64, bool) {
	if v.Kind == String {
		return parseNumber(v.Text)
	}
	return v.Number, v.Kind == Number
}

func (ev *evaluation) value(e *expression) Value {
	switch e.op {
	case "":
		return e.constant
	case "@":
		return ev.property(e.path)
	}
	var args [3]Value
	for i, operand := range e.operands {
		if args[i] = ev.value(operand); args[i].Kind == Unreadable || !ev.r.take(args[i].Text) {
			return noValue
		}
		if e.op == "&&" && !isTrue(args[i]) || e.op == "||" && isTrue(args[i]) {
			return truth(e.op == "||")
		}
	}
	switch e.op {
	case "&&", "||":
		return truth(e.op == "&&")
	case "!":
		return truth(!isTrue(args[0]))
	case "exists":
		return truth(args[0].Kind != Null)
	case "==", "!=", "<", "<=", ">", ">=":
		return compareValues(e.op, args[0], args[1])
	case "startswith", "contains", "strlen", "substr", "lower", "upper", "to_str":
		return callWithText(e.op, args)
	}
	a, ok := asNumber(args[0])
	if b, isNumber := asNumber(args[1]); ok && (isNumber || len(e.operands) == 1) {
		return number(calculate(e.op, a, b))
	}
	return noValue
}

// property returns the first value at a path. Arrays and objects exist, and are equal to nothing.
func (ev *evaluation) property(path int) Value {
	if path < 0 {
		return Value{Kind: String, Text: ev.key}
	}
	for _, p := range ev.properties {
		if p.path == path {
			return p.value
		}
	}
	v, ok := ev.r.first(ev.doc, path)
	switch {
	case !ok:
		v.Kind = Null
	case v.Kind == Bool:
		v.Kind = Number
	case !ev.r.take(v.Text):
		return noValue
	case v.Kind == String:
		v.Text = ev.r.keep(v.Text, true)
	}
	ev.properties = append(ev.properties, property{path, v})
	return v
}

// compareValues compares two strings by their bytes, and a number with what reads as one. With a value that is
// missing, every comparison is false.
func compareValues(op string, a, b Value) Value {
	if a.Kind == Null || b.Kind == Null {
		return truth(false)
	}
	order := 0
	if a.Kind == String && b.Kind == String {
		order = bytes.Compare(a.Text, b.Text)
	} else {
		x, ok1 := asNumber(a)
		y, ok2 := asNumber(b)
		if order = cmp.Compare(x, y); !ok1 || !ok2 {
			if op != "==" && op != "!=" {
				return noValue
			}
			order = 1
		}
	}
	switch op {
	case "==":
		return truth(order == 0)
	case "!=":
		return truth(order != 0)
	case "<":
		return truth(order < 0)
	case "<=":
		return truth(order <= 0)
	case ">":
		return truth(order > 0)
	}
	return truth(order >= 0)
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
		return math.Mod(a, b)
	case "^":
		return exactmath.Pow(a, b)
	case "abs":
		return math.Abs(a)
	case "ceil":
		return math.Ceil(a)
	case "floor":
		return math.Floor(a)
	case "sqrt":
		return math.Sqrt(a)
	case "log":
		return exactmath.Log(a)
	case "exp":
		return exactmath.Exp(a)
	}
	return a // to_number
}

func callWithText(function string, args [3]Value) Value {
	text, other := args[0].Text, args[1].Text
	switch {
	case function == "to_str" && args[0].Kind == Number:
		text = strconv.AppendFloat(nil, args[0].Number, 'g', 12, 64)
	case args[0].Kind == Number && (function == "lower" || function == "upper"):
		return Value{Kind: Null}
	case args[0].Kind != String || args[1].Kind != String && (function == "startswith" || function == "contains"):
		return noValue
	}
	switch function {
	case "startswith":
		return truth(bytes.HasPrefix(text, other))
	case "contains":
		if len(other) == 0 {
			return number(float64(len(text) + 1))
		}
		return number(float64(bytes.Count(text, other)))
	case "strlen":
		return number(float64(len(text)))
	case "substr":
		if args[1].Kind != Number || args[2].Kind != Number {
			return noValue
		}
		text = text[offsetIn(text, args[1].Number):]
		text = text[:offsetIn(text, args[2].Number)]
	case "lower", "upper":
		text = bytes.Clone(text)
		for i, b := range text {
			if small := b | 0x20; 'a' <= small && small <= 'z' {
				text[i] = small - 0x20*byte(bit(function == "upper"))
			}
		}
	}
	return Value{Kind: String, Text: text}
}

// offsetIn returns a position within text. A negative number counts from its end.
func offsetIn(text []byte, n float64) int64 {
	offset := exactmath.Int64(n)
	if offset < 0 {
		offset += int64(len(text))
	}
	return min(max(offset, 0), int64(len(text)))
}
