package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file has the findings that follow from what the nodes have seen of each other.

// votersWithFault returns the nodes that are voters with the given fault in at least one Raft group.
func (v *view) votersWithFault(why fault) []*Node {
	return v.where(func(n *Node) bool {
		return slices.ContainsFunc(v.groups, func(g *group) bool { return g.voter(n).fault == why })
	})
}

// faults maps the ID of each voter that does not count toward fault tolerance to the reason.
func (v *view) faults() map[string]fault {
	all := map[string]fault{}
	for i := range v.nodes {
		for _, g := range v.groups {
			if why := g.voter(&v.nodes[i]).fault; why != noFault && why != unheard {
				all[v.nodes[i].ID] = why
			}
		}
	}
	return all
}

// voter returns the node's replication state in the group, or the zero value if the node is not a voter.
func (g *group) voter(n *Node) voter {
	for _, one := range slices.Concat(g.voters, g.leaving) {
		if one.number == n.Number {
			return one
		}
	}
	return voter{}
}

// leader returns the node that leads the view's data group, or nil.
func (v *view) leader() *Node {
	if len(v.groups) == 0 {
		return nil
	}
	number := v.groups[len(v.groups)-1].leader
	if found := v.where(func(n *Node) bool { return number != 0 && n.Number == number }); len(found) > 0 {
		return found[0]
	}
	return nil
}

// lacksPeer reports whether a node has no peer connection to another.
func lacksPeer(n, other *Node) bool {
	return slices.Contains(n.Unreached, other.Address)
}

// isCutFromLeader reports whether a running node and the leader of its shard do not hear each other.
func (v *view) isCutFromLeader(n *Node) bool {
	leader := v.leader()
	if leader == nil || leader == n {
		return false
	}
	if leader.State == Down || n.State == Down || v.isRival(n) || v.isRival(leader) {
		return false
	}

	leaderGetsNoRaftReply := slices.Contains(v.votersWithFault(isSilent), n)
	if n.State == Silent { // The node gave no status in time, so only the leader's list of connections is available.
		return lacksPeer(leader, n)
	}
	if leaderGetsNoRaftReply || lacksPeer(n, leader) || lacksPeer(leader, n) {
		return true
	}
	// The connections are listed, but the node finds no leader, and a connection to the leader is reported to fail.
	return n.observes(NoLeader) && leader.PeerCause != ""
}

// cutFromLeader finds running nodes that cannot communicate with the leader of their shard.
func cutFromLeader(v *view) []finding {
	nodes := v.where(v.isCutFromLeader)
	if len(nodes) == 0 {
		return nil
	}

	// The suggested command lists the peer connections of the node from, so that node must be one that replies.
	leader, from := v.leader(), nodes[0]
	if from.State != Up {
		from = leader
	}
	_, seconds := v.nodesFailingWith(NoLeader)
	f := finding{
		Kind: "cut-from-leader", Seconds: seconds, Nodes: ids(nodes),
		Headline: names(nodes) + verb(nodes, " is", " are") + " cut off from the leader, " + leader.Name,
		Detail:   "The peer connection to the leader fails in one direction or both, while other connections work.",
		Steps:    []Step{checkPeers(from, append(nodes, leader)...)},
	}
	for _, n := range append(nodes, leader) {
		if n.State == Silent {
			f.Steps = append(f.Steps, v.processStep(n))
		}
	}
	return []finding{f}
}

// cutOff finds pairs of running nodes without a peer connection, unless one of them is the leader.
func cutOff(v *view) (found []finding) {
	leader := v.leader()
	for i := range v.nodes {
		for j := range v.nodes[:i] {
			a, b := &v.nodes[j], &v.nodes[i]
			areUp := a.State == Up && b.State == Up
			areCutOff := areUp && (lacksPeer(a, b) || lacksPeer(b, a))
			if !areCutOff || a == leader || b == leader || v.isRival(a) != v.isRival(b) {
				continue
			}

			f := finding{
				Kind: "cut-off", Headline: a.Name + " and " + b.Name + " have no peer connection",
				Detail: "Other nodes are connected to both.", Nodes: []string{a.ID, b.ID},
				Steps: []Step{checkPeers(a, a, b)},
			}
			if why := cmp.Or(a.troubleClause(), b.troubleClause()); why != "" {
				f.Detail += " The reason: " + why + "."
			}
			found = append(found, f)
		}
	}
	return found
}

// catchUpSeconds is how long a node may lag before the first advice is to look for a bottleneck instead of waiting.
const catchUpSeconds = 10

