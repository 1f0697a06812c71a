package expression

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
)

type callback func(ev *Evaluator, name string, args []Value) Value

type function struct {
	least, most int // least and most are the minimum and maximum number of arguments.
	call        callback
}

// indexFunctions are the functions that the FILTER of an index knows.
var indexFunctions = strings.Fields(`exists startswith contains strlen substr lower upper to_number to_str abs ceil
	floor sqrt log exp`)

var functions = map[string]*function{
	"exists": {1, 1, func(_ *Evaluator, _ string, args []Value) Value { return truth(args[0].Kind != Null) }},
	"case":   {3, 3, nil}, // evaluates only one branch

	"abs": numeric(math.Abs), "ceil": numeric(math.Ceil), "floor": numeric(math.Floor), "sqrt": numeric(math.Sqrt),
	"log": numeric(exactmath.Log), "log2": numeric(log2), "exp": numeric(exactmath.Exp),
	"to_number": {1, 1, toNumber}, "to_str": {1, 1, toString},

	"lower": {1, 1, changeCase}, "upper": {1, 1, changeCase}, "substr": {3, 3, substring},
	"strlen": {1, 1, ofStrings(length)}, "startswith": {2, 2, ofStrings(startsWith)},
	"contains": {2, 2, ofStrings(countMatches)}, "split": {1, 3, ofStrings(split)}, "format": {1, 65535, format},

	"timefmt": {1, 2, formatTime}, "parsetime": {2, 2, ofStrings(parseTime)},
	"minute":      ofDate(func(d date) int64 { return d.unix - d.unix%60 }),
	"hour":        ofDate(func(d date) int64 { return d.unix - d.unix%3600 }),
	"day":         ofDate(func(d date) int64 { return d.unix - d.unix%secondsPerDay }),
	"month":       ofDate(func(d date) int64 { return daysOf(d.year, d.month, 1) * secondsPerDay }),
	"year":        ofDate(func(d date) int64 { return d.year }),
	"monthofyear": ofDate(func(d date) int64 { return d.month - 1 }),
	"dayofmonth":  ofDate(func(d date) int64 { return d.day }),
	"dayofweek":   ofDate(func(d date) int64 { return d.weekday }),
	"dayofyear":   ofDate(func(d date) int64 { return d.yearday }),

	"geodistance": {2, 4, geoDistance},
}

func numeric(f func(float64) float64) *function {
	return &function{1, 1, func(ev *Evaluator, _ string, args []Value) Value {
		n, ok := ev.number(&args[0])
		switch {
		case ok:
			return NumberOf(f(n))
		case ev.Use == InIndex:
			return ev.fail(errNotNumeric)
		}
		return NumberOf(math.NaN())
	}}
}

// log2 returns the binary logarithm of x. The result is exact for powers of two.
func log2(x float64) float64 {
	if fraction, exponent := math.Frexp(x); fraction == 0.5 {
		return float64(exponent - 1)
	}
	return exactmath.Log(x) / math.Ln2
}

func toNumber(ev *Evaluator, _ string, args []Value) Value {
	if n, ok := ev.number(&args[0]); ok {
		return NumberOf(n)
	}
	return ev.fail(fmt.Errorf("to_number: cannot convert string '%s'", shownText(&args[0])))
}

func toString(ev *Evaluator, name string, args []Value) Value {
	switch v := &args[0]; {
	case v.Kind == Number && ev.Use == InIndex:
		return StringOf(strconv.AppendFloat(nil, v.Number, 'g', 12, 64))
	case v.Kind == Number:
		return StringOf(AppendNumber(nil, v.Number))
	case v.Kind != String && ev.Use == InIndex:
		return ev.wrongType(name, args, 0, isString)
	}
	return StringOf(args[0].Text)
}

// These are the names of Redis' argument type checks, which appear verbatim in its error messages.
const (
	isString     = "VALIDATE_ARG__STRING(v, 0)"
	isNumberType = "VALIDATE_ARG__TYPE(v, RSValueType_Number)"
	isStringType = "VALIDATE_ARG__TYPE(v, RSValueType_String)"
)

