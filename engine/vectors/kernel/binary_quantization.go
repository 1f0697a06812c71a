package kernel

import "math/bits"

const (
	// Group is the number of vectors whose sign bits are interleaved in memory: the first word of each vector, then
	// the second, and so on.
	Group = 8
	// MaxSignWords is the maximum number of 64-bit words of sign bits per vector. The limit exists because bit counts
	// are accumulated in 8-bit lanes.
	MaxSignWords = 31
)

// Levels sets out[i] to the Hamming distance between q and vector i in groups. groups must hold complete interleaved
// groups of Group vectors.
func Levels(q, groups []uint64, out []uint16) {
	if len(q) == 0 || len(q) > MaxSignWords || len(groups)%(Group*len(q)) != 0 {
		panic("kernel: signs are not in whole groups")
	}
	if len(groups) > 0 {
		levels(q, groups, out[:len(groups)/len(q)])
	}
}

// AtMost sets bit i%64 of out[i/64] to whether levels[i] <= limit. There are 64 levels for each word of out, and
// none of them is above 32,767.
func AtMost(levels []uint16, limit uint16, out []uint64) {
	if len(out) > 0 {
		atMost(levels[:64*len(out)], min(limit, 1<<15-1), out)
	}
}

// flipWindow is the number of component pairs that a stage of RotatedSigns processes with one window of the table
// flips.
const flipWindow = 1024

// flips is a fixed pseudorandom table of float32 sign-bit masks for RotatedSigns. Changing it would change search
// results.
var flips = func() (f [2 * flipWindow]uint32) {
	state := uint64(1)
	for i := range f {
		state = state*6364136223846793005 + 1442695040888963407
		f[i] = uint32(state>>63) << 31
	}
	return f
}()

// RotatedSigns applies a fixed pseudorandom rotation to the quantized vector steps, and stores the sign bits of the
// leading components in out. For any two vectors, each bit differs with a probability of their angle divided by pi.
//
// scratch has two halves of equal length: a multiple of 64, and enough for the steps and for the bits of out. The
// rotation depends on that length. len(steps) is a multiple of Width.
func RotatedSigns(steps []int8, scratch []float32, out []uint64) {
	n := len(scratch) / 2
	isPadded := n%64 == 0 && len(steps)%Width == 0
	if !isPadded || len(steps) == 0 || len(out) == 0 {
		panic("kernel: steps are not padded")
	}

	from, to := scratch[:n:n], scratch[n:]
	widen(steps, from[:len(steps)])
	clear(from[len(steps):])

	// A stage turns each pair by 45 degrees, and deals the results out like cards. After log n stages, each component
	// has a part of all. That is not enough for vectors with few large components, which need a dozen more.
	for stage := range bits.Len(uint(n-1)) + 14 {
		for i := 0; i < n/2; i += flipWindow {
			pairs := min(flipWindow, n/2-i)
			// Each stage and each window uses another part of the table of pseudorandom sign flips.
			offset := (stage*23 + i/flipWindow*5) * Width % flipWindow
			mix(from[i:][:pairs], from[n/2+i:][:pairs], flips[offset:][:pairs], to[2*i:][:2*pairs])
		}
		from, to = to, from
	}

	signBits(from[:64*len(out)], out)
}
