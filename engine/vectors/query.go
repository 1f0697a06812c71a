package vectors

import (
	"math"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// Query is a vector that is prepared for the searches of a Store, or of its clones, and the memory that they need.
// Prepare fills the zero value, and allocates nothing when it fills it again. One goroutine uses it at a time.
type Query struct {
	head   vectorHead
	steps  []int8    // the body, as a Store keeps it: in the form Bits, eight bits each
	floats []float32 // in the form Floats
	// rests are what rounding took from the steps. With them a query adds nearly no error to that of a stored vector.
	rests     []int8
	fineScale float64 // 1 / length of the steps with their rests; 0: there are no rests

	highs []float64 // see nearest
	signs signScratch
}

// resized returns n elements with any contents, in the memory of s if they fit.
func resized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n, roundUp(n, 16)) // also aligns bytes for words
	}
	return s[:n]
}

// IsFinite reports whether v has neither an infinity nor a NaN.
func IsFinite(v []float32) bool {
	_, isFinite := kernel.Top(v)
	return isFinite
}

// Prepare makes q a query for v, of which it keeps no reference. It returns ErrDim, ErrNotFinite or nil.
func (s *Store) Prepare(q *Query, v []float32) error {
	if len(v) != s.options.Dim {
		return ErrDim
	}
	top, isFinite := kernel.Top(v)
	if !isFinite {
		return ErrNotFinite
	}
	length := math.Sqrt(kernel.Dot(v, v))
	fraction, exponent := math.Frexp(length)
	q.head, q.fineScale = vectorHead{length: math.Ldexp(float64(float32(fraction)), exponent)}, 0
	q.steps = resized(q.steps, s.bodyBytes)
	clear(q.steps)
	if s.options.Form == Bits {
		for i, f := range v {
			var bit int8
			if f > 0 {
				bit = 1
			}
			q.steps[i/8] |= bit << (i % 8)
		}
		return nil
	}
	if top > 0 {
		q.round(v, top, length)
	}
	if s.options.Form == Floats {
		q.floats = append(q.floats[:0], v...)
	}
	return nil
}

// round makes steps of v, such that its greatest component, top, has the greatest step.
func (q *Query) round(v []float32, top float32, length float64) {
	q.head.peak = float32(float64(top) / q.head.length) // by the length as it is kept, so that both give top back
	if top < 0x1p-100 {                                 // the factor would be infinite
		const lift = 0x1p100
		q.floats = resized(q.floats, len(v))
		for i, f := range v {
			q.floats[i] = f * lift
		}
		v, top, length = q.floats, top*lift, length*lift
	}
	factor := kernel.MaxStep / top
	q.rests = resized(q.rests, len(q.steps))
	clear(q.rests[len(v):])
	kernel.Round(v, factor, q.steps, q.rests)
	q.head.scale, q.fineScale = scaleOf(q.steps), 1/(length*float64(factor))
}

// scaleOf returns 1 / length of steps, or 0 if that is 0.
func scaleOf(steps []int8) float32 {
	var squares [1]int32
	kernel.Dots(steps, []unsafe.Pointer{unsafe.Pointer(&steps[0])}, squares[:])
	if squares[0] == 0 {
		return 0
	}
	return float32(1 / math.Sqrt(float64(squares[0])))
}

// PrepareSlot makes q a query for the vector of a slot.
func (s *Store) PrepareSlot(q *Query, slot uint32) {
	body := s.checkedBody(slot)
	q.head, q.fineScale = *headOf(body), 0
	q.steps = resized(q.steps, s.bodyBytes)
	copy(q.steps, s.stepsAt(body))
	if s.options.Form == Floats {
		q.floats = append(q.floats[:0], s.floatsOf(slot)...)
	}
}