func (ev *Evaluator) wrongType(name string, args []Value, i int, test string) Value {
	code := [...]int{Number: 1, String: 3, Null: 4, List: 6}[args[i].Kind]
	return ev.fail(fmt.Errorf("Invalid type (%d) for argument %d in function '%s'. %s was false.", code, i, name, test))
}

// ofStrings wraps f in a callback that fails with a type error unless all arguments are strings.
func ofStrings(f func(ev *Evaluator, args []Value) Value) callback {
	return func(ev *Evaluator, name string, args []Value) Value {
		for i := range args {
			if args[i].Kind != String {
				return ev.wrongType(name, args, i, isString)
			}
		}
		return f(ev, args)
	}
}

func length(_ *Evaluator, args []Value) Value { return NumberOf(float64(len(args[0].Text))) }

func startsWith(_ *Evaluator, args []Value) Value {
	return truth(bytes.HasPrefix(args[0].Text, args[1].Text))
}

// countMatches implements contains(text, substring), which returns the number of occurrences. Overlapping occurrences
// count in an aggregation, but not in the FILTER of an index.
func countMatches(ev *Evaluator, args []Value) Value {
	text := args[0].Text
	wanted := args[1].Text
	count := 0
	switch {
	case len(wanted) == 0:
		return NumberOf(float64(len(text) + 1))
	case ev.Use == InIndex || len(wanted) == 1:
		return NumberOf(float64(bytes.Count(text, wanted)))
	}
	for at := bytes.Index(text, wanted); at >= 0 && ev.take(len(wanted)); at = bytes.Index(text, wanted) {
		text, count = text[at+1:], count+1
	}
	return NumberOf(float64(count))
}

// changeCase implements upper() and lower(), which change only ASCII letters.
func changeCase(ev *Evaluator, name string, args []Value) Value {
	switch kind := args[0].Kind; {
	case kind == String:
	case kind != Number && ev.Use == InIndex:
		return ev.wrongType(name, args, 0, isString)
	default:
		return Value{Kind: Null}
	}

	text, first := bytes.Clone(args[0].Text), byte('A')
	if name == "upper" {
		first = 'a'
	}
	for i, b := range text {
		// A byte below first wraps around, so one comparison tests the range. The two cases differ only in the bit
		// 0x20.
		if b-first < 26 {
			text[i] = b ^ 0x20
		}
	}
	return StringOf(text)
}

func substring(ev *Evaluator, name string, args []Value) Value {
	for i := 1; i <= 2; i++ {
		if args[i].Kind != Number {
			return ev.wrongType(name, args, i, isNumberType)
		}
	}
	if args[0].Kind != String {
		return ev.fail(errors.New("Invalid type for substr. Expected string"))
	}
	if ev.Use == InQuery && math.Trunc(args[1].Number) < -float64(len(args[0].Text)) {
		return StringOf(nil) // as in Redis
	}
	text := args[0].Text[ev.offsetIn(args[0].Text, args[1].Number):]
	return StringOf(text[:ev.offsetIn(text, args[2].Number)])
}

// offsetIn converts n to a byte offset in [0, len(text)]. A negative n counts from the end of text.
func (ev *Evaluator) offsetIn(text []byte, n float64) int64 {
	if ev.Use == InQuery {
		n = min(n, math.MaxInt32)
	}
	offset := exactmath.Int64(n)
	if offset < 0 {
		offset += int64(len(text))
	}
	return min(max(offset, 0), int64(len(text)))
}

