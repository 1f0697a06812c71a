package vectors

import (
	"errors"
	"math"
	"math/bits"
	"slices"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// Projection reduces the dimension of vectors, for the REDUCE option. It is immutable, so clones of a set may share
// it.
//
// The default matrix is that of later versions of Redis 8: the first rows of a Hadamard matrix, divided by the square
// root of the number of columns. It needs no storage, and projecting a vector takes n log n additions. A set imported
// from Redis may bring another matrix, because Redis 8.0 generates a random one.
type Projection struct {
	in, out int
	matrix  []float32 // out rows of in numbers; nil: Hadamard's
}

// NewProjection returns a projection with input dimension in and output dimension out, each from 1 to MaxDim. A nil
// matrix selects the default. Otherwise matrix holds out × in finite numbers in row-major order, and may be retained.
func NewProjection(in, out int, matrix []float32) (*Projection, error) {
	areInRange := min(in, out) >= 1 && max(in, out) <= MaxDim
	matrixFits := matrix == nil || int64(len(matrix)) == int64(in)*int64(out)
	if !areInRange || !matrixFits {
		return nil, errors.New("invalid dimensions of a projection")
	}
	if !IsFinite(matrix) {
		return nil, ErrNotFinite
	}

	// A matrix that equals the default is not retained, because the default needs no storage.
	p := &Projection{in: in, out: out}
	var row []float32
	for i := 0; i < out && matrix != nil; i++ {
		if row = p.AppendRow(row[:0], i); !slices.Equal(row, matrix[i*in:][:in]) {
			p.matrix = matrix
			break
		}
	}
	return p, nil
}

// In returns the number of components that Apply takes.
func (p *Projection) In() int { return p.in }

// Out returns the number of components that Apply gives.
func (p *Projection) Out() int { return p.out }

// Matrix returns the custom matrix of p, which must not be modified, or nil if p uses the default matrix.
func (p *Projection) Matrix() []float32 { return p.matrix }

// Bytes returns the memory of p.
func (p *Projection) Bytes() int { return 48 + 4*len(p.matrix) }

// AppendRow appends row i of the projection matrix, whether custom or default, to row.
func (p *Projection) AppendRow(row []float32, i int) []float32 {
	if p.matrix != nil {
		return append(row, p.matrix[i*p.in:][:p.in]...)
	}
	unit := p.unit()
	for j := range p.in {
		row = append(row, unit*float32(1-bits.OnesCount(uint(i&j))%2*2))
	}
	return row
}

func (p *Projection) unit() float32 { return float32(1 / math.Sqrt(float64(p.in))) }

// Apply appends the projection of v to out. It returns ErrDim, ErrNotFinite or nil. A component beyond the range of
// float32 becomes the greatest one.
func (p *Projection) Apply(out, v []float32) ([]float32, error) { return p.ApplyWith(out, v, nil) }

// ApplyWith appends the projection of v to out, like Apply. With a custom matrix, it calls work, if not nil, with the
// number of entries read after each row.
func (p *Projection) ApplyWith(out, v []float32, work func(numbers int)) ([]float32, error) {
	if len(v) != p.in {
		return out, ErrDim
	}
	if !IsFinite(v) {
		return out, ErrNotFinite
	}

	if p.matrix != nil {
		for row := range slices.Chunk(p.matrix, p.in) {
			out = append(out, saturate(kernel.Dot(row, v)))
			if work != nil {
				work(len(row))
			}
		}
		return out, nil
	}

	// The first rows repeat after size columns, so the columns are added up first.
	size := 1 << bits.Len(uint(p.out-1))
	sums := resized(make([]float64, 0, 512), size)
	for i, f := range v {
		sums[i&(size-1)] += float64(f)
	}

	// This is the fast Walsh-Hadamard transform.
	for half := 1; half < size; half *= 2 {
		for start := 0; start < size; start += 2 * half {
			for i := start; i < start+half; i++ {
				sums[i], sums[i+half] = sums[i]+sums[i+half], sums[i]-sums[i+half]
			}
		}
	}

	unit := float64(p.unit())
	for _, sum := range sums[:p.out] {
		out = append(out, saturate(sum*unit))
	}
	return out, nil
}
