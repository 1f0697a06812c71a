package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// The machine of a voter is cloned, and the clone is forgotten. Later, the two nodes that have a write stop together. A
// clone that still had its identity would then elect a leader with the third voter, and the write would be lost.
func TestForgottenCloneLosesNoWrite(t *testing.T) {
	tier.Medium(t)
	for offset := range tier.Size(3, 6, 60) {
		l := layout{mode: Always, nodes: 3, shards: offset/3%2 == 1, seedOffset: offset}
		play(t, l, func(s scenario) {
			s.disaster = true // A node may give up its files.
			leader, a, b := s.voters(1)
			voters := []*proc{leader, a, b}
			original, holder, behind := voters[offset%3], voters[(offset+1)%3], voters[(offset+2)%3]
			id := original.stats.NodeID

			clone := s.procs[slices.IndexFunc(s.procs, func(p *proc) bool { return !p.used && p.shard == 0 })]
			clone.use(original.fs.Clone())
			clone.start("join")
			s.connect(leader).fill()
			s.until("the clone has joined as a new member", healLimit, func() bool {
				return clone.stats.NodeID != id && s.settled()
			})
			if original.stats.NodeID != id || len(clone.stats.Asides) != 1 {
				s.failf("the original must keep its identity, and the clone its former files\n%s", s.describe())
			}

			behind.crash(false)
			ofShard2 := slices.DeleteFunc(slices.Clone(s.procs), func(p *proc) bool { return !p.used || p.shard != 2 })
			s.requireService(append(ofShard2, original, holder)...)
			s.connect(holder).expect(history.OK, "SET", "precious", "1")
			original.crash(false)
			holder.crash(false)
			behind.start("join")
			s.runFor(5 * time.Second)
			if l := s.leader(1); l != nil {
				s.failf("node %d leads without the acknowledged write", l.i)
			}

			original.start("join")
			holder.start("join")
			s.until("all nodes have caught up", healLimit, s.settled)
			s.connect(clone).expect("2", "INCR", "precious")
		})
	}
}
