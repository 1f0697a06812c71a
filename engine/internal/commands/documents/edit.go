package documents

import (
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands that change the booleans, numbers, strings or arrays of a document.

// locateIn opens the document of the key at argument 1 and finds the matches of path for editing. A missing key is an
// error.
func (j *jsonCall) locateIn(path []byte) error {
	if err := j.need(errJSONNoKey); err != nil {
		return err
	}
	return j.locate(path)
}

// changeEach calls change for each match of path that has the given kind, with j.editor positioned at the match, and
// then stores the document. The kind Number also selects integers. changeEach returns the result of the last such
// match, or nil if there is none.
func (j *jsonCall) changeEach(path []byte, kind jsondoc.Kind, change func(jsondoc.Value, *jsonResult) error) (
	last *jsonResult, err error,
) {
	if err := j.locateIn(path); err != nil {
		return nil, err
	}
	j.clearResults()
	j.beginEdit()
	j.order = j.found.InnerFirst(j.order)
	lastAt := -1
	for _, i := range j.order {
		if m := j.found.Matches[i]; m.Kind() == kind || kind == jsondoc.Number && m.IsNumber() {
			// Inner matches are edited first, so no edit moves a match that is still to be visited.
			v, _ := j.editor.Seek(m)
			if err := change(v, &j.results[i]); err != nil {
				return nil, err
			}
			if i > lastAt {
				last, lastAt = &j.results[i], i
			}
		}
	}
	return last, j.saveEdit()
}

// changeLengths applies change to each match of path that has the given kind, and replies with the new lengths that
// change returns. The parameter none is the error to return if a legacy path has no match of that kind.
func (j *jsonCall) changeLengths(path []byte, kind jsondoc.Kind, none error, change func(jsondoc.Value) (int, error),
) error {
	last, err := j.changeEach(path, kind, func(v jsondoc.Value, r *jsonResult) error {
		n, err := change(v)
		r.set(n)
		return err
	})
	switch {
	case err != nil:
		return err
	case !j.path.IsLegacy():
		j.replyInts()
	case last == nil:
		return none
	default:
		j.Int(int64(last.n))
	}
	return nil
}

var _ = jsonCommand("json.toggle", 3, core.Write, cmdJSONToggle,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).Verbatim()

func cmdJSONToggle(j *jsonCall) error {
	last, err := j.changeEach(j.Args[2], jsondoc.Bool, func(v jsondoc.Value, r *jsonResult) error {
		// The result is the new value: 1 for true, and 0 for false.
		r.set(1)
		if v.Bool() {
			r.set(0)
		}
		return j.editor.Replace(jsondoc.BoolValue(!v.Bool()), jsondoc.Shape{})
	})
	switch {
	case err != nil:
		return err
	case !j.path.IsLegacy():
		j.replyInts()
	case last == nil:
		return errJSONNoPath + " or not a bool"
	default:
		j.BulkString(strconv.FormatBool(last.n == 1))
	}
	return nil
}

var _ = jsonNumberCommand("json.numincrby", jsondoc.Add)
var _ = jsonNumberCommand("json.nummultby", jsondoc.Multiply)
var _ = jsonNumberCommand("json.numpowby", jsondoc.Power)

func jsonNumberCommand(name string, op jsondoc.Operation) *core.Command {
	do := func(j *jsonCall) error { return cmdJSONNumber(j, op) }
	return jsonCommand(name, 4, core.Write, do, core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyUpdate)).Verbatim()
}

