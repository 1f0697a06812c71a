// Package pace counts the work of long operations, so that their caller can let other work run in between.
package pace

import (
	"cmp"
	"math/bits"
	"slices"
	"unicode/utf8"
)

const (
	// StepBytes is how many bytes are copied, compared or hashed in one step. A step takes 0.1 to 1 µs.
	StepBytes = 512
	// Piece is how many bytes of a long text are processed between two calls of Spend.
	Piece = 16 << 10

	batch = 64 // steps in one report
)

// Meter collects steps and reports them in batches. A nil Meter counts nothing.
type Meter struct {
	Report func(steps int) // may be nil
	steps  int
}

// Spend records steps of work. When a batch is full it calls Report, which may block for a long time.
func (m *Meter) Spend(steps int) {
	if m != nil {
		m.steps += steps
		if m.steps >= batch {
			m.flush()
		}
	}
}

func (m *Meter) flush() {
	steps := m.steps
	m.steps = 0
	if m.Report != nil {
		m.Report(steps)
	}
}

// Append appends src to dst, and reports the work to m after every Piece bytes.
func Append(m *Meter, dst, src []byte) []byte {
	if len(src) > Piece {
		dst = slices.Grow(dst, len(src))
	}
	for ; len(src) > Piece; src = src[Piece:] {
		dst = append(dst, src[:Piece]...)
		m.Spend(Piece / StepBytes)
	}
	m.Spend(len(src) / StepBytes)
	return append(dst, src...)
}

// shortSort is the length of a list that is sorted in less than a millisecond.
const shortSort = 2048

// Sort sorts list in ascending order, and reports the number of comparisons to spend. If spend returns false, Sort
// stops early.
func Sort[T cmp.Ordered](list []T, spend func(comparisons int) bool) {
	if len(list) > shortSort {
		SortFunc(list, cmp.Compare[T], spend)
	} else if spend(len(list) * bits.Len(uint(len(list)))) {
		slices.Sort(list)
	}
}

// SortFunc sorts list by compare, and reports the number of comparisons to spend. If spend returns false, SortFunc
// stops early and leaves the list in an unspecified order.
func SortFunc[T any](list []T, compare func(a, b T) int, spend func(comparisons int) bool) {
	if len(list) <= shortSort {
		if spend(len(list) * bits.Len(uint(len(list)))) {
			slices.SortFunc(list, compare)
		}
		return
	}

	compared, continues := 0, true
	slices.SortFunc(list, func(a, b T) int {
		compared++
		if continues && compared%1024 == 0 {
			continues = spend(1024)
		}
		if !continues {
			// slices.SortFunc cannot be cancelled, but finishes quickly once all elements compare as equal.
			return 0
		}
		return compare(a, b)
	})
}

// Cut returns about Piece bytes of a text, and the rest. It cuts no character of UTF-8.
func Cut(text []byte) (piece, rest []byte) {
	if len(text) <= Piece {
		return text, nil
	}
	for end := Piece; end > Piece-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end], text[end:]
		}
	}
	return text[:Piece], text[Piece:]
}