// behind finds voters that the leader sees lagging, and nodes that have observed their own lag.
func behind(v *view) []finding {
	lagging := v.votersWithFault(isBehind)
	nodes := v.where(func(n *Node) bool {
		return slices.Contains(lagging, n) || n.observes(Behind) || n.Unavailable == Behind
	})
	if len(nodes) == 0 {
		return nil
	}

	var lags []string
	var seconds int64
	for _, n := range nodes {
		// Include the time for which the node reports not serving, whatever cause it names. A node behind a
		// low-bandwidth link cannot tell that replication lag is the cause.
		seconds = max(seconds, n.servingSeconds())
		missing := int64(0)
		for _, g := range v.groups {
			if one := g.voter(n); one.fault == isBehind {
				missing, seconds = max(missing, g.commit-one.match), max(seconds, one.behind)
			}
		}

		if missing = cmp.Or(missing, n.Lag.Value); missing > 0 {
			lags = append(lags, n.Name+" lacks "+counted(int(missing), "committed entry", "committed entries")+".")
		} else {
			lags = append(lags, n.Name+" has not applied all committed entries.")
		}
	}

	first := nodes[0]
	steps := []Step{
		v.waitStep("Wait while the lag falls", nodes...),
		step(CheckNetwork, "If the lag does not fall, check the bandwidth, disk and CPU of "+first.Name, "", first),
	}
	// After a long lag, the check comes before the advice to wait (steps[0]).
	if seconds >= catchUpSeconds {
		steps = []Step{step(CheckNetwork, "Check the bandwidth, disk and CPU of "+names(nodes), "", nodes...), steps[0]}
	}

	return []finding{{
		Kind: "behind", Headline: names(nodes) + verb(nodes, " is", " are") + " behind the leader", Seconds: seconds,
		Detail: strings.Join(lags, " "), Nodes: ids(nodes),
		Steps: append(steps, v.log(first)),
	}}
}

// silent finds nodes that give no status, and that do not reply to the leader either or are known to be unavailable.
func silent(v *view) []finding {
	silentVoters := v.votersWithFault(isSilent)
	// If a node lacks a quorum, or the whole shard has not replied, every node without a status is a suspect.
	withoutQuorum, _ := v.nodesFailingWith(NoQuorum)
	suspectsAll := len(withoutQuorum) > 0 || v.hasNoReplies()

	nodes := v.where(func(n *Node) bool {
		if suspectsAll && n.State == Silent {
			return true
		}
		// Other findings explain a broken link to the leader, and a rival, which has declined a recovery.
		if v.isCutFromLeader(n) || v.isRival(n) {
			return false
		}
		cause := n.Unavailable
		isUnavailable := cause != "" && cause != Behind
		return isUnavailable || slices.Contains(silentVoters, n)
	})
	if len(nodes) == 0 {
		return nil
	}

	f := finding{
		Kind: "silent", Headline: names(nodes) + verb(nodes, " does", " do") + " not reply", Nodes: ids(nodes),
		Detail: "The peer connection is open, but nothing arrives: the process hangs, or the network drops packets.",
	}
	for _, n := range nodes {
		f.Steps = append(f.Steps, v.processStep(n))
	}
	f.Steps = append(f.Steps, v.log(nodes[0]))
	return []finding{f}
}

func mayLack(v *view) []finding {
	nodes := v.votersWithFault(mayLackEntries)
	if len(nodes) == 0 {
		return nil
	}
	return []finding{{
		Kind: "lost-entries", Headline: names(nodes) + " may have lost the end of the log", Nodes: ids(nodes),
		Detail: "After a power loss or a corrupted last record, a node does not count toward fault tolerance until " +
			"it has caught up.",
		Steps: []Step{v.waitStep("Wait until a leader has sent the missing entries", nodes...)},
	}}
}

func hasOther(v *view) []finding {
	nodes := v.votersWithFault(isOther)
	if len(nodes) == 0 {
		return nil
	}
	return []finding{{
		Kind: "other-history", Headline: names(nodes) + verb(nodes, " has", " have") + " a different history",
		Detail: "The disk was restored to an earlier state, or has entries that the cluster does not have. The node " +
			"moves its files to a backup directory, and is resynchronized from a snapshot.",
		Nodes: ids(nodes), Steps: []Step{v.waitStep("Wait for the resynchronization", nodes...)},
	}}
}

// twoVotes finds a shard that is less robust than a single node, because it needs both of its voters.
func twoVotes(v *view) []finding {
	voters := v.where(func(n *Node) bool { return n.Voter })
	if v.voters != 2 || v.votersUp < 2 {
		return nil
	}
	f := finding{
		Kind: "two-votes", Headline: names(voters) + " are the only voters", Nodes: ids(voters),
		Detail: "A quorum needs both of them. Three voters would tolerate one failure.",
		Steps:  []Step{v.addNode("Add a third node on another machine")},
	}
	if learners := v.where((*Node).isLocalLearner); len(learners) > 0 {
		n := learners[0]
		f.Steps = []Step{step(PromoteNode, "Promote "+n.Name, cli(v.host, "RAFT SERVER PROMOTE "+n.ID), n)}
		if n.Joins {
			f.Steps = []Step{v.waitStep("Wait until "+n.Name+" has caught up and is promoted", n)}
		}
	}
	return []finding{f}
}

