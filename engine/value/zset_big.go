package value

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/room"
	"github.com/laurocaetano/foxtail/engine/internal/scoreindex"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// bigZset is a sorted set of many members: a tree in the order of scores, and an index with the score of each member.
// Both refer to the same strings.
type bigZset struct {
	seed  *[4]uint64
	index scoreindex.Index
	order scoreTree
	bytes int // total length of the members, plus scoreBytes per member
}

const scoreBytes = 8

func newBigZset(seed *[4]uint64) *bigZset {
	return &bigZset{seed: seed, index: scoreindex.Load(0, nil), order: newScoreTree()}
}

// Clone returns a copy that shares all nodes until either side changes them.
func (z *bigZset) Clone() keyspace.Object {
	return &bigZset{seed: z.seed, index: z.index.Clone(), order: z.order.clone(), bytes: z.bytes}
}

// Bytes estimates the memory by the lengths of the members alone.
func (z *bigZset) Bytes() int { return bigZsetBytes(z.len(), z.bytes) }

func bigZsetBytes(count, bytes int) int { return 2*bytes + 56*count + 256 }

// Footprint estimates the heap memory from the state that all replicas share. It assumes the average spare capacity.
func (z *bigZset) Footprint() int {
	return 240 + z.len()*(58+room.Allocated(z.bytes/max(z.len(), 1)-scoreBytes))
}

func (z *bigZset) len() int { return z.index.Len() }

// least appends the members with the lowest scores to dst, up to its capacity.
func (z *bigZset) least(dst []string) []string {
	z.order.ascend(0, func(x Scored) bool {
		dst = append(dst, x.Member)
		return len(dst) < cap(dst)
	})
	return dst
}

func (z *bigZset) find(member []byte) ZsetSpot {
	at, e := z.index.Find(hashField(z.seed, member), member)
	if e == nil {
		return ZsetSpot{at: at}
	}
	return ZsetSpot{Score: e.Score(), Found: true, at: at}
}

func scoreOf(value []byte) float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(value))
}

// put stores the score of a member that has been looked up.
func (z *bigZset) put(old ZsetSpot, member []byte, score float64) {
	if !old.Found {
		z.insert(old, Scored{score, string(member)})
	} else if old.Score != score {
		name := z.index.Update(old.at, score)
		z.order.delete(Scored{old.Score, name}, 1)
		z.order.insert(Scored{score, name})
	}
}

// insert adds a new member at the spot that find returned. It keeps the member's string without copying it.
func (z *bigZset) insert(spot ZsetSpot, x Scored) {
	z.index.Insert(spot.at, x.Member, x.Score)
	z.order.insert(x)
	z.bytes += len(x.Member) + scoreBytes
}

// delete removes a member and reports whether it was there.
func (z *bigZset) delete(member []byte) bool {
	at, e := z.index.Find(hashField(z.seed, member), member)
	if e == nil {
		return false
	}
	z.order.delete(Scored{e.Score(), e.Member()}, 1)
	z.index.Delete(at)
	z.bytes -= len(member) + scoreBytes
	return true
}

// deleteRange removes n members from a rank on.
func (z *bigZset) deleteRange(rank, n int) {
	if n == z.len() {
		*z = *newBigZset(z.seed)
		return
	}

	left := z.len() - n
	// Rebuilding the index hashes every remaining member. That is chosen if at least a third of the members go, and the
	// members are short on average.
	reloads := n >= 16 && left <= 2*n && z.bytes <= 128*z.len() // a new index is cheaper than so many removals
	for n > 0 {
		// Each round removes consecutive members of one leaf. The later members move up, so rank stays the same.
		run := z.order.removable(rank, n)
		for i := 0; i < len(run) && !reloads; i++ {
			z.index.Delete(z.find(run[i].Bytes()).at)
			z.bytes -= len(run[i].Member) + scoreBytes
		}
		z.order.delete(run[0], len(run))
		n -= len(run)
	}
	if reloads {
		z.loadIndex((&Zset{z: z}).Range(0, left, uncounted), uncounted)
	}
}
