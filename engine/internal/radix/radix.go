// Package radix sorts items by 64-bit keys without comparing the items. The sort is stable, takes linear time, and
// reports its progress, so that a long sort can be suspended.
package radix

import (
	"math"
	"math/bits"
	"slices"
)

// Key is the sort key of the item with the index At.
type Key struct {
	Bits uint64
	At   int
}

const (
	insertionMax = 24   // Up to insertionMax keys are sorted by insertion sort.
	digitBitsMax = 10   // digitBitsMax limits the bits that one radix pass sorts by.
	chunk        = 1024 // chunk is the number of keys between two progress reports.
)

// FloatBits maps f to an integer sort key that preserves the order of floats. 0 and -0 have the same key, and NaN has
// the lowest.
func FloatBits(f float64) uint64 {
	switch {
	case f == 0:
		return 1 << 63
	case math.IsNaN(f):
		return 0
	}
	b := math.Float64bits(f)
	return b ^ (uint64(int64(b)>>63) | 1<<63)
}

// Keys returns the sort keys of n items in ascending order, where key(i) is the key of item i. The sort is stable. The
// progress callback, did, receives the number of keys processed since its last call.
func Keys(n int, key func(i int) uint64, did func(int)) []Key {
	if n <= insertionMax {
		keys := make([]Key, n)
		for i := range keys {
			keys[i] = Key{key(i), i}
		}
		insert(keys)
		did(n)
		return keys
	}

	// The second half of the allocation is scratch space for distribute.
	both := make([]Key, 2*n)
	for i := range n {
		both[i] = (Key{key(i), i})
		if i%chunk == chunk-1 {
			did(chunk)
		}
	}
	distribute(both[:n], both[n:], did)
	return both[:n:n]
}

// distribute sorts keys by the highest bits in which they differ, and then sorts each bucket.
func distribute(keys, spare []Key, did func(int)) {
	low, high := uint64(math.MaxUint64), uint64(0)
	for part := range slices.Chunk(keys, chunk) {
		for _, k := range part {
			low, high = min(low, k.Bits), max(high, k.Bits)
		}
		did(len(part))
	}
	if low == high {
		return
	}

	// This is a counting sort. next[i] first holds the size of bucket i, then the bucket's next free position, and
	// finally the bucket's end.
	shift := uint(max(bits.Len64(high-low)-min(bits.Len(uint(len(keys))), digitBitsMax), 0)) & 63
	var room [1 << digitBitsMax]uint32
	next := room[:(high-low)>>shift+1]
	for i, k := range keys {
		spare[i] = k
		next[(k.Bits-low)>>shift]++
		if i%chunk == chunk-1 {
			did(chunk)
		}
	}

	sum := uint32(0)
	for i, n := range next {
		next[i], sum = sum, sum+n
	}

	for i, k := range spare[:len(keys)] {
		at := &next[(k.Bits-low)>>shift]
		keys[*at] = k
		*at++
		if i%chunk == chunk-1 {
			did(chunk)
		}
	}

	from, sorted := uint32(0), uint32(0) // one insertion sort handles consecutive small buckets
	for _, to := range next {
		if to-from > insertionMax {
			insert(keys[sorted:from])
			distribute(keys[from:to], spare, did)
			sorted = to
		}
		from = to
	}
	insert(keys[sorted:])
}

func insert(keys []Key) {
	for i := 1; i < len(keys); i++ {
		k, j := keys[i], i
		for ; j > 0 && keys[j-1].Bits > k.Bits; j-- {
			keys[j] = keys[j-1]
		}
		keys[j] = k
	}
}

// Arrange puts items into the order of their keys, in place. It overwrites Key.At.
func Arrange[T any](items []T, keys []Key, did func(int)) {
	moves := 0
	for i := range keys {
		if keys[i].At == i {
			continue
		}

		// Rotate the cycle of the permutation that begins at i. Setting At to its own index marks a position as done.
		first, to := items[i], i
		for from := keys[to].At; from != i; from = keys[to].At {
			items[to], keys[to].At = items[from], to
			to = from
			moves++
			if moves%chunk == 0 {
				did(chunk)
			}
		}
		items[to], keys[to].At = first, to
	}
}
