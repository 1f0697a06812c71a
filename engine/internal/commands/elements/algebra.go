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

// Price adds set i to the price of the sets before it. steps is the work of walking through that set once, and n is
// the number of all sets.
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
