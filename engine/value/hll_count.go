package value

import (
	"bytes"
	"sync"
)

// hllCounts caches recent cardinality estimates. Redis caches the estimate inside the value, but here a read must not
// modify the value. An entry is used only for a HyperLogLog with identical bytes, so the cache never changes a result.
// It takes less than 1 MiB.
var hllCounts [64]struct {
	sync.Mutex
	of    []byte
	count int64
}

// CountHLL estimates the number of distinct elements in the HyperLogLog b. ok is false if b is corrupt. The key is
// used only to select a cache entry. CountHLL is safe for concurrent use.
func CountHLL(key, b []byte) (count int64, ok bool) {
	const cachedMin, keyBytesMax = 64, 128
	if len(b) < cachedMin || len(b) > hllDenseBytes {
		return hllEstimate(b)
	}
	entry := &hllCounts[murmur64(key[max(len(key)-keyBytesMax, 0):], 0)%uint64(len(hllCounts))]
	entry.Lock()
	defer entry.Unlock()
	if bytes.Equal(entry.of, b) {
		return entry.count, true
	}
	if count, ok = hllEstimate(b); ok {
		entry.of, entry.count = append(entry.of[:0], b...), count
	}
	return count, ok
}

// hllEstimate returns the estimated cardinality of the HyperLogLog b. ok is false if b is corrupt.
func hllEstimate(b []byte) (count int64, ok bool) {
	// The encoding byte follows the magic "HYLL".
	if b[4] == hllDense {
		var u HLLUnion
		u.Add(b)
		return u.Count(), true
	}

	var histogram [64]int
	registers := 0
	for pos := hllHead; pos < len(b); {
		value, n, size := hllOpcode(b, pos)
		registers += n
		if size == 0 || registers > hllRegisters {
			return 0, false
		}
		histogram[value] += n
		pos += size
	}
	if registers != hllRegisters {
		return 0, false
	}
	return hllCount(&histogram), true
}
