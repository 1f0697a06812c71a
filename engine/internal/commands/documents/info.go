package documents

import (
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
)

// This file has the commands that report a property of each match of a path, such as its length or type.

// jsonRead describes which values a read command such as JSON.STRLEN accepts, and which errors the command returns.
// Where an error field is nil, the command replies with null instead.
type jsonRead struct {
	// fits reports whether the command applies to a value. If fits is nil, the command applies to all values,
	// including values that the path computes.
	fits func(jsondoc.Value) bool

	noKey error // noKey is the error for a missing key if the path begins with $.
	// With a legacy path, legacyNoKey is the error for a missing key, noPath for a path without a match, and odd for a
	// first match of the wrong type.
	legacyNoKey, noPath, odd error
}

func isJSON(kind jsondoc.Kind) func(jsondoc.Value) bool {
	return func(v jsondoc.Value) bool { return v.Kind() == kind }
}

// tell runs a read command that replies with one result per match of path. For each match that how.fits accepts,
// prepare first computes the result or charges its work. When all matches are prepared, reply writes each result.
// Other matches get null.
func (j *jsonCall) tell(path []byte, how *jsonRead, prepare func(v jsondoc.Value, r *jsonResult),
	reply func(j *jsonCall, v jsondoc.Value, r *jsonResult),
) error {
	isLegacy := jsondoc.IsLegacy(path)
	switch found, err := j.open(j.Args[1]); {
	case err != nil:
		return err
	case !found && isLegacy:
		return j.nullUnless(how.legacyNoKey)
	case !found:
		return j.nullUnless(how.noKey)
	}

	if err := j.evaluate(path); err != nil {
		return err
	} else if j.path.Computes() && how.fits != nil {
		return jsondoc.ErrComputed
	}

	matches := j.found.Matches
	// A legacy path uses only its first match. how.odd is the error for a match of the wrong type.
	if isLegacy = j.path.IsLegacy(); isLegacy {
		if len(matches) == 0 {
			return j.nullUnless(how.noPath)
		} else if matches = matches[:1]; how.fits != nil && !how.fits(matches[0].Value) {
			return how.odd
		}
	}

	j.clearResults()
	for i, m := range matches {
		if how.fits == nil || how.fits(m.Value) {
			j.results[i].isSet = true
			prepare(m.Value, &j.results[i])
		}
		if err := j.budget.Err(); err != nil {
			return err
		}
	}

	if !isLegacy {
		j.Array(len(matches))
	}
	for i, m := range matches {
		j.CountSteps(1)
		if r := &j.results[i]; r.isSet {
			reply(j, m.Value, r)
		} else {
			j.Null()
		}
	}
	return nil
}

func replyJSONInt(j *jsonCall, _ jsondoc.Value, r *jsonResult) { j.Int(int64(r.n)) }

// count stores the length of the string, array or object v in r.n.
func (j *jsonCall) count(v jsondoc.Value, r *jsonResult) {
	j.budget.Spend(v.StepsToEnter())
	r.n = v.Len()
	if v.Kind() == jsondoc.String {
		r.n = len(v.Str())
	}
}

// payReply charges the work budget for sending each value nested in v as a separate reply element.
func (j *jsonCall) payReply(v jsondoc.Value, _ *jsonResult) { j.budget.Spend(4 * v.StepsToRead()) }

var _ = jsonCommand("json.strlen", -2, core.ReadOnly, cmdJSONStrLen, core.KeyAt(1, core.KeyRO))

var jsonStrLen = jsonRead{isJSON(jsondoc.String), errJSONNoKey, nil, errJSONNoPath, errJSONExpected + "string"}

func cmdJSONStrLen(j *jsonCall) error {
	return j.tell(j.pathArg(2), &jsonStrLen, j.count, replyJSONInt)
}

var _ = jsonCommand("json.arrlen", -2, core.ReadOnly, cmdJSONArrLen, core.KeyAt(1, core.KeyRO))

var jsonArrLen = jsonRead{isJSON(jsondoc.Array), errJSONNoKey, nil, errJSONNoPath, errJSONNoArray}

func cmdJSONArrLen(j *jsonCall) error {
	return j.tell(j.pathArg(2), &jsonArrLen, j.count, replyJSONInt)
}

var _ = jsonCommand("json.objlen", -2, core.ReadOnly, cmdJSONObjLen, core.KeyAt(1, core.KeyRO))

var jsonObjLen = jsonRead{isJSON(jsondoc.Object), errJSONNoObject, nil, nil, errJSONExpected + "object"}

func cmdJSONObjLen(j *jsonCall) error {
	return j.tell(j.pathArg(2), &jsonObjLen, j.count, replyJSONInt)
}

