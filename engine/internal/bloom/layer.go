package bloom

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
)

const (
	// BytesMax limits the bit arrays of one filter. The greatest capacity fits with an error rate of 0.000001.
	BytesMax = 4 << 30

	// An error rate can be halved 1,074 times before it becomes zero, and each halving adds one hash function. So no
	// filter that commands have built reaches these two limits.
	layersMax = 1100
	hashesMax = 1100

	// countMax keeps sums of capacities and of item counts from overflowing.
	countMax = 1 << 47
)

// Redis computes with these constants of 15 digits, and the exact values would give other sizes.
const (
	ln2        = 0.693147180559945
	ln2Squared = 0.480453013918201
)

// Layer has the parameters of one fixed-size Bloom filter, as Redis stores them.
type Layer struct {
	Capacity    uint64
	Count       uint64 // Count is the number of items added to the layer.
	ErrorRate   float64
	BitsPerItem float64
	Hashes      uint64
	Bits        uint64
	Log2Bits    uint64 // if not 0, only the first 2^Log2Bits bits are used
	Bytes       uint64
}

func hashesFor(bitsPerItem float64) float64 { return math.Ceil(ln2 * bitsPerItem) }

// planLayer sizes an empty layer. Without flagExactSize, the size is rounded up to a power of two, and the capacity
// grows accordingly.
func planLayer(capacity uint64, errorRate float64, flags uint64) (Layer, error) {
	if capacity == 0 || !(errorRate > 0 && errorRate < 1) {
		return Layer{}, ErrParameters
	}

	// An optimal Bloom filter with the error rate p needs -ln(p) / ln(2)^2 bits per item.
	l := Layer{Capacity: capacity, ErrorRate: errorRate, BitsPerItem: -exactmath.Log(errorRate) / ln2Squared}
	needed := float64(float64(capacity) * l.BitsPerItem)
	if needed > 8*BytesMax {
		return Layer{}, ErrTooLarge
	}

	bits := max(uint64(needed), 1)
	if flags&flagExactSize == 0 {
		l.Log2Bits = uint64(max(math.Ilogb(needed)+1, 0))
		bits = 1 << l.Log2Bits
		l.Capacity += exactmath.Uint64(math.Floor(float64(bits)-needed) / l.BitsPerItem)
	}

	// The size is rounded up to whole 64-bit words.
	l.Bytes = (bits + 63) / 64 * 8
	l.Bits, l.Hashes = 8*l.Bytes, uint64(hashesFor(l.BitsPerItem))
	return l, nil
}

// isValid reports whether the layer's parameters keep lookups within the bit array and within bounded time. Unlike
// current versions of Redis, it accepts unused trailing bits, which early versions of the Redis module wrote.
func (l *Layer) isValid() bool {
	isRateValid := l.ErrorRate > 0 && l.ErrorRate < 1
	areHashesBounded := l.Hashes >= 1 && l.Hashes <= hashesMax
	if !isRateValid || !areHashesBounded {
		return false
	}

	hashesMatch := float64(l.Hashes) == hashesFor(l.BitsPerItem)
	bitsFit := l.Bytes <= BytesMax && l.Bits > 0 && l.Bits <= 8*l.Bytes
	log2BitsFit := l.Log2Bits < 64 && 1<<l.Log2Bits <= l.Bits
	countsFit := l.Capacity <= countMax && l.Count <= countMax
	return hashesMatch && bitsFit && log2BitsFit && countsFit
}

// layer is one fixed-size Bloom filter within a Filter: its parameters and its bit array.
type layer struct {
	Layer
	array bitArray
}

func (l *layer) position(h hash, i uint64) uint64 {
	if l.Log2Bits > 0 {
		return (h.start + i*h.stride) & (1<<l.Log2Bits - 1)
	}
	return (h.start + i*h.stride) % l.Bits
}

func (l *layer) contains(h hash) bool {
	for i := range l.Hashes {
		if !l.array.isSet(l.position(h, i)) {
			return false
		}
	}
	return true
}
