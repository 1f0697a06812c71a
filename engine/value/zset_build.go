package value

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/radix"
	"github.com/laurocaetano/foxtail/engine/internal/scoreindex"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Sorted sets are built here from all their members at once. A function with the parameter did calls it with the
// number of steps since the last call, so that a long build can be suspended.

// stepBytes is the number of bytes of a member that cost one additional step of metered work.
const stepBytes = 256

func uncounted(int) {}

// SortMembers sorts members as a sorted set does: by score, then by name.
// The callback did receives the steps of work done, in batches.
func SortMembers(members []Scored, did func(steps int)) {
	// The radix sort is skipped if the scores already ascend.
	ordered := 1
	for ; ordered < len(members) && members[ordered-1].Score <= members[ordered].Score; ordered++ {
		if ordered%1024 == 0 {
			did(1024)
		}
	}
	if ordered < len(members) {
		keys := radix.Keys(len(members), func(i int) uint64 { return radix.FloatBits(members[i].Score) }, did)
		radix.Arrange(members, keys, did)
	}

	// The members are now in score order, so only the runs of equal scores remain to be sorted by name.
	for from, to := 0, 1; to <= len(members); to++ {
		if to%1024 == 0 {
			did(1024)
		}
		if to < len(members) && members[to].Score == members[from].Score {
			continue
		}
		if to-from > 1 {
			slices.SortFunc(members[from:to], func(a, b Scored) int {
				did(1 + min(len(a.Member), len(b.Member))/stepBytes)
				return strings.Compare(a.Member, b.Member)
			})
		}
		from = to
	}
}

// BuildZset builds a sorted set from distinct members. It sorts the slice and may keep its strings. If oneByOne is
// set, the result equals that of adding the members individually in sorted order. As in Redis, this matters only for a
// score of -0 in a large set: such a set starts as a listpack, which stores -0 as 0.
func (w *Workspace) BuildZset(members []Scored, oneByOne bool, did func(steps int)) Zset {
	SortMembers(members, did)
	s := w.Zset(keyspace.Record{}, false, nil)
	fit := w.packable(members)
	if fit == len(members) {
		for _, m := range members {
			s.pack = appendPair(s.pack, stringBytes(m.Member), m.Score)
		}
		packSetLen(s.pack, 2*len(members))
		did(len(members))
		return s
	}

	if oneByOne {
		dropZeroSigns(members[:fit])
	}
	s.z = loadBigZset(&w.Config.Seed, members, did)
	return s
}

// BigZsetOf returns the sorted set that results from adding members one by one, in the given order. It may keep their
// strings. ok is false if the result would be packed, or if a member is given twice.
func (w *Workspace) BigZsetOf(members []Scored, did func(steps int)) (s Zset, ok bool) {
	fit := w.packable(members)
	if fit == len(members) {
		return s, false
	}

	dropZeroSigns(members[:fit])
	z := &bigZset{seed: &w.Config.Seed}
	if !z.loadIndex(members, did) {
		return s, false
	}

	// The first fit members would have started in a listpack, which is converted to a tree as a whole. The others are
	// inserted one by one, so that the tree gets the same shape.
	SortMembers(members[:fit], did)
	z.order = loadScoreTree(members[:fit], did)
	for _, m := range members[fit:] {
		z.order.insert(m)
		did(1 + len(m.Member)/stepBytes)
	}
	return Zset{z: z, work: w}, true
}

// packable returns the length of the longest prefix of members that is within the listpack limits of a sorted set.
func (w *Workspace) packable(members []Scored) int {
	limits := &w.Config.Limits
	members = members[:min(len(members), limits.ZsetMaxListpackEntries)]
	for i := range members {
		if len(members[i].Member) > limits.ZsetMaxListpackValue {
			return i
		}
	}
	return len(members)
}

// dropZeroSigns turns scores of -0 into 0, as the packed form does.
func dropZeroSigns(members []Scored) {
	for i := range members {
		if members[i].Score == 0 {
			members[i].Score = 0
		}
	}
}

// loadBigZset builds a large sorted set from members that are distinct and already sorted.
func loadBigZset(seed *[4]uint64, members []Scored, did func(int)) *bigZset {
	z := &bigZset{seed: seed}
	z.loadIndex(members, did)
	z.order = loadScoreTree(members, did)
	return z
}