// split implements split(text, separators, trimmed). It splits text at any separator byte, trims each piece, and
// returns the list of non-empty pieces.
func split(ev *Evaluator, args []Value) Value {
	var isSeparator, isTrimmed [256]bool
	// sets is indexed like args, and starts with the defaults of the two optional arguments.
	sets := [][]byte{nil, []byte(","), []byte(" ")}
	for i := range args {
		sets[i] = args[i].Text
	}
	for _, b := range sets[1] {
		isSeparator[b] = true
	}
	for _, b := range sets[2] {
		isTrimmed[b] = true
	}

	var items []Value
	for text := args[0].Text; len(text) > 0 && ev.take(ValueBytes); {
		from, to := 0, 0
		for to < len(text) && !isSeparator[text[to]] {
			to++
		}
		rest := text[min(to+1, len(text)):]

		for from < to && isTrimmed[text[from]] {
			from++
		}
		for from < to && isTrimmed[text[to-1]] {
			to--
		}

		if from < to {
			items = append(items, StringOf(text[from:to]))
		}
		text = rest
	}
	return ListOf(items)
}

// format implements the expression function format(layout, args...), which replaces each %s in layout with the next
// argument.
func format(ev *Evaluator, name string, args []Value) Value {
	if args[0].Kind != String {
		return ev.wrongType(name, args, 0, isString)
	}

	size := 0 // Env.Take has accepted all these bytes as operands
	for i := range args {
		size += len(args[i].Text)
	}
	text := make([]byte, 0, size)

	for layout, rest := args[0].Text, args[1:]; ; layout = layout[1:] {
		plain, after, found := bytes.Cut(layout, []byte("%"))
		switch text, layout = append(text, plain...), after; {
		case !found:
			return StringOf(text)
		case len(layout) == 0:
			return ev.fail(errors.New("Bad format string!"))
		case layout[0] == '%':
			text = append(text, '%')
			continue
		case len(rest) == 0:
			return ev.fail(errors.New("Not enough arguments for format"))
		case layout[0] != 's':
			return ev.fail(errors.New("Unknown format specifier passed"))
		case rest[0].Kind == Null:
			text = append(text, "(null)"...)
		case rest[0].Kind == Number:
			text = AppendNumber(text, rest[0].Number)
		default:
			text = ev.appendInPieces(text, rest[0].Text)
		}
		rest = rest[1:]
	}
}

// appendInPieces appends text to dst in chunks and reports each chunk to Env.Take, so that a long copy can be
// suspended.
func (ev *Evaluator) appendInPieces(dst, text []byte) []byte {
	const pieceBytes = 64 << 10
	for len(text) > 0 && ev.take(min(len(text), pieceBytes)) {
		n := min(len(text), pieceBytes)
		dst, text = append(dst, text[:n]...), text[n:]
	}
	return dst
}

// geoDistance implements geodistance(), which returns the distance in meters between two points. Each point is a
// "longitude,latitude" string or two numbers. Invalid arguments give NaN.
func geoDistance(_ *Evaluator, _ string, args []Value) Value {
	const earthRadius, radian = 6372797.560856, math.Pi / 180
	var degrees []float64
	for i := range args {
		parts := args[i : i+1]
		if at := bytes.IndexAny(args[i].Text, ", "); at >= 0 && len(degrees)%2 == 0 {
			parts = []Value{StringOf(args[i].Text[:at]), StringOf(bytes.TrimLeft(args[i].Text[at+1:], " \t"))}
		}
		for _, part := range parts {
			n, ok := part.AsNumber()
			if !ok {
				return NumberOf(math.NaN())
			}
			degrees = append(degrees, n)
		}
	}
	if len(degrees) != 4 {
		return NumberOf(math.NaN())
	}

	// This is the haversine formula, rounded to centimeters. The float64 conversions prevent fused multiply-add
	// instructions, so that all processors get the same result.
	from, to := float64(degrees[1]*radian), float64(degrees[3]*radian)
	u := exactmath.Sin((to - from) / 2)
	v := exactmath.Sin((float64(degrees[2]*radian) - float64(degrees[0]*radian)) / 2)
	h := float64(u*u) + float64(float64(float64(exactmath.Cos(from)*exactmath.Cos(to))*v)*v)
	meters := float64(2 * earthRadius * exactmath.Asin(math.Sqrt(min(h, 1))))
	return NumberOf(math.Round(float64(meters*100)) / 100)
}
