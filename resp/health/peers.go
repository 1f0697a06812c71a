package health

import (
	"cmp"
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
	return v.first(func(n *Node) bool { return number != 0 && n.Number == number })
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
	return []finding{{
		Kind: "cut-from-leader", Seconds: seconds, Nodes: ids(nodes),
		Headline: names(nodes) + verb(nodes, " is", " are") + " cut off from the leader, " + leader.Name,
		Detail:   "The peer connection to the leader fails in one direction or both, while other connections work.",
		Steps:    []Step{checkPeers(from, append(nodes, leader)...)},
	}}
}

// isCutOff reports whether the follower from lacks a connection to another running follower.
func (v *view) isCutOff(from, to *Node) bool {
	leader := v.leader()
	isOwnAddress := from.Address == to.Address // The node cannot reach the member that it has replaced.
	if !lacksPeer(from, to) || isOwnAddress || from == leader || to == leader || v.isRival(from) != v.isRival(to) {
		return false
	}
	// If the asked node is one end of the broken link, the other end gives no status, but still replies to the leader.
	repliesToLeader := leader != nil && leader.State == Up && !lacksPeer(leader, to) &&
		!slices.Contains(v.votersWithFault(isSilent), to)
	return to.State == Up || to.State == Silent && repliesToLeader
}

// cutOff finds pairs of running nodes without a peer connection, unless one of them is the leader.
func cutOff(v *view) []finding {
	peersOf := func(a *Node) []*Node {
		return v.where(func(b *Node) bool { return v.isCutOff(a, b) || v.isCutOff(b, a) })
	}
	nodes := v.where(func(n *Node) bool { return len(peersOf(n)) > 0 })
	if len(nodes) == 0 {
		return nil
	}

	from := nodes[slices.IndexFunc(nodes, func(n *Node) bool { return n.State == Up })]
	f := finding{
		Kind: "cut-off", Headline: names(nodes) + " have no peer connection", Nodes: ids(nodes),
		Detail: "Other nodes are connected to them.", Steps: []Step{checkPeers(from, nodes...)},
	}
	if len(nodes) > 2 {
		f.Headline = "Some peer connections between " + names(nodes) + " fail"
	}
	if i := slices.IndexFunc(nodes, func(n *Node) bool { return n.troubleClause() != "" }); i >= 0 {
		f.Detail += " The reason: " + nodes[i].troubleClause() + "."
	}
	return []finding{f}
}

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

	return []finding{{
		Kind: "behind", Headline: names(nodes) + verb(nodes, " is", " are") + " behind the leader", Seconds: seconds,
		Detail: strings.Join(lags, " "), Nodes: ids(nodes), Steps: []Step{checkBottleneck(nodes)},
	}}
}

// checkBottleneck returns the step for members that take the leader's entries too slowly.
func checkBottleneck(nodes []*Node) Step {
	text := "Unless the lag falls, check the bandwidth, disk and CPU of " + names(nodes) + ", or write less"
	return step(CheckNetwork, text, "", nodes...)
}

// silent finds nodes that give no status, and that do not reply to the leader either or are known to be unavailable.
func silent(v *view) []finding {
	silentVoters := v.votersWithFault(isSilent)
	// If a node lacks a quorum, or the whole shard has not replied, every node without a status is a suspect.
	failing, _ := v.nodesFailingWith(NoQuorum)
	suspectsAll := len(failing) > 0 || v.hasNoReplies()

	nodes := v.where(func(n *Node) bool {
		if suspectsAll && n.State == Silent {
			return true
		}
		// Other findings explain a broken link to the leader, and a rival, which has declined a recovery.
		if v.isCutFromLeader(n) || v.isRival(n) {
			return false
		}
		cause := n.Unavailable
		// A slow link also delays the status, and the node behind that link cannot tell why it does not serve.
		lags := slices.Contains(withoutQuorum, cause) && slices.Contains(v.votersWithFault(isBehind), n)
		isUnavailable := cause != "" && cause != Behind && cause != Loading && !lags
		return isUnavailable || slices.Contains(silentVoters, n)
	})
	if len(nodes) == 0 {
		return nil
	}

	return []finding{{
		Kind: "silent", Headline: names(nodes) + verb(nodes, " does", " do") + " not reply", Nodes: ids(nodes),
		Detail: "The peer connection is open, but nothing arrives: the process hangs, or the network drops packets.",
		Steps:  v.processSteps(nodes),
	}}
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
	if n := v.first(func(n *Node) bool { return !n.Voter && n.Joins && n.State != Down }); n != nil {
		f.Detail += " " + n.Name + " becomes the third voter when it has caught up."
		f.Steps = nil
	} else if n := v.first((*Node).isLocalLearner); n != nil {
		f.Steps = []Step{step(PromoteNode, "Promote "+n.Name, v.serverCommand("PROMOTE", n), n)}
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

// wrongClocks finds nodes whose clock, according to any running node, is far from the clocks of the majority.
func wrongClocks(v *view) []finding {
	aheadMs := map[int64]int64{} // by node number; negative if the clock is behind
	for i := range v.nodes {
		for _, offset := range v.nodes[i].ClocksWrong {
			aheadMs[offset.Number] = offset.AheadMs
		}
	}
	nodes := v.where(func(n *Node) bool { return aheadMs[n.Number] != 0 })
	if len(nodes) == 0 {
		return nil
	}

	var offsets []string
	for _, n := range nodes {
		offsets = append(offsets, "clock of "+n.Name+" is "+offsetText(aheadMs[n.Number]))
	}
	return []finding{{
		Kind: "clock", Headline: "The " + strings.Join(offsets, ", and the "), Nodes: ids(nodes),
		Detail: "Most nodes agree on a different time. A node avoids the leadership until its clock is correct. " +
			"Expiry follows the other clocks, but a further wrong clock could expire keys early.",
		Steps: []Step{step(FixClock, "On "+names(nodes)+", correct the clock and its synchronization", "", nodes...)},
	}}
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
		Steps: []Step{step(FixClock, "On both nodes, check the clock and its synchronization", "", nodes...)},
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