// loadIndex rebuilds the member-to-score index from the given members. It returns false if a member occurs twice.
func (z *bigZset) loadIndex(members []Scored, did func(int)) bool {
	// The keys come back sorted by hash. Bits is the hash, and At is the position in members.
	keys := radix.Keys(len(members), func(i int) uint64 {
		name := members[i].Member
		if len(name) >= stepBytes {
			did(len(name) / stepBytes)
		}
		return uint64(hashField(z.seed, stringBytes(name)))
	}, did)

	for last := 1; last < len(keys); last++ { // equal hashes must be in the order of their members
		if last%1024 == 0 {
			did(1024)
		}
		for i := last; i > 0 && keys[i-1].Bits == keys[i].Bits; i-- {
			switch strings.Compare(members[keys[i-1].At].Member, members[keys[i].At].Member) {
			case 0:
				return false
			case 1:
				keys[i-1], keys[i] = keys[i], keys[i-1]
			}
		}
	}

	counted := 0
	z.bytes = 0
	z.index = scoreindex.Load(len(keys), func(i int) scoreindex.Entry {
		m := &members[keys[i].At]
		z.bytes += len(m.Member) + scoreBytes
		// The work is reported once per 64 members, and at the end.
		if i%64 == 63 || i == len(keys)-1 {
			did(i%64 + 1 + (z.bytes-counted)/stepBytes)
			counted = z.bytes
		}
		return scoreindex.NewEntry(uint32(keys[i].Bits), m.Member, m.Score)
	})
	return true
}

// loadScoreTree builds the tree that inserting items in their order would build.
func loadScoreTree(items []Scored, did func(int)) scoreTree {
	t := scoreTree{token: new(cowToken)}
	// Ascending insertions split a leaf near its end, which leaves leafFill items in it.
	const leafFill = scoreLeafMax + 1 - scoreLeafEdge
	nodes := make([]*scoreNode, 0, len(items)/leafFill+1)
	for len(nodes) == 0 || len(items) > 0 {
		n := len(items)
		if n > scoreLeafMax {
			n = leafFill
		}
		leaf := leafOf(items[:n], n+n/8)
		nodes = append(nodes, &scoreNode{token: t.token, count: n, items: leaf})
		items = items[n:]
		did(n)
	}

	// Each round builds one level. A parent has a copy of its children, so the parents can reuse the array of nodes.
	for len(nodes) > 1 {
		parents := nodes[:0]
		for len(nodes) > 0 {
			n := len(nodes)
			if n > scoreKidsMax {
				n = (scoreKidsMax + 1) / 2
			}

			p := &scoreNode{token: t.token, kids: slices.Clone(nodes[:n]), first: make([]Scored, n)}
			for i, kid := range p.kids {
				p.count += kid.count
				if i > 0 || len(parents) > 0 { // the leftmost nodes have no lower bound
					p.first[i] = kid.least()
				}
			}
			parents, nodes = append(parents, p), nodes[n:]
		}
		nodes = parents
	}

	t.root = nodes[0]
	return t
}

// ZsetUnion accumulates the distinct members of several sorted sets, using a hash table to detect duplicates.
type ZsetUnion struct {
	Members []Scored // in the order of their arrival

	seed  *[4]uint64
	slots []uint64 // open addressing: hash<<32 | index in Members + 1; 0 is free
}

// ZsetUnion returns an empty union that is sized for the expected number of members.
func (w *Workspace) ZsetUnion(expected int) ZsetUnion {
	expected = min(expected, 1<<14) // a larger union grows in steps, between which its memory is checked
	u := ZsetUnion{Members: make([]Scored, 0, expected), seed: &w.Config.Seed}
	size := 8
	for size < 2*expected {
		size *= 2
	}
	u.slots = make([]uint64, size)
	return u
}

// Add appends a member unless the union has its name already. It returns the union's member of that name, which is
// valid until the next Add.
func (u *ZsetUnion) Add(m Scored, did func(steps int)) (member *Scored, isNew bool) {
	if 2*len(u.Members) >= len(u.slots) {
		u.grow(did)
	}
	hash, mask := uint64(hashField(u.seed, stringBytes(m.Member))), uint64(len(u.slots)-1)
	i := hash & mask
	for ; u.slots[i] != 0; i = (i + 1) & mask {
		if slot := u.slots[i]; slot>>32 == hash && u.Members[uint32(slot)-1].Member == m.Member {
			return &u.Members[uint32(slot)-1], false
		}
	}
	u.Members = append(u.Members, m)
	u.slots[i] = hash<<32 | uint64(len(u.Members))
	return &u.Members[len(u.Members)-1], true
}

// grow doubles the hash table, which uses linear probing. A slot has the hash in its upper 32 bits, and is 0 if free.
func (u *ZsetUnion) grow(did func(int)) {
	slots := make([]uint64, 2*len(u.slots))
	mask := uint64(len(slots) - 1)
	for part := range slices.Chunk(u.slots, 1024) {
		for _, slot := range part {
			if slot == 0 {
				continue
			}
			i := slot >> 32 & mask
			for slots[i] != 0 {
				i = (i + 1) & mask
			}
			slots[i] = slot
		}
		did(len(part))
	}
	u.slots = slots
}