// cmdJSONNumber applies op to each number that the path matches. The reply is an array of the results in RESP3. In
// RESP2, the reply is the JSON text of that array or, for a legacy path, of the last result.
func cmdJSONNumber(j *jsonCall, op jsondoc.Operation) error {
	operand, unusable := j.parse(j.Args[3]) // An invalid operand is reported only if the path matches a number.
	if unusable == nil && !operand.IsNumber() {
		unusable = jsondoc.Error("bad input number")
	}

	last, err := j.changeEach(j.Args[2], jsondoc.Number, func(v jsondoc.Value, r *jsonResult) error {
		if unusable != nil {
			return unusable
		}

		j.budget.Spend(op.Steps(v, operand))
		v, err := op.Compute(r.number[:], v, operand)
		if err != nil {
			return err
		}
		// The result stays encoded in r.number, and r records the length of the encoding.
		r.set(v.Size())
		return j.editor.Replace(v, j.budget.ShapeOf(v))
	})

	switch {
	case err != nil:
		return err
	case j.Proto() == 3:
		j.Array(len(j.results))
		for i := range j.results {
			j.replyScalar(j.results[i].value())
			j.CountSteps(1)
		}
	case !j.path.IsLegacy():
		text := append(j.printer.Text, '[')
		for i := range j.results {
			if i > 0 {
				text = append(text, ',')
			}
			text = j.results[i].value().AppendText(text)
			j.CountSteps(1)
		}
		j.printer.Text = append(text, ']')
		j.Bulk(j.printer.Text)
	case last == nil:
		return errJSONNoPath + " or does not contains a number"
	default:
		j.printer.Text = last.value().AppendText(j.printer.Text)
		j.Bulk(j.printer.Text)
	}
	return nil
}

// value returns the number that an arithmetic command has stored in r, or JSON null if r is not set.
func (r *jsonResult) value() jsondoc.Value {
	if !r.isSet {
		return jsondoc.NullValue
	}
	return jsondoc.FromPacked(r.number[:r.n])
}

var _ = jsonCommand("json.strappend", -3, core.Write|core.DenyOOM, cmdJSONStrAppend,
	core.KeyAt(1, core.KeyRW|core.KeyInsert)).Verbatim()

func cmdJSONStrAppend(j *jsonCall) error {
	path, text := core.JsonDefaultPath, j.Args[2]
	if len(j.Args) > 3 {
		path, text = j.Args[2], j.Args[3]
	}
	tail, unusable := j.parse(text) // An invalid suffix is reported only if the path matches a string.
	if unusable == nil && tail.Kind() != jsondoc.String {
		unusable = errJSONExpected + "string"
	}
	return j.changeLengths(path, jsondoc.String, errJSONNoPath+" or not a string", func(jsondoc.Value) (int, error) {
		if unusable != nil {
			return 0, unusable
		}
		return j.editor.AppendString(tail)
	})
}

var _ = jsonCommand("json.arrappend", -4, core.Write|core.DenyOOM, cmdJSONArrAppend,
	core.KeyAt(1, core.KeyRW|core.KeyInsert)).Verbatim()

func cmdJSONArrAppend(j *jsonCall) error {
	return j.insert(j.Args[3:], func(n int64) int64 { return n })
}

var _ = jsonCommand("json.arrinsert", -5, core.Write|core.DenyOOM, cmdJSONArrInsert,
	core.KeyAt(1, core.KeyRW|core.KeyInsert)).Verbatim()

func cmdJSONArrInsert(j *jsonCall) error {
	index, err := j.intArg(3)
	if err != nil {
		return err
	}
	return j.insert(j.Args[4:], func(n int64) int64 { return fromEnd(index, n) })
}

// fromEnd converts a negative index, which counts from the end of n elements, to an index from the start. Other
// indexes are returned unchanged.
func fromEnd(index, n int64) int64 {
	if index < 0 {
		return n + index
	}
	return index
}

// insertPrice is the estimated work of inserting one element into an array, which scans and copies up to a kilobyte of
// neighbouring elements.
const insertPrice = 64

