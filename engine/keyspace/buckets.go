package keyspace

import (
	"bytes"
	"math/bits"
	"slices"
	"sort"
)

// buckets partitions all possible keys into ranges. Each range has a bucket with the handles of the keys that have not
// been inserted into the ordered tree yet.
type buckets struct {
	// all is sorted by lower bound. The first bucket covers every key below the bound of the second.
	all    []bucket
	prefix []byte // prefix is the common prefix of the lower bounds of all buckets except the first.
	// words holds the eight bytes that follow prefix in each lower bound. Most searches compare only these words.
	words []uint64
	bytes int // bytes is the memory allocated for the handle slices of all buckets.
}

// A bucket is an append-only list of record handles for one key range. A handle is appended when its key is added, and
// again when the key is deleted or moved, so the live handles are those that occur an odd number of times. This lets a
// snapshot share the list, and finding the live handles reads no records.
type bucket struct {
	low     []byte
	handles []handle
	n       int32 // number of live keys
	sorted  bool  // handles has each key once, in order
	// draining is true once sortSome has arranged the handles in descending order. Keys that are added later follow
	// in any order, which only makes their insertion into the tree slower.
	draining bool
}

// bucketMax is the maximum number of handles in a bucket. It bounds the delay of an ordered iteration, which must
// first insert the keys of one or two buckets into the tree.
const bucketMax = 1024

// noBuckets returns the initial state: a single empty bucket that covers all keys.
func noBuckets() buckets { return buckets{all: make([]bucket, 1), words: make([]uint64, 1)} }

// find returns the number of the bucket that key belongs to.
func (t *buckets) find(key []byte) int { return t.findAmong(key, 0, len(t.all)) }

// findAmong returns the index of the bucket whose range contains key. It searches only the buckets [first, first+n).
func (t *buckets) findAmong(key []byte, first, n int) int {
	if n == 1 {
		return first
	}
	// The bounds between the buckets share t.prefix, so a key without that prefix sorts before or after all of them.
	if p := len(t.prefix); len(key) < p || string(key[:p]) != string(t.prefix) {
		if bytes.Compare(key, t.prefix) < 0 {
			return first
		}
		return first + n - 1
	}

	// This binary search compares only the eight bytes after the prefix. notAbove returns a mask, which avoids a
	// branch.
	word, words, i := wordOf(key, len(t.prefix)), t.words, first
	for n > 1 {
		half := n / 2
		i += half & notAbove(words[i+half], word)
		n -= half
	}
	if words[i] != word {
		return i
	}

	// The eight bytes are equal, so the whole bounds must decide.
	return first + sort.Search(i-first, func(j int) bool { return bytes.Compare(t.all[first+j+1].low, key) > 0 })
}

// notAbove returns -1 if a <= b, else 0. It has no branch, which the processor would guess wrong every other time.
func notAbove(a, b uint64) int {
	_, borrow := bits.Sub64(b, a, 0)
	return int(borrow) - 1
}

// insert splits the range of bucket i by adding an empty bucket for each lower bound in lows. REQUIRES: the bounds
// ascend and lie inside the range of bucket i.
func (t *buckets) insert(i int, lows [cutParts - 1][]byte) {
	var added [len(lows)]bucket
	var words [len(lows)]uint64
	for j, low := range lows {
		added[j].low = low
		words[j] = wordOf(low, len(t.prefix))
	}
	t.all = slices.Insert(t.all, i+1, added[:]...)
	t.words = slices.Insert(t.words, i+1, words[:]...)

	// t.words holds the eight bytes after the bounds' common prefix, so a new prefix changes all words. The first
	// bucket has no lower bound.
	low := t.all[1].low
	if prefix := low[:commonPrefix(low, t.all[len(t.all)-1].low)]; !bytes.Equal(prefix, t.prefix) {
		t.prefix = prefix
		for i, b := range t.all {
			t.words[i] = wordOf(b.low, len(prefix))
		}
	}
}

// join merges the empty bucket i with its empty neighbours, so that ordered iterations visit few empty buckets.
func (t *buckets) join(i int) {
	if i+1 < len(t.all) && t.all[i+1].n == 0 {
		t.remove(i + 1)
	}
	if i > 0 && t.all[i-1].n == 0 {
		t.remove(i)
	}
}

// remove deletes the empty bucket i. The preceding bucket takes over its key range.
func (t *buckets) remove(i int) {
	t.setHandles(&t.all[i], nil)
	t.all, t.words = slices.Delete(t.all, i, i+1), slices.Delete(t.words, i, i+1)
}

func (t *buckets) setHandles(b *bucket, handles []handle) {
	t.bytes += 4 * (cap(handles) - cap(b.handles))
	b.handles = handles
}

// note appends handle h to bucket b to record that a key was added (change is 1) or removed (change is -1).
func (t *buckets) note(b *bucket, h handle, change int32) {
	if len(b.handles) == cap(b.handles) {
		room := min(2*len(b.handles)+2, bucketMax)
		t.setHandles(b, append(make([]handle, 0, room), b.handles...))
	}
	b.handles = append(b.handles, h)
	b.n += change
	b.sorted = false
}

// appendKeys appends the handles of the bucket's live keys to dst, in the order of the bucket's list.
func (b *bucket) appendKeys(dst []handle) []handle {
	if int(b.n) == len(b.handles) {
		return append(dst, b.handles...)
	}

	// A handle is appended when its key is added, and again when the key is removed. The live handles are therefore
	// those that occur an odd number of times. A table with multiplicative hashing and linear probing tracks the
	// parity.
	const size = 4 * bucketMax
	var (
		table  [size]handle // by a hash of the handle
		isOdd  [size]bool
		places [bucketMax]uint16
	)
	for i, h := range b.handles {
		at := h * 0x9e3779b1 / (1 << 32 / size)
		for table[at] != h && table[at] != 0 {
			at = (at + 1) % size
		}
		table[at], isOdd[at], places[i] = h, !isOdd[at], uint16(at)
	}
	for _, at := range places[:len(b.handles)] {
		if isOdd[at] {
			dst, isOdd[at] = append(dst, table[at]), false
		}
	}
	return dst
}

// memory estimates the bytes that the buckets occupy, assuming lower bounds of typical length.
func (t *buckets) memory() int { return t.bytes + 80*cap(t.all) }
