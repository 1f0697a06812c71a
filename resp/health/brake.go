package health

import "slices"

// backpressureCauses describes the work for which a leader slows writes, by the value of raft_brake_cause.
var backpressureCauses = map[string]string{
	"snapshot": "stores a snapshot",
	"catch-up": "catches up",
	"backup":   "is backed up",
	"export":   "copies its data for SAVE, a replica or a move",
}

// writesSlowed finds a leader that slows writes on purpose.
func writesSlowed(v *view) (found []finding) {
	for _, leader := range v.where(func(n *Node) bool { return backpressureCauses[n.RaftBrakeCause] != "" }) {
		n := v.first(func(n *Node) bool { return n.ID == leader.RaftBrakeMember })
		if n == nil {
			continue
		}
		steps := []Step{v.waitStep("Wait until the work has ended", n)}
		if leader.Maxmemory > 0 { // Otherwise, the step would introduce a limit.
			steps = append(steps, v.raiseMemoryLimit())
		}
		work := backpressureCauses[leader.RaftBrakeCause]
		found = append(found, finding{
			Kind: "writes-slowed", Nodes: []string{n.ID}, Steps: steps,
			Headline: "The leader applies backpressure while " + n.Name + " " + work,
			Detail:   "Each write holds memory until that work ends, and too little is free for the present write rate.",
		})
	}
	return found
}

// outpaced finds members that replicate the leader's log more slowly than clients write.
func outpaced(v *view) []finding {
	nodes := v.where(func(n *Node) bool {
		return v.first(func(leader *Node) bool { return slices.Contains(leader.RaftOutpaced, n.ID) }) != nil
	})
	if len(nodes) == 0 {
		return nil
	}

	return []finding{{
		Kind: "cannot-catch-up", Headline: names(nodes) + " cannot catch up with the write load", Nodes: ids(nodes),
		Detail: v.whyOutpaced(nodes[0]),
		Steps:  []Step{checkBottleneck(nodes)},
	}}
}

// whyOutpaced explains why a member cannot catch up.
func (v *view) whyOutpaced(n *Node) string {
	// The leader lists each member for which it applies no backpressure as ID=REASON.
	lacksBackpressureFor := func(reason string) bool {
		return slices.ContainsFunc(v.nodes, func(leader Node) bool {
			return slices.Contains(leader.RaftUnpaced, n.ID+"="+reason)
		})
	}
	abandons := "The leader abandons its copies of the data for " + n.Name + " to stay within its memory. "

	switch {
	case lacksBackpressureFor("slow"):
		return abandons + "The copies have been too slow for backpressure, which requires 2 MiB per " +
			"cluster-node-timeout (4 MiB/s by default)."
	case lacksBackpressureFor("attempts"):
		return abandons + "The member has used all attempts with backpressure, and gets new attempts after an hour."
	}
	return "Clients write faster than the data is replicated there. The leader does not wait for a member that the " +
		"quorum does not need."
}

// checkOverdueSeconds is for how long consistency checks may fail to complete before the status says so.
const checkOverdueSeconds = 24 * 60 * 60

// checkOverdue finds nodes whose consistency checks keep giving way to clients.
func checkOverdue(v *view) []finding {
	unfinished := func(n *Node) figure { return n.RaftStateUnfinishedSeconds }
	nodes := v.where(func(n *Node) bool { return unfinished(n).Value >= checkOverdueSeconds })
	if len(nodes) == 0 {
		return nil
	}

	return []finding{{
		Kind: "check-overdue", Headline: "No consistency check has completed on " + names(nodes) + " for a day",
		Seconds: minSeconds(nodes, unfinished), Nodes: ids(nodes),
		Detail: "A divergence of the data would go unnoticed. A check needs a majority of the voters. A node takes no " +
			"part if its state-check-period is 0, if it is busy, or if the values that clients replace take too much " +
			"memory.",
	}}
}
