package vectorsets

import (
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/engine/vectors"
	"github.com/laurocaetano/foxtail/engine/vectors/filter"
)

// The commands that search a vector set.

// A search counts its work in bytes that it compares, and a filter in nanoseconds. A step has few bytes, so that a
// search leaves the loop from about a third of a millisecond on: clients send many, one behind the other.
const (
	comparedPerStep = 512
	comparedPerNano = comparedPerStep * core.ShortRead / 1_000_000
)

// filterNanosMax bounds the work of a filter, which is a function of the state: a megabyte of expression, times a
// million elements, would take hours.
const filterNanosMax = 10_000_000_000

// filterNanosPerSurcharge is the estimated time of a filter that adds one unit to the price of a search in the log. A
// step of a filter takes longer than the meter assumes for a unit, so that without the surcharge the searches of a
// transaction could run for seconds before SCRIPT KILL can end one.
const filterNanosPerSurcharge = 128

// filterBytesPerStep is how many bytes of an expression are parsed in a step.
const filterBytesPerStep = 4

const errFilterWork core.Error = "ERR FILTER expression is too much work for a set of this size"

// vectorsFoundKeep is the size up to which the memory of a result is used again.
const vectorsFoundKeep = 4096

// vectorSearch runs one search after the other.
type vectorSearch struct {
	c        *core.Call
	query    vectors.Query
	known    []uint32 // the slot that query was made from, if any
	found    []vectors.Found
	compared int           // bytes, so far
	meter    vectors.Meter // onWork
}

// vectorSim has the options of VSIM.
type vectorSim struct {
	count, effort              int
	epsilon                    float32
	filter                     *filter.Expr
	exact                      bool
	withScores, withAttributes bool
}

// prepareSlot makes the vector of an element the query.
func (x *vectorSearch) prepareSlot(s *value.VectorSet, slot uint32) {
	s.Index().Store().PrepareSlot(&x.query, slot)
	x.known = append(x.known[:0], slot)
}

// begin returns the meter for a search of a call.
func (x *vectorSearch) begin(c *core.Call) vectors.Meter {
	if x.c, x.compared = c, 0; x.meter == nil {
		x.meter = x.onWork
	}
	return x.meter
}

// onWork lets the entry be suspended, and ends a read that turns out too long for the loop.
func (x *vectorSearch) onWork(bytes int) (goesOn bool) {
	before := x.compared / comparedPerStep
	x.compared += bytes
	x.c.CountSteps(x.compared/comparedPerStep - before)
	return !x.c.TooSlowSearch(x.compared / comparedPerStep)
}

// run returns the elements that are nearest to x.query. If ok is false, the handler must return: it has replied with an
// error, or the call must run elsewhere.
func (x *vectorSearch) run(c *core.Call, s *value.VectorSet, o *vectorSim) (found []vectors.Found, ok bool) {
	search := vectors.Search{Count: min(o.count, s.Len()), Exact: o.exact, Known: x.known}
	search.Effort = max(o.effort, search.Count)
	bytes := s.Index().Cost(search.Count, search.Effort, search.Exact)
	var nanos int64
	if o.filter != nil {
		if nanos = s.Columns().Cost(o.filter); nanos > filterNanosMax {
			c.Err(errFilterWork)
			return nil, false
		}
		bytes += int(nanos) * comparedPerNano
	}
	// A script pays by the estimate, which is a function of the state.
	price := bytes/comparedPerStep + search.Count
	if c.SetSpent(price); c.TooSlowSearch(price) {
		return nil, false
	}
	if c.IsApplying() {
		c.Charge(price + int(nanos/filterNanosPerSurcharge) + reserveFor(s, o.filter))
	}
	search.Work = x.begin(c)
	if o.filter != nil {
		if search.Within = x.match(s, o.filter); search.Within == nil {
			return nil, false
		}
	}
	found, ok = s.Index().Search(&x.query, search, x.found[:0])
	if cap(found) <= vectorsFoundKeep {
		x.found = found
	}
	return found, ok
}

// reserveShare is the part of its worst case that a search pays in addition to its estimate. The whole worst case would
// make ordinary searches of a large set wait for a verdict.
const reserveShare = 8

