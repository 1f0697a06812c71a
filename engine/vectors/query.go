package vectors

import (
	"math"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// Query holds a query vector, quantized for a Store and its clones, and the buffers for searching. Store.Prepare
// initializes a zero Query, and does not allocate when a Query is reused. A Query is not safe for concurrent use.
type Query struct {
	head   vectorHead
	steps  []int8    // the quantized components; for the form Bits, eight per byte
	floats []float32 // the exact components, for the form Floats
	// rests holds the quantization residual of each component. With the residuals, the query adds almost no error to
	// that of a stored vector.
	rests     []int8
	fineScale float64 // 1 / length of the steps with their rests; 0: there are no rests

	highs []float64 // a heap of upper distance bounds, used by scans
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

// Prepare quantizes v into q for searching s. It does not retain v. It returns ErrDim, ErrNotFinite or nil.
func (s *Store) Prepare(q *Query, v []float32) error {
	if len(v) != s.options.Dim {
		return ErrDim
	}
	top, isFinite := kernel.Top(v)
	if !isFinite {
		return ErrNotFinite
	}

	length := math.Sqrt(kernel.Dot(v, v))
	// The norm is rounded to the precision of a float32, but keeps the exponent range of a float64.
	fraction, exponent := math.Frexp(length)
	q.head = vectorHead{length: math.Ldexp(float64(float32(fraction)), exponent)}
	q.fineScale = 0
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

// round quantizes v into q.steps and q.rests, scaled so that top, the largest magnitude in v, maps to kernel.MaxStep.
// length is the norm of v.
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
	q.head.scale = scaleOf(q.steps)
	q.fineScale = 1 / (length * float64(factor))
}

// scaleOf returns the reciprocal of the Euclidean norm of a quantized vector, or 0 for a zero vector.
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