// joining finds new nodes that are to become voters.
func joining(v *view) []finding {
	nodes := v.where(func(n *Node) bool {
		isLearner := !n.Voter && n.State != Down
		return isLearner && n.Joins && !n.awaitsVoters()
	})
	if len(nodes) == 0 {
		return nil
	}
	f := finding{
		Kind: "joining", Headline: names(nodes) + verb(nodes, " is still a learner", " are still learners"),
		Detail: "A new node is promoted to voter when it has caught up.", Nodes: ids(nodes),
		Steps: []Step{v.waitStep("Wait for the promotion", nodes...)},
	}
	missing := v.where(func(n *Node) bool {
		return !n.Voter && n.State == Down && !n.isNeverReached() && !n.IsStandby()
	})
	areAllVotersUp := v.votersUp == v.voters
	wouldBeEven := (v.voters+len(nodes))%2 == 0
	if len(missing) > 0 && areAllVotersUp && wouldBeEven { // as after a recovery
		f.Detail += " An even number of voters tolerates no further failure, so a promotion can also wait until " +
			names(missing) + verb(missing, " is", " are") + " back, replaced or removed."
	}
	return []finding{f}
}

const showClock = "date; timedatectl"

// wrongClocks finds nodes whose clock, according to any running node, is far from the clocks of the majority.
func wrongClocks(v *view) (found []finding) {
	for i := range v.nodes {
		n := &v.nodes[i]
		ahead := int64(0) // in milliseconds; negative if the clock is behind
		for _, by := range v.where(func(n *Node) bool { return n.State == Up }) {
			for _, offset := range by.ClocksWrong {
				if offset.Number == n.Number {
					ahead = offset.AheadMs
				}
			}
		}
		if ahead == 0 {
			continue
		}

		found = append(found, finding{
			Kind: "clock", Headline: fmt.Sprintf("The clock of %s is %s", n.Name, offsetText(ahead)),
			Nodes: []string{n.ID},
			Detail: "Most nodes agree on a different time. " + n.Name + " avoids the leadership until its clock is " +
				"correct. Expiry follows the other clocks, but a further wrong clock could expire keys early.",
			Steps: []Step{step(FixClock, "On "+n.Name+", correct the clock and its synchronization", showClock, n)},
		})
	}
	return found
}

func clocksApart(v *view) []finding {
	nodes := v.where(func(n *Node) bool { return n.ClocksApartMs != 0 })
	if len(nodes) == 0 {
		return nil
	}
	return []finding{{
		Kind:     "clocks-apart",
		Headline: "The clocks of the two nodes differ by " + timeText(nodes[0].ClocksApartMs),
		Detail:   "Keys may expire at the wrong time. Two nodes cannot tell which clock is wrong.", Nodes: ids(nodes),
		Steps: []Step{step(FixClock, "On both nodes, check the clock and its synchronization", showClock, nodes...)},
	}}
}

func timeAhead(v *view) []finding {
	nodes := v.where(func(n *Node) bool { return n.DataTimeAheadMs != 0 })
	if len(nodes) == 0 {
		return nil
	}
	return []finding{{
		Kind: "time-ahead", Headline: "The cluster's time is " + offsetText(nodes[0].DataTimeAheadMs),
		Detail: "A wrong clock has set that time. No key expires until the clocks have caught up.", Nodes: ids(nodes),
		Steps: []Step{step(ResetTime, "Check the clocks first (date). If they are correct, reset the cluster's time",
			cli(nodes[0].Address, "RAFT TIME RESET"))}, // The command concerns only the shard of that node.
	}}
}

// offsetText formats a clock offset in milliseconds, such as "3 minutes ahead".
func offsetText(ms int64) string {
	if ms < 0 {
		return timeText(ms) + " behind"
	}
	return timeText(ms) + " ahead"
}

// timeText formats a number of milliseconds in its largest unit, such as "3 minutes". It ignores the sign.
func timeText(ms int64) string {
	d := time.Duration(max(ms, -ms)) * time.Millisecond
	for _, unit := range []struct {
		size      time.Duration
		one, many string
	}{{24 * time.Hour, "day", "days"}, {time.Hour, "hour", "hours"}, {time.Minute, "minute", "minutes"}} {
		n := int(d.Round(unit.size) / unit.size)
		if d >= unit.size {
			return counted(n, unit.one, unit.many)
		}
	}
	return counted(int(d/time.Second), "second", "seconds")
}
