package health

import (
	"slices"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// A node's failure is tolerated if every Raft group then still has a majority of voters with all acknowledged writes.
// A running process does not prove that, so the calculation uses the leader's replication progress and the faults that
// the nodes report.

// group is the reported state of a Raft group. Group 0 replicates the cluster metadata, and the other groups replicate
// data.
type group struct {
	number     int
	term       int64
	leader     int64 // the leader's node number; 0 if no leader is known
	commit     int64 // the last entry that a majority has
	leaderless int64 // seconds without a leader
	voters     []voter
	leaving    []voter // the voters before a change that is under way
	isKnown    bool    // the leader itself reported this state, so it includes replication progress
}

// voter is the replication state of one voting member of a Raft group.
type voter struct {
	number int64
	match  int64 // the Raft match index; 0 if the leader has not heard from the voter yet
	behind int64 // seconds for which the voter has lacked committed entries
	fault  fault
}

// fault is the reason why a voter does not count toward fault tolerance.
type fault string

const (
	noFault        fault = ""
	isDown         fault = "down"
	isSilent       fault = "silent" // its process hangs, or messages reach it in one direction only
	isBehind       fault = "behind" // the voter lags behind the leader
	mayLackEntries fault = "lost"   // the voter may lack acknowledged entries, which restricts its vote
	noRoom         fault = "full"
	noFiles        fault = "gone"
	isOther        fault = "other"    // the voter's log had diverged, and is being resynchronized
	leaves         fault = "stopping" // the voter is shutting down
	unheard        fault = "unheard"  // the leader is new, and has not heard from it yet
)

// lagSecondsMax is how many seconds a voter may lack a committed entry before it counts as lagging. It allows for a
// briefly slow disk or network.
const lagSecondsMax = 3

// faultTolerance returns how many more voters, in any combination, may fail without the group losing its quorum. It is
// negative if the healthy voters are already too few.
func (g *group) faultTolerance() int {
	// During a membership change, both the new voters and the old ones (leaving) need a quorum, so the set with fewer
	// spare voters decides. The first set always counts, and leaving only if it is not empty.
	least := -1
	for i, voters := range [][]voter{g.voters, g.leaving} {
		able := 0
		for _, v := range voters {
			if v.fault == noFault {
				able++
			}
		}
		if spare := able - (len(voters)/2 + 1); i == 0 || len(voters) > 0 && spare < least {
			least = spare
		}
	}
	return least
}

// groupsOf returns the state of each Raft group, sorted by number. It uses the newest report on a group, and within a
// term prefers the leader's report.
func groupsOf(nodes []Node) (groups []*group) {
	for i := range nodes {
		n := &nodes[i]
		if n.awaitsRecoveryChoice() || n.isRemoved() { // Such a node no longer follows its groups.
			continue
		}
		for number, reported := range n.Groups {
			g := &group{
				number: number, term: reported.Term, leader: reported.Leader, commit: reported.Commit,
				leaderless: reported.LeaderlessSeconds.Value,
				voters:     votersOf(reported.Voters), leaving: votersOf(reported.Leaving),
			}
			// isKnown marks the leader's own report, which alone includes the replication progress.
			g.isKnown = g.leader != 0 && g.leader == n.Number
			at := slices.IndexFunc(groups, func(other *group) bool { return other.number == number })
			switch {
			case at < 0:
				groups = append(groups, g)
			case g.isNewer(groups[at]):
				groups[at] = g
			}
		}
	}

	slices.SortFunc(groups, func(a, b *group) int { return a.number - b.number })
	for _, g := range groups {
		g.judgeVoters(nodes)
	}
	return groups
}

// dataGroupOf returns the group that replicates the shard of a node, or nil if no node reports that group's voters.
func dataGroupOf(n *Node, groups []*group) *group {
	shard := max(int(n.Shard), 1) // A cluster of one shard omits the field.
	i := slices.IndexFunc(groups, func(g *group) bool { return g.number == shard && len(g.voters) > 0 })
	if i < 0 {
		return nil
	}
	return groups[i]
}

// isNewer reports whether g is a more recent or more complete report on the same Raft group than other.
func (g *group) isNewer(other *group) bool {
	switch {
	case (len(g.voters) == 0) != (len(other.voters) == 0): // a report without voters has no information
		return len(g.voters) > 0
	case g.term != other.term:
		return g.term > other.term
	case g.isKnown != other.isKnown:
		return g.isKnown
	case g.commit != other.commit && !slices.Equal(g.voters, other.voters): // one node has missed a change of voters
		return g.commit > other.commit
	case (g.leader != 0) != (other.leader != 0):
		return g.leader != 0
	}
	return g.leaderless < other.leaderless
}

// votersOf returns the voters of a report, with the faults that the leader has seen.
func votersOf(reported []report.Voter) (voters []voter) {
	for _, r := range reported {
		v := voter{number: r.Number, match: r.Match, behind: r.BehindSeconds}
		if r.HasDiverged {
			v.fault = isOther
		} else if r.IsSilent {
			v.fault = isSilent
		}
		voters = append(voters, v)
	}
	return voters
}

// judgeVoters sets the fault of each voter that does not count toward fault tolerance.
func (g *group) judgeVoters(nodes []Node) {
	for _, voters := range [][]voter{g.voters, g.leaving} {
		for i := range voters {
			v := &voters[i]
			at := slices.IndexFunc(nodes, func(n Node) bool { return n.Number == v.number })
			switch {
			case at < 0 || nodes[at].State == Down:
				// A removed or replaced node remains a voter until the membership change has completed.
				v.fault = isDown
			case nodes[at].ownFault(g.number) != noFault:
				v.fault = nodes[at].ownFault(g.number)
			case v.fault != noFault || !g.isKnown || v.number == g.leader:
				// The lag is judged only for a follower without another fault, and only if the leader itself has
				// reported the progress (isKnown).
			case v.behind >= lagSecondsMax:
				v.fault = isBehind
			case v.match == 0 && g.commit > 0:
				v.fault = unheard
			}
		}
	}
}

// ownFault returns a fault that the node reports about itself, such as a full disk, which excludes it from the group's
// fault tolerance.
func (n *Node) ownFault(group int) fault {
	switch {
	case n.DataDirTrouble != "":
		return noFiles
	case n.diskFull():
		return noRoom
	case n.Stopping:
		return leaves
	case n.Groups[group].MayLack:
		return mayLackEntries
	}
	return noFault
}

// faultTolerance returns how many nodes, in any combination, may fail without any Raft group losing its quorum. It
// returns -1 if no group is known.
func (v *view) faultTolerance() int {
	if len(v.groups) == 0 {
		return -1
	}
	return slices.MinFunc(v.groups, func(a, b *group) int {
		return a.faultTolerance() - b.faultTolerance()
	}).faultTolerance()
}

// whyToleranceUnknown explains why the fault tolerance cannot be determined, or returns "" if it can. Every reason is
// transient, and soon ends or becomes a finding.
func (v *view) whyToleranceUnknown() string {
	up := v.where(func(n *Node) bool { return n.State == Up })
	switch {
	case v.voters == 0 && len(up) > 0 && up[0].Loading:
		return "This node is starting."
	case v.voters == 0:
		return "This node is not in a cluster yet."
	case len(v.groups) == 0 && len(up) > 0:
		return "No node has reported the replication progress yet."
	case len(v.groups) == 0:
		return names(v.where(func(n *Node) bool { return true })) + " did not reply in time."
	}

	for _, g := range v.groups {
		leader := v.where(func(n *Node) bool { return n.Number == g.leader })
		// g.isKnown means that the leader itself has reported the replication progress.
		lacksLeaderReport := !g.isKnown && len(leader) == 1
		switch {
		case g.leader == 0:
			return "A leader is being elected."
		case lacksLeaderReport:
			return leader[0].Name + " is the leader, and did not report the replication progress in time."
		case !g.isKnown, slices.ContainsFunc(g.voters, func(v voter) bool { return v.fault == unheard }):
			return "The leader is new, and does not know the replication progress yet."
		}
	}
	return ""
}
