package sim

import (
	"maps"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// A long script holds up the entries after it at all nodes, which then apply those entries from their backlogs.
func TestCheckerKnowsTheOwnerAtEntriesOfABacklog(t *testing.T) {
	tier.Medium(t)
	play(t, twoShards, func(s scenario) {
		c := s.connect(s.leader(1))
		for _, to := range []uint32{otherShard, sessionsGroup} {
			c.expect(history.Null, "EVAL", "redis.call('incr', 'n') for i = 1, 1000 do end", "0")
			metadata := s.leader(0)
			metadata.post(func() {
				metadata.node.Places().WantMove(0, to, func(_ cluster.Move, err error) {
					s.trace.add(metadata.i, "move", "%v", err)
				})
			})
			s.until("the move is recorded", healLimit, func() bool { return metadata.node.Places().ShardOf(0) == to })
		}
		c.expect("3", "INCR", "n")
		c.expect("4", "INCR", "n") // The entry before has ended now.

		want := map[uint32][]bool{sessionsGroup: {true, false, true}, otherShard: {false, true, false}}
		for _, b := range s.withSessions() {
			if got := s.ownershipPeriods(b, "n"); !slices.Equal(got, want[b.group]) {
				s.failf("shard %d has owned the key in the periods %v, want %v", b.group, got, want[b.group])
			}
		}
	})
}

// ownershipPeriods returns whether a shard has owned a key, for each period between two handovers. It fails the run if
// an entry lacks its record. Only the last entry may still be open.
func (s scenario) ownershipPeriods(b *stateChecker, key string) (periods []bool) {
	for _, index := range slices.Sorted(maps.Keys(b.entries)) {
		if b.entries[index].parts == nil && index < b.last {
			s.failf("shard %d has no record of the ownership at entry %d", b.group, index)
		}
		if isOwned, isKnown := b.ownedDuring(index, key); isKnown {
			periods = append(periods, isOwned)
		}
	}
	return slices.Compact(periods)
}