// reserveFor returns the price of what an estimate cannot foresee: a walk that fails and compares all vectors after
// all, and a filter that searches long strings. With it, no search takes more than a small multiple of its price.
func reserveFor(s *value.VectorSet, e *filter.Expr) int {
	bytes := float64(s.Index().Store().ScanCost(s.Len()))
	if e != nil {
		nanos := min(s.Columns().Bound(e), reserveShare*filterNanosMax)
		bytes = float64(2*bytes) + float64(nanos*comparedPerNano)
	}
	return int(min(bytes/(comparedPerStep*reserveShare), math.MaxInt32/2))
}

// match returns the slots that pass a filter, or nil where run returns false.
func (x *vectorSearch) match(s *value.VectorSet, e *filter.Expr) *vectors.Bitmap {
	var spent int64
	within := s.Columns().Match(e, func(nanos int) bool {
		spent += int64(nanos)
		return spent <= filterNanosMax && x.onWork(nanos*comparedPerNano)
	})
	if within == nil && spent > filterNanosMax {
		x.c.Err(errFilterWork)
	}
	return within
}

// linked is run for the elements to which links lead.
func (x *vectorSearch) linked(c *core.Call, s *value.VectorSet, links []uint32) (found []vectors.Found, ok bool) {
	for _, to := range links {
		found = append(found, vectors.Found{Slot: to})
	}
	return s.Index().Store().Refine(&x.query, found, len(found), x.begin(c))
}

// unlikeness returns 1 minus the score of an element, with the digits that Redis has.
func unlikeness(f vectors.Found) float32 { return float32(f.Distance / 2) }

var _ = vectorCommand("vsim", -4, core.ReadOnly, cmdVsim, core.KeyRO|core.KeyAccess)

func cmdVsim(v *vectorCall) core.Error {
	s, fault := v.set()
	if s == nil {
		return v.without(fault, emptyArray)
	}
	if p := s.Projection(); p != nil && v.TooSlowSearch(projectionSteps(p)) {
		return ""
	}
	args, fault := v.readQuery(s)
	if fault != "" {
		return fault
	}
	o, fault := parseSim(args)
	if fault != "" {
		return fault
	}
	for _, arg := range args { // a filter was parsed
		v.CountSteps(len(arg) / filterBytesPerStep)
	}
	found, ok := v.search.run(v.Call, s, &o)
	for len(found) > 0 && unlikeness(found[len(found)-1]) > o.epsilon {
		found = found[:len(found)-1]
	}
	if ok && !v.TooSlow(replySteps(s, found, &o)) {
		v.replyFound(s, found, &o)
	}
	return ""
}

// readQuery prepares the query of VSIM, and returns the arguments after it.
func (v *vectorCall) readQuery(s *value.VectorSet) (rest [][]byte, fault core.Error) {
	if v.ArgIs(2, "ele") {
		slot, found := s.Slot(v.Args[3])
		if !found {
			return nil, "ERR element not found in set"
		}
		v.search.prepareSlot(s, slot)
		return v.Args[4:], ""
	}
	rest, ok := v.readVector(v.Args[2:])
	if !ok {
		return nil, errVector
	}
	vector := v.vector
	if len(vector) != s.Dim() { // else it counts as reduced, as that of VEMB is
		if s.Projection() == nil {
			return nil, v.errDim(s)
		}
		if vector, fault = v.project(s.Projection()); fault != "" {
			return nil, fault
		}
	}
	if v.search.known = v.search.known[:0]; s.Index().Store().Prepare(&v.search.query, vector) != nil {
		return nil, errVector
	}
	return rest, ""
}

func parseSim(args [][]byte) (o vectorSim, fault core.Error) {
	o = vectorSim{count: vectorCountDefault, effort: vectorSearchEffortDefault, epsilon: 1}
	for i := 0; i < len(args); i++ {
		switch word := args[i]; {
		case core.EqualFold(word, "withscores"):
			o.withScores = true
		case core.EqualFold(word, "withattribs"):
			o.withAttributes = true
		case core.EqualFold(word, "truth"):
			o.exact = true
		case core.EqualFold(word, "nothread"):
		case i+1 == len(args):
			return o, errSimSyntax
		default:
			i++
			if fault = o.set(word, args[i]); fault != "" {
				return o, fault
			}
		}
	}
	return o, ""
}

const errSimSyntax core.Error = "ERR syntax error in VSIM command"

