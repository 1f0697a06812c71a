package sim

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Deep runs check two invariants of membership changes directly (C41, C42). A run that breaks one of them seldom has
// the further faults that turn the violation into a lost write.

// memberChecker remembers the members of each group after each entry, as the first node has reported them.
type memberChecker struct {
	w       *world
	members map[memberSet][]uint64
	leaders map[uint64]uint64 // the leaders of group 0, by term
}

func newMemberChecker(w *world) *memberChecker {
	return &memberChecker{w: w, members: map[memberSet][]uint64{}, leaders: map[uint64]uint64{}}
}

// check fails the run if a group has other members at this node than it had at another node after the same
// entry, or if a term of group 0 has two leaders.
func (c *memberChecker) check(p *proc, g *nodestatus.Group) {
	w := c.w
	if g.Group == 0 && g.Role == "leader" {
		if was := c.leaders[g.Term]; was != 0 && was != p.stats.Number {
			w.failf("C42: group 0: term %d has two leaders, numbers %d and %d", g.Term, was, p.stats.Number)
		}
		c.leaders[g.Term] = p.stats.Number
	}
	if w.disaster || g.Applied <= 1 || g.Group > 0 && w.forgets() {
		return
	}

	var voters, outgoing, learners []uint64
	for _, m := range g.Members {
		if m.Voter {
			voters = append(voters, m.Number)
		}
		if m.Leaves {
			outgoing = append(outgoing, m.Number)
		}
		if !m.Voter && !m.Leaves {
			learners = append(learners, m.Number)
		}
	}
	c.compare(p, memberSet{"voters", g.Group, g.Applied}, voters)
	c.compare(p, memberSet{"outgoing voters", g.Group, g.Applied}, outgoing)
	// A snapshot lists its receiver as a learner, even if the log adds that learner only later.
	if !slices.Contains(learners, p.stats.Number) {
		c.compare(p, memberSet{"learners", g.Group, g.Applied}, learners)
	}
}

// memberSet names the members that have one role in a group after one entry.
type memberSet struct {
	role  string
	group uint32
	index uint64
}

// compare fails the run if got differs from the members that another node has reported.
func (c *memberChecker) compare(p *proc, set memberSet, got []uint64) {
	if was, isSame := c.record(set, got); !isSame {
		c.w.failf("C42: group %d: after entry %d, the %s are %v at node %d, and were %v", set.group, set.index,
			set.role, got, p.i, was)
	}
}

// record stores the members in got. It returns the members of earlier reports, and whether got agrees with them.
//
// The receiver of a snapshot may pass that snapshot on, with itself as an early learner. Either report may therefore
// have an extra learner that a later entry adds.
func (c *memberChecker) record(set memberSet, got []uint64) (was []uint64, isSame bool) {
	was, isKnown := c.members[set]
	if !isKnown || slices.Equal(was, got) {
		c.members[set] = got
		return got, true
	}
	if set.role != "learners" {
		return was, false
	}

	isLater := func(index uint64) bool { return index > set.index }
	isEarlier := func(index uint64) bool { return index < set.index }
	got = slices.DeleteFunc(slices.Clone(got), func(number uint64) bool {
		return !slices.Contains(was, number) && c.hasListed(set.group, number, isLater)
	})
	// A learner of an earlier entry is no early learner, but one that the present node has lost.
	common := slices.DeleteFunc(slices.Clone(was), func(number uint64) bool {
		isAddedLater := c.hasListed(set.group, number, isLater) && !c.hasListed(set.group, number, isEarlier)
		return !slices.Contains(got, number) && isAddedLater
	})
	c.members[set] = common
	return was, slices.Equal(common, got)
}

// hasListed reports whether a node has reported a member of a group, after an entry whose index matches.
func (c *memberChecker) hasListed(group uint32, number uint64, matches func(index uint64) bool) bool {
	for set, members := range c.members {
		if set.group == group && matches(set.index) && slices.Contains(members, number) {
			return true
		}
	}
	return false
}

// checkInterruptedLog examines the log that a power failure could have left shortly before this moment. It fails the
// run if that log has two membership changes after its commit index, because the node could then win an election with
// the votes of former members.
func (p *proc) checkInterruptedLog(r *rand.Rand) {
	fs := p.fs.Clone()
	report, err := wal.Check(fs, "data")
	if err != nil || report.LogError != nil {
		return // A fault has damaged the files.
	}
	segment := report.Segments[len(report.Segments)-1]
	file, err := fs.Open(segment.File)
	if err == nil {
		err = errors.Join(file.Truncate(segment.Used-r.Int64N(512)), fs.Remove("data/synced"))
	}
	if err != nil {
		return
	}
	log, err := wal.OpenRead(fs, "data")
	if err != nil {
		return // The node has deleted files since that moment.
	}

	for group := range p.w.groups + 1 {
		storage := log.Storage(group)
		state, _, _ := storage.InitialState() // These calls never fail.
		first, _ := storage.FirstIndex()
		last, _ := storage.LastIndex()
		commit := max(state.GetCommit(), first-1) // A starting node counts its snapshot as committed.
		if commit >= last {
			continue
		}
		entries, err := storage.Entries(commit+1, last+1, math.MaxUint64)
		if err != nil {
			p.w.failf("node %d group %d: read the uncommitted entries: %v", p.i, group, err)
		}
		isData := func(e *pb.Entry) bool { return e.GetType() == pb.EntryNormal }
		if changes := slices.DeleteFunc(slices.Clone(entries), isData); len(changes) > 1 {
			p.w.failf("C41: node %d group %d: the log has %d membership changes after its commit index %d", p.i,
				group, len(changes), commit)
		}
	}
}
