package sets

import (
	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// inheritance finds the expiry times of the members that SUNIONSTORE, SINTERSTORE or SDIFFSTORE stores. As in Redis, a
// member gets the latest time of its sources in a union, the earliest in an intersection, and the time of the first set
// in a difference. A source in which the member has no expiry time is ignored.
type inheritance struct {
	c       *core.Call
	op      elements.SetOperation
	sources []value.Set // the input sets that can pass on an expiry time
	text    []byte      // the current member
}

// stepsToSetDeadline is the work of storing an expiry time, as a multiple of the work of one lookup.
const stepsToSetDeadline = 4

// newInheritance returns the inheritance for the input sets of op, which must be in the order of the arguments.
func newInheritance(c *core.Call, op elements.SetOperation, sets []value.Set) inheritance {
	in := inheritance{c: c, op: op}
	if c.Level() < feature.StoredSetsKeepTTLs {
		return in
	}

	if op == elements.Difference {
		sets = sets[:1]
	}
	for i := range sets {
		if sets[i].HasDeadlines() {
			in.sources = append(in.sources, sets[i])
		}
	}
	return in
}

// price estimates the steps for finding and storing the expiry times of the largest result that the keys can have.
func (in *inheritance) price(keys [][]byte) int {
	if len(in.sources) == 0 {
		return 0
	}

	resultSteps := elements.StepsToWalk(in.c, keys[0])
	for _, key := range keys[1:] {
		switch steps := elements.StepsToWalk(in.c, key); in.op {
		case elements.Union:
			resultSteps += steps
		case elements.Intersection:
			resultSteps = min(resultSteps, steps)
		}
	}
	return core.StepsTimes(resultSteps, len(in.sources)+stepsToSetDeadline)
}

// of returns the expiry time that a member of the result inherits. The result is valid until the next call.
func (in *inheritance) of(m value.Element) memberDeadline {
	if len(in.sources) == 0 {
		return memberDeadline{}
	}

	in.text = m.Append(in.text[:0])
	lookupSteps := core.StepsFor(len(in.text))
	var chosenMs int64
	for i := range in.sources {
		if unixMs := in.sources[i].Deadline(in.text); in.prefers(unixMs, chosenMs) {
			chosenMs = unixMs
		}
		in.c.CountSteps(lookupSteps)
	}

	if chosenMs != 0 {
		in.c.CountSteps(stepsToSetDeadline * lookupSteps)
	}
	return memberDeadline{in.text, chosenMs}
}

// prefers reports whether a source's expiry time replaces the time that was chosen so far. Zero means no time.
func (in *inheritance) prefers(unixMs, chosenMs int64) bool {
	switch {
	case unixMs == 0:
		return false
	case chosenMs == 0:
		return true
	case in.op == elements.Intersection:
		return unixMs < chosenMs
	}
	return unixMs > chosenMs
}

// memberDeadline is the expiry time of a member. The member does not expire if unixMs is 0.
type memberDeadline struct {
	member []byte
	unixMs int64
}

// bytes estimates the memory that the expiry time adds to a set, whose index of expiry times has a copy of the member.
func (d memberDeadline) bytes() int {
	const overhead = 32
	if d.unixMs == 0 {
		return 0
	}
	return len(d.member) + overhead
}

// storeIn gives the member its expiry time. REQUIRES: s has the member, and is from Workspace.Set.
func (d memberDeadline) storeIn(s *value.Set) {
	if d.unixMs != 0 {
		s.SetDeadline(d.member, d.unixMs)
	}
}
