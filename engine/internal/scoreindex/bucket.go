package scoreindex

import (
	"slices"
	"sort"
	"sync"
	"unsafe"
)

// Entry is a member with its hash and score. The string is taken apart so that its length and the hash share a word.
type Entry struct {
	text       *byte
	size, hash uint32
	score      float64
}

// NewEntry returns an entry that keeps the member's string. REQUIRES: the member is shorter than 4 GiB.
func NewEntry(hash uint32, member string, score float64) Entry {
	return Entry{unsafe.StringData(member), uint32(len(member)), hash, score}
}

// Member returns the member without a copy.
func (e *Entry) Member() string { return unsafe.String(e.text, e.size) }

// Score returns the member's score.
func (e *Entry) Score() float64 { return e.score }

type bucket struct {
	entries    []Entry // the spare capacity is zero, so that it keeps no removed member alive
	generation uint64
}

// capacities are the numbers of entries that fill size classes of Go's allocator.
var capacities = [...]int{2, 4, 8, 16, 21, 26, 31, 37, 42, 47, 53, 63, 74, 85, 95, 111}

// unused has empty buckets of each capacity. Buckets grow in small steps. As garbage, the outgrown ones would leave
// holes between the live buckets, which stay resident.
var unused [len(capacities)]sync.Pool

// newBucket returns a bucket with a copy of the entries and room for more.
func (x *Index) newBucket(entries []Entry, more int) (b *bucket) {
	n := len(entries) + more
	capacity := n + n/4
	if class, _ := slices.BinarySearch(capacities[:], n); class < len(capacities) {
		capacity = capacities[class]
		b, _ = unused[class].Get().(*bucket)
	}
	if b == nil {
		b = &bucket{entries: make([]Entry, 0, capacity)}
	}
	b.entries, b.generation = append(b.entries, entries...), x.generation
	return b
}

// release recycles a bucket that x no longer has, unless a clone may have it.
func (x *Index) release(b *bucket) {
	if class, ok := slices.BinarySearch(capacities[:], cap(b.entries)); ok && b.generation == x.generation {
		clear(b.entries)
		b.entries = b.entries[:0]
		unused[class].Put(b)
	}
}

// replace puts a new bucket at a place. The entries may be part of the old bucket.
func (x *Index) replace(place int, entries []Entry, more int) {
	old := x.buckets[place]
	x.buckets[place] = x.newBucket(entries, more)
	x.release(old)
}

// mutable returns the bucket at a place, after copying it if a clone shares it or it has no room for more entries.
func (x *Index) mutable(place, more int) *bucket {
	if b := x.buckets[place]; b.generation != x.generation || len(b.entries)+more > cap(b.entries) {
		x.replace(place, b.entries, more)
	}
	return x.buckets[place]
}

// expected returns the likely position of a hash among n evenly spread hashes that share depth leading bits.
func expected(n int, hash uint32, depth int) int {
	return int(uint64(hash<<(depth&31)) * uint64(n) >> 32)
}

// lower returns the position of the first entry whose hash is at least hash.
func lower(entries []Entry, hash uint32, depth int) int {
	if len(entries) > 3*loadMax { // the hashes are not spread evenly, as when members arrive in the order of a scan
		return sort.Search(len(entries), func(i int) bool { return entries[i].hash >= hash })
	}
	i := expected(len(entries), hash, depth)
	for i < len(entries) && entries[i].hash < hash {
		i++
	}
	for i > 0 && entries[i-1].hash >= hash {
		i--
	}
	return i
}