var _ = jsonCommand("json.objkeys", -2, core.ReadOnly, cmdJSONObjKeys, core.KeyAt(1, core.KeyRO|core.KeyAccess))

var jsonObjKeys = jsonRead{isJSON(jsondoc.Object), errJSONNoKey, nil, nil, errJSONNoObject}

func cmdJSONObjKeys(j *jsonCall) error {
	return j.tell(j.pathArg(2), &jsonObjKeys, j.payReply, func(j *jsonCall, v jsondoc.Value, _ *jsonResult) {
		j.Array(v.Len())
		for name := range v.Members() {
			j.Bulk(name)
			j.CountSteps(1)
		}
	})
}

var _ = jsonCommand("json.arrindex", -4, core.ReadOnly, cmdJSONArrIndex, core.KeyAt(1, core.KeyRO|core.KeyAccess))

var jsonArrIndex = jsonRead{
	isJSON(jsondoc.Array), errJSONNoPath, errJSONNoPath, errJSONNoPath, errJSONExpected + "array",
}

// cmdJSONArrIndex handles JSON.ARRINDEX key path value [start [stop]]. A stop of 0 means the end of the array.
func cmdJSONArrIndex(j *jsonCall) (err error) {
	var bounds [2]int64 // start and stop
	for i := 4; i < len(j.Args) && err == nil; i++ {
		if i == 6 {
			return j.errArity()
		}
		bounds[i-4], err = j.intArg(i)
	}
	if err == nil {
		err = j.parseAll(j.Args[3:4])
	}
	if err != nil {
		return err
	}

	return j.tell(j.Args[2], &jsonArrIndex, func(v jsondoc.Value, r *jsonResult) {
		// r.n first receives the length of the array, and is then replaced by the index of the value.
		j.count(v, r)
		stop := int64(r.n)
		if bounds[1] != 0 {
			stop = max(0, min(stop, fromEnd(bounds[1], stop)))
		}
		r.n = v.Index(j.values[0], nearestIndex(bounds[0], r.n), int(stop), &j.budget)
	}, replyJSONInt)
}

var _ = jsonCommand("json.type", -2, core.ReadOnly, cmdJSONType, core.KeyAt(1, core.KeyRO))

func cmdJSONType(j *jsonCall) error {
	found, err := j.open(j.Args[1])
	if found {
		err = j.search(j.pathArg(2))
	}
	if err != nil {
		return err
	}
	if j.Proto() == 3 {
		j.Array(1)
	}
	matches := j.found.Matches
	switch {
	case !found || j.path.IsLegacy() && len(matches) == 0:
		j.Null()
	case j.path.IsLegacy():
		j.BulkString(matches[0].TypeName())
	default:
		j.Array(len(matches))
		for _, m := range matches {
			j.BulkString(m.TypeName())
			j.CountSteps(1)
		}
	}
	return nil
}

var _ = jsonCommand("json.resp", -2, core.ReadOnly, cmdJSONResp, core.KeyAt(1, core.KeyRO|core.KeyAccess))

func cmdJSONResp(j *jsonCall) error {
	return j.tell(j.pathArg(2), &jsonRead{noPath: errJSONNoPath}, j.payReply, replyJSONResp)
}

func replyJSONResp(j *jsonCall, v jsondoc.Value, _ *jsonResult) {
	j.CountSteps(1)
	switch v.Kind() {
	case jsondoc.Bool:
		j.Status(strconv.FormatBool(v.Bool()))
	case jsondoc.Array:
		j.Array(1 + v.Len())
		j.Status("[")
		for element := range v.Elements() {
			replyJSONResp(j, element, nil)
		}
	case jsondoc.Object:
		j.Array(1 + 2*v.Len())
		j.Status("{")
		for name, member := range v.Members() {
			j.Bulk(name)
			replyJSONResp(j, member, nil)
		}
	default:
		j.replyScalar(v)
	}
}

var _ = core.Register("json.debug|help", 2, core.Loading|core.Stale|core.CatJSON, core.HandleHelp).
	SinceLevel(feature.JSON)
var _ = jsonCommand("json.debug|memory", -3, core.ReadOnly, cmdJSONMemory, core.KeyAt(2, core.KeyRO))

func cmdJSONMemory(j *jsonCall) error {
	path := j.pathArg(3)
	found, err := j.open(j.Args[2])
	if found {
		err = j.search(path)
	}
	switch matches := j.found.Matches; {
	case err != nil:
		return err
	case !jsondoc.IsLegacy(path):
		j.Array(len(matches))
		for _, m := range matches {
			j.Int(int64(m.Memory()))
			j.CountSteps(1)
		}
	case !found:
		j.Int(0)
	case len(matches) == 0:
		return errJSONNoPath
	default:
		j.Int(int64(matches[0].Memory()))
	}
	return nil
}
