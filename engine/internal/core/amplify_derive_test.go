//go:build linux && !race

package core

import (
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/cmddocs"
	"github.com/laurocaetano/foxtail/engine/internal/cmdsyntax"
)

// largeKeys maps a command group of commands.txt to the large key that its commands are tested with. Commands of other
// groups are tested with each key in everyType.
var (
	largeKeys = map[string]string{
		"string": "string", "bitmap": "string", "list": "list", "hash": "hash", "set": "set",
		"sorted-set": "sorted-set",
		"stream":     "stream", "hyperloglog": "hyperloglog", "geo": "geo", "json": "json", "vectorset": "vectorset",
		"bf": "bloom",
	}
	everyType = []string{"string", "list", "hash", "set", "sorted-set", "stream", "json", "vectorset", "bloom",
		"suggestions"}
)

// argumentValues lists candidate values by argument name, or else by argument type. Values that select the most data
// come first. All arguments of a request use the same position in their lists, so that lower and upper bounds match. In
// a value, # stands for the number of the repetition.
var argumentValues = map[string][]string{
	"member": {"m#"}, "member1": {"m1"}, "member2": {"m2"}, "field": {"m#"}, "element": {"m#", "none"},
	"pivot": {"none"},
	"start": {"0", "-"}, "stop": {"-1", "+"}, "end": {"-1", "+"}, "index": {"-1", "0"}, "cursor": {"0"},
	"min": {"-inf", "-", "0"}, "max": {"+inf", "+", "-1"}, "score-min": {"-inf"}, "score-max": {"+inf"},
	"count": {"100000000", "1"}, "num-matches": {"0"}, "limit": {"0"}, "len": {"0"}, "maxcount": {"100000000"},
	"maxsize": {"100000000"}, "offset": {"400000000", "0"}, "bit": {"0"}, "encoding": {"i64"}, "operation": {"XOR"},
	"id": {"#-1", "*"}, "last-id": {"100000000-1"}, "threshold": {"0"}, "min-idle-time": {"0"},
	"group": {"g"}, "groupname": {"g", "new"}, "consumer": {"c"}, "consumername": {"c"},
	"longitude": {"10.#"}, "latitude": {"20.#"}, "radius": {"100000000"}, "width": {"100000000"},
	"height": {"100000000"},
	"path":   {"$..*", "$[*]"}, "value": {`"v"`, "1"}, "timeout": {"1"}, "seconds": {"1000"},
	"milliseconds": {"1000000"},
	"name":         {"index", "new"}, "query": {"a|b"}, "attribute": {"g"}, "alias": {"alias", "new"},
	"library-name": {"lib"},
	"term":         {"w#"}, "item": {"new#"}, "error-rate": {"0.01"}, "iterator": {"1", "0"},
	"type": {"string"}, "index2": {"0"},

	"pattern": {"*?*?*?*z"}, "unix-time": {"4000000000000", "4000000000"}, "integer": {"1"}, "double": {"1"},
	"string": {"1"},
}

// valueChoices is the length of the longest list in argumentValues.
const valueChoices = 3

// requestBuilder builds one request from the documented syntax of a command.
type requestBuilder struct {
	rng             *rand.Rand
	key             string
	repetitions     int
	includesOptions bool
	valueIndex      int // position in the lists of argumentValues
	args            [][]byte
}

// deriveRequests generates requests for a command: minimal ones or, if withOptions is set, ones with options and many
// repeated arguments. Each request is a sequence of alternatives, because the command may reject some argument values.
func (z sizes) deriveRequests(row *Command, rng *rand.Rand, withOptions bool) iter.Seq[iter.Seq[[][]byte]] {
	doc := cmddocs.Find(row.Name)
	keys := everyType
	if key, has := largeKeys[doc.Group]; has || len(row.Keys) == 0 || row.Flags&CatScripting != 0 {
		keys = []string{key}
	}
	times := z.elements
	switch {
	case !withOptions:
		times = 2
	case !hasChoices(doc.Args):
		keys = nil
	case slices.ContainsFunc(row.Keys, func(k KeySpec) bool { return k.KeyNum || k.Last < 0 || k.Unknown }):
		times = z.repeats
	}
	if withOptions && z.scale > 1 {
		keys = slices.Repeat(keys, 2)
	}
	return func(yield func(iter.Seq[[][]byte]) bool) {
		for _, key := range keys {
			d := requestBuilder{rng: rng, key: key, repetitions: times, includesOptions: withOptions}
			if !yield(d.candidates(row.Name, doc.Args)) {
				return
			}
		}
	}
}

func (d requestBuilder) candidates(name string, syntax []cmdsyntax.Arg) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		for d.valueIndex = range valueChoices {
			d.args = args(strings.ReplaceAll(name, "|", " "))
			d.appendArguments(syntax, 1)
			if !yield(d.args) {
				return
			}
		}
	}
}

func hasChoices(list []cmdsyntax.Arg) bool {
	return slices.ContainsFunc(list, func(a cmdsyntax.Arg) bool {
		return a.Optional || a.Multiple || a.Type == "oneof" || hasChoices(a.Args)
	})
}

// appendArguments appends values for the arguments in list. number is the number of the current repetition.
func (d *requestBuilder) appendArguments(list []cmdsyntax.Arg, number int) {
	for _, a := range list {
		widens := a.Multiple || a.Name == "count" || a.Name == "path" || a.Type == "pattern"
		if a.Optional && (!d.includesOptions || !widens && d.rng.IntN(2) == 0) {
			continue
		}
		if !a.Multiple {
			d.appendToken(a)
			d.appendArgument(a, number)
			continue
		}
		for i := range d.repetitions {
			if i == 0 || a.MultipleToken {
				d.appendToken(a)
			}
			d.appendArgument(a, i+1)
		}
	}
}

func (d *requestBuilder) appendToken(a cmdsyntax.Arg) {
	if a.Token != "" {
		d.args = append(d.args, []byte(a.Token))
	}
}

func (d *requestBuilder) appendArgument(a cmdsyntax.Arg, number int) {
	word := d.key
	switch {
	case a.Type == "pure-token":
		return
	case a.Type == "block":
		d.appendArguments(a.Args, number)
		return
	case a.Type == "oneof":
		one := a.Args[d.rng.IntN(len(a.Args))]
		one.Optional = false
		d.appendArguments([]cmdsyntax.Arg{one}, number)
		return
	case a.Type == "key" && (strings.HasPrefix(a.Name, "d") || a.Name == "newkey" || a.Token != ""):
		word = "destination"
	case a.Type == "key":
	case strings.HasPrefix(a.Name, "num") && a.Name != "num-matches" && a.Name != "number":
		word = strconv.Itoa(d.repetitions)
	default:
		values, has := argumentValues[a.Name]
		if !has {
			values = argumentValues[a.Type]
		}
		if word = values[d.valueIndex%len(values)]; strings.Contains(word, "#") {
			word = strings.ReplaceAll(word, "#", strconv.Itoa(number))
		}
	}
	d.args = append(d.args, []byte(word))
}
