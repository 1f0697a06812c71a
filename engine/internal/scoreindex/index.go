// Package scoreindex maps the members of a large sorted set to their scores. The index refers to the strings that the
// sorted set's tree holds, so each member is stored once.
//
// The index uses linear hashing on the leading bits of a hash that the caller supplies: the number of buckets follows
// the number of members, and each bucket covers one range of hashes. A bucket is ordered by (hash, member), which is
// therefore the order of a scan. No result depends on the division into buckets, which may differ between replicas.
//
// Clones share buckets until either side changes them. One goroutine may read an index while another changes its clone.
package scoreindex

import (
	"math/bits"
	"slices"
)

// A bucket is added when the average bucket has more than loadMax members, and removed below loadMin.
const loadMin, loadMax = 16, 40

// Index maps members to scores.
type Index struct {
	// buckets is indexed by the leading bits of a hash in reverse order, so that a split appends the new bucket.
	buckets []*bucket
	// generation rises on both sides of a Clone. A bucket of an earlier generation may be shared, so its members
	// and scores never change.
	generation uint64
	count      int
}

// Load returns an index of n entries. at returns entry number i in the order of (hash, member), and is called once
// for each entry, in that order.
func Load(n int, at func(i int) Entry) Index {
	x := Index{buckets: make([]*bucket, n/loadMax+1), count: n}
	var buf [4 * loadMax]Entry
	run, i := buf[:0], 0 // run has the entries that were read and are in no bucket yet
	for from := uint64(0); from < 1<<32; {
		// Each round fills one bucket, whose hashes share their first depth bits. from advances to the bucket's end.
		place, depth := x.place(uint32(from))
		from += 1 << (32 - depth)
		for ; i < n && (len(run) == 0 || uint64(run[len(run)-1].hash) < from); i++ {
			run = append(run, at(i))
		}

		// The last entry read may lie beyond this bucket, and then stays in run for a later bucket.
		inside := len(run)
		if inside > 0 && uint64(run[inside-1].hash) >= from {
			inside--
		}
		x.buckets[place] = x.newBucket(run[:inside], 0)
		run = append(run[:0], run[inside:]...)
	}
	return x
}

// Clone returns a copy that shares all buckets until either side changes them.
func (x *Index) Clone() Index {
	x.generation++
	return Index{slices.Clone(x.buckets), x.generation, x.count}
}

// Len returns the number of members.
func (x *Index) Len() int { return x.count }

// place returns the number of the bucket for a hash, and how many leading bits the hashes in that bucket share.
func (x *Index) place(hash uint32) (place, depth int) {
	depth = bits.Len(uint(len(x.buckets)))
	half := 1 << ((depth - 1) & 31)
	place = int(bits.Reverse32(hash)) & (2*half - 1)
	// unsplit is -1 if the upper half of the bucket does not exist yet. A branch on that would be unpredictable.
	unsplit := (len(x.buckets) - 1 - (place | half)) >> (bits.UintSize - 1)
	return place &^ (half & unsplit), depth + unsplit
}

// Spot is the position of a member, or the position where an absent member belongs. It is valid until the index
// changes.
type Spot struct {
	hash, place, i uint32
}

// Find looks a member up. The entry is nil if the member is absent, and is otherwise valid until the index changes.
func (x *Index) Find(hash uint32, member []byte) (Spot, *Entry) {
	place, depth := x.place(hash)
	entries := x.buckets[place].entries
	i := lower(entries, hash, depth)
	for ; i < len(entries) && entries[i].hash == hash; i++ {
		if there := entries[i].Member(); there == string(member) {
			return Spot{hash, uint32(place), uint32(i)}, &entries[i]
		} else if there > string(member) {
			break
		}
	}
	return Spot{hash, uint32(place), uint32(i)}, nil
}

// Update changes the score of the member at a spot, and returns the member.
func (x *Index) Update(at Spot, score float64) string {
	e := &x.mutable(int(at.place), 0).entries[at.i]
	e.score = score
	return e.Member()
}

// Insert adds the member that Find has not found, and keeps its string.
func (x *Index) Insert(at Spot, member string, score float64) {
	b := x.mutable(int(at.place), 1)
	b.entries = b.entries[:len(b.entries)+1]
	copy(b.entries[at.i+1:], b.entries[at.i:])
	b.entries[at.i] = NewEntry(at.hash, member, score)
	x.count++
	if x.count > loadMax*len(x.buckets) {
		x.split()
	}
}

// Delete removes the member at a spot.
func (x *Index) Delete(at Spot) {
	b := x.mutable(int(at.place), 0)
	last := len(b.entries) - 1
	copy(b.entries[at.i:], b.entries[at.i+1:])
	b.entries[last] = Entry{}
	if b.entries = b.entries[:last]; cap(b.entries) > last+last/2+8 {
		x.replace(int(at.place), b.entries, 1)
	}
	x.count--
	if x.count < loadMin*(len(x.buckets)-1) {
		x.join()
	}
}

// split moves the upper half of the next bucket's range into a new bucket.
func (x *Index) split() {
	high := len(x.buckets)
	depth := bits.Len(uint(high)) - 1
	low := high - 1<<depth
	entries := x.buckets[low].entries
	cut := lower(entries, bits.Reverse32(uint32(high)), depth)
	x.buckets = append(x.buckets, x.newBucket(entries[cut:], 1))
	x.replace(low, entries[:cut], 1)
}

// join reverses the last split.
func (x *Index) join() {
	high := len(x.buckets) - 1
	last := x.buckets[high]
	b := x.mutable(high-1<<(bits.Len(uint(high))-1), len(last.entries))
	b.entries = append(b.entries, last.entries...)
	x.release(last)
	x.buckets[high] = nil
	if x.buckets = x.buckets[:high]; cap(x.buckets) > 4*high {
		x.buckets = slices.Clone(x.buckets)
	}
}

// Scan calls f for at least count members from the cursor on, if there are that many, and returns the next cursor. The
// cursor is a hash, and is 0 at the start and at the end. Members with the same hash are visited in one call.
func (x *Index) Scan(cursor uint64, count int, f func(member string, score float64)) uint64 {
	for last := uint32(0); cursor < 1<<32; {
		place, depth := x.place(uint32(cursor))
		entries := x.buckets[place].entries
		entries = entries[lower(entries, uint32(cursor), depth):]
		prefetchMembers(entries[:min(max(count, 0), len(entries))])
		for _, e := range entries {
			if count <= 0 && e.hash != last {
				return uint64(e.hash)
			}
			f(e.Member(), e.score)
			last = e.hash
			count--
		}
		// The hashes of a bucket share their first depth bits. Incrementing that prefix gives the start of the next
		// bucket.
		cursor = (cursor>>(32-depth) + 1) << (32 - depth)
	}
	return 0
}