// set reads an option that has a value.
func (o *vectorSim) set(word, arg []byte) core.Error {
	var ok bool
	switch {
	case core.EqualFold(word, "count"):
		if o.count, ok = core.ParseIntIn(arg, 1, math.MaxInt); !ok {
			return "ERR invalid COUNT"
		}
	case core.EqualFold(word, "ef"):
		if o.effort, ok = core.ParseIntIn(arg, 1, vectorEffortMax); !ok {
			return errVectorEffort
		}
	case core.EqualFold(word, "epsilon"):
		epsilon, ok := value.ParseFloat(arg)
		if !ok || epsilon <= 0 {
			return "ERR invalid EPSILON"
		}
		o.epsilon = float32(min(epsilon, 1))
	case core.EqualFold(word, "filter-ef"):
		if _, ok = core.ParseIntIn(arg, 1, math.MaxInt); !ok {
			return "ERR invalid FILTER-EF"
		}
	case core.EqualFold(word, "filter"):
		var err error
		if o.filter, err = filter.Parse(arg); err != nil {
			return core.Error("ERR " + err.Error())
		}
	default:
		return errSimSyntax
	}
	return ""
}

// replySteps returns the work of replyFound.
func replySteps(s *value.VectorSet, found []vectors.Found, o *vectorSim) int {
	if len(found) > core.ShortRead {
		return len(found) + int(int64(s.NameBytes())+s.Columns().Bytes())/core.BytesPerStep
	}
	bytes := 0
	for _, f := range found {
		if bytes += len(s.Name(f.Slot)); o.withAttributes {
			bytes += len(s.Attributes(f.Slot))
		}
	}
	return len(found) + bytes/core.BytesPerStep
}

// replyFound replies a list of names, or a map from names to what the options ask for. In RESP2 all is flat.
func (v *vectorCall) replyFound(s *value.VectorSet, found []vectors.Found, o *vectorSim) {
	withBoth := o.withScores && o.withAttributes
	withPairs := withBoth && v.Proto() == 3
	switch {
	case withBoth && !withPairs:
		v.Array(3 * len(found))
	case o.withScores || o.withAttributes:
		v.Map(len(found))
	default:
		v.Array(len(found))
	}
	for _, f := range found {
		if v.Call.ReplyElement(value.Element{Str: s.Name(f.Slot)}); withPairs {
			v.Array(2)
		}
		if o.withScores {
			v.Double(1 - float64(unlikeness(f)))
		}
		if o.withAttributes {
			v.replyAttributes(s, f.Slot)
		}
	}
}

var _ = vectorCommand("vlinks", -3, core.ReadOnly|core.Fast, cmdVlinks, core.KeyRO|core.KeyAccess)

// cmdVlinks replies one level. For an element without links it replies the nearest ones, as clients use the command to
// walk through a neighbourhood, and a small set has no links.
func cmdVlinks(v *vectorCall) core.Error {
	o := vectorSim{effort: vectorSearchEffortDefault, withScores: len(v.Args) > 3}
	if len(v.Args) > 4 || o.withScores && !v.ArgIs(3, "withscores") {
		return v.Command().ArityError()
	}
	s, slot, fault := v.element()
	if s == nil {
		return v.without(fault, core.Reply.Null)
	}
	links := s.Index().Links(slot, nil)
	if v.IsApplying() && !core.Affords(v.Call, linksPrice(s, len(links))) {
		return ""
	}
	v.search.prepareSlot(s, slot)
	found, ok := v.search.linked(v.Call, s, links)
	if m := s.Index().Options().M; ok && len(found) == 0 {
		o.count = m + 1
		found, ok = v.search.run(v.Call, s, &o)
		found = slices.DeleteFunc(found, func(f vectors.Found) bool { return f.Slot == slot })
		found = found[:min(len(found), m)]
	}
	if ok && core.Affords(v.Call, replySteps(s, found, &o)) {
		v.Array(1)
		v.replyFound(s, found, &o)
	}
	return ""
}

// linksPrice returns the price of VLINKS for an element with so many links. Without any, the command searches.
func linksPrice(s *value.VectorSet, links int) int {
	x := s.Index()
	if links > 0 {
		return x.Store().ScanCost(links) / comparedPerStep
	}
	return x.Cost(x.Options().M+1, vectorSearchEffortDefault, false)/comparedPerStep + reserveFor(s, nil)
}
