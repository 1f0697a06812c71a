package value

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// bigZset is a sorted set of many members: a tree in the order of scores, and a table
// with the score of each member.
type bigZset struct {
	index *fieldTable // from member to score, in 8 bytes
	order *scoreTree
}

func newBigZset(seed *[4]uint64) *bigZset {
	return &bigZset{index: newFieldTable(seed), order: newScoreTree()}
}

// Clone returns a copy that shares all nodes until either side changes them.
func (z *bigZset) Clone() keyspace.Object {
	return &bigZset{index: z.index.clone(), order: z.order.clone()}
}

// Bytes estimates the memory by the lengths of the members alone.
func (z *bigZset) Bytes() int { return 2*z.index.bytes + 56*z.index.count + 256 }

func (z *bigZset) len() int { return z.index.count }

// least appends the members with the lowest scores to dst, up to its capacity.
func (z *bigZset) least(dst []string) []string {
	z.order.ascend(0, func(x Scored) bool {
		dst = append(dst, x.Member)
		return len(dst) < cap(dst)
	})
	return dst
}

func (z *bigZset) score(member []byte) (float64, bool) {
	b, ok := z.index.get(member)
	if !ok {
		return 0, false
	}
	return scoreOf(b), true
}

func scoreOf(value []byte) float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(value))
}

// set stores the score of a member and reports whether the member is new.
func (z *bigZset) set(member []byte, score float64) bool {
	old, found := z.score(member)
	z.put(ZsetSpot{Score: old, Found: found}, member, score)
	return !found
}

// put stores the score of a member that has been looked up.
func (z *bigZset) put(old ZsetSpot, member []byte, score float64) {
	name := ""
	if old.Found {
		if old.Score == score {
			return
		}
		// The tree keeps the string that it has: no need for another copy.
		name = z.order.take(Scored{old.Score, string(member)})
	} else {
		name = string(member)
	}
	var value [8]byte
	binary.LittleEndian.PutUint64(value[:], math.Float64bits(score))
	z.index.set(member, value[:])
	z.order.insert(Scored{score, name})
}

// delete removes a member and reports whether it was there.
func (z *bigZset) delete(member []byte) bool {
	score, found := z.score(member)
	if !found {
		return false
	}
	z.index.delete(member)
	z.order.delete(Scored{score, string(member)})
	return true
}

// deleteRange removes n members from a rank on.
func (z *bigZset) deleteRange(rank, n int) {
	if n == z.len() {
		*z = *newBigZset(z.index.seed)
		return
	}
	left := z.len() - n
	reloads := n >= 16 && left <= 2*n && z.index.bytes <= 128*z.len() // a new index is cheaper than so many removals
	for n > 0 {
		run := z.order.removable(rank, n)
		for i := 0; i < len(run) && !reloads; i++ {
			z.index.delete(stringBytes(run[i].Member))
		}
		z.order.takeRun(run[0], len(run))
		n -= len(run)
	}
	if reloads {
		z.index, _ = loadIndex(z.index.seed, (&Zset{z: z}).Range(0, left, uncounted), uncounted)
	}
}
