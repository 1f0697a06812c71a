package elements

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
)

// SetOperation is an intersection, a union or a difference, of sets or of sorted sets.
type SetOperation int

const (
	Intersection SetOperation = iota
	Union
	Difference
)

// Price returns the estimated steps of work for the operation on its input sets 0 to i. The parameter before is the
// estimate for the sets 0 to i-1, steps is the work of iterating over set i once, and n is the number of input sets.
func (op SetOperation) Price(before, steps, i, n int) int {
	switch {
	case op == Union:
		return before + core.StepsTimes(steps, 1+i)
	case i == 0:
		return core.StepsTimes(steps, n)
	case op == Intersection: // only the smallest set is walked through
		return min(before, core.StepsTimes(steps, n))
	}
	return before
}