// insert parses texts as JSON values and inserts the values into each array that the path matches. place returns the
// insertion index for an array of length n.
func (j *jsonCall) insert(texts [][]byte, place func(n int64) int64) error {
	if err := j.parseAll(texts); err != nil {
		return err
	}
	shape := j.budget.ShapeOf(j.values...)
	unpaid := 0
	return j.changeLengths(j.Args[2], jsondoc.Array, errJSONNoArray, func(v jsondoc.Value) (int, error) {
		n := v.Len()
		at := place(int64(n))
		if at < 0 || at > int64(n) {
			return 0, jsondoc.Error("ERR index out of bounds")
		}

		// The meter ignores prices below PriceMin, so the prices of several arrays are added up first. An edit in place
		// is short and cannot be undone, so it is never charged.
		unpaid += len(j.values) * insertPrice
		isCharged := !j.inPlace && j.Level() >= feature.JSONInsertPrice
		if isCharged && unpaid >= core.PriceMin {
			j.Charge(unpaid)
			unpaid = 0
		}

		return n + len(j.values), j.editor.Insert(int(at), j.values, shape)
	})
}

// nearestIndex clamps index to the valid indexes of an array of n elements. A negative index counts from the end. The
// result is 0 for an empty array.
func nearestIndex(index int64, n int) int {
	return int(max(0, min(fromEnd(index, int64(n)), int64(n-1))))
}

var _ = jsonCommand("json.arrtrim", 5, core.Write, cmdJSONArrTrim, core.KeyAt(1, core.KeyRW|core.KeyDelete)).Verbatim()

func cmdJSONArrTrim(j *jsonCall) error {
	start, err := j.intArg(3)
	if err != nil {
		return err
	}
	stop, err := j.intArg(4)
	if err != nil {
		return err
	}
	return j.changeLengths(j.Args[2], jsondoc.Array, errJSONNoArray, func(v jsondoc.Value) (int, error) {
		n := v.Len()
		first, last := nearestIndex(start, n), nearestIndex(stop, n)
		// Cut(from, to, keep) removes the elements [from, to), and then truncates the array to keep elements.
		if n == 0 || start >= int64(n) || first > last {
			return 0, j.editor.Cut(0, n, 0)
		}
		return last + 1 - first, j.editor.Cut(0, first, last+1-first)
	})
}

var _ = jsonCommand("json.arrpop", -2, core.Write, cmdJSONArrPop,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyDelete)).Verbatim()

// cmdJSONArrPop handles JSON.ARRPOP. It accepts FORMAT in RESP2 too, because the effect of a write must not depend on
// the client's protocol version, which other nodes do not know.
func cmdJSONArrPop(j *jsonCall) error {
	at, format := 2, jsonAsText
	if len(j.Args) > 3 && j.ArgIs(2, "format") {
		// An unknown name also maps to jsonAsText, the zero value, so the name itself must be checked.
		if at, format = 4, jsonFormats[string(j.Args[3])]; format == jsonAsText && string(j.Args[3]) != "STRINGS" {
			return errJSONFormat
		}
	}

	path, index := j.pathArg(at), int64(-1)
	if at+1 < len(j.Args) {
		if n, ok := value.ParseInt(j.Args[at+1]); ok {
			index = n
		}
	}
	if format != jsonAsText && jsondoc.IsLegacy(path) {
		return jsondoc.Error("Legacy paths are supported only with FORMAT STRINGS")
	}

	last, err := j.changeEach(path, jsondoc.Array, func(v jsondoc.Value, r *jsonResult) error {
		n := v.Len()
		i := nearestIndex(index, n)
		element, ok := v.At(i)
		if !ok {
			return nil
		}

		if err := j.print(element, r); err != nil {
			return err
		}
		return j.editor.Cut(i, i+1, n)
	})

	switch {
	case err != nil:
		return err
	case !j.path.IsLegacy():
		j.Array(len(j.results))
		for i := range j.results {
			j.replyPrinted(&j.results[i], format)
		}
	case last == nil:
		return errJSONNoArray
	default:
		j.replyPrinted(last, format)
	}
	return nil
}
