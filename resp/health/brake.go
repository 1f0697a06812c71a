package health

import (
	"slices"
	"strings"
)

// brakeCauses describes the work for which a leader slows writes, by the value of raft_brake_cause.
var brakeCauses = map[string]string{
	"snapshot": "stores a snapshot",
	"catch-up": "catches up",
	"backup":   "is backed up",
	"export":   "copies its data for SAVE, a replica or a move",
}

// writesSlowed finds a leader that slows writes on purpose.
func writesSlowed(v *view) (found []finding) {
	for _, leader := range v.where(func(n *Node) bool { return brakeCauses[n.Fields["raft_brake_cause"]] != "" }) {
		for _, n := range v.where(func(n *Node) bool { return n.ID == leader.Fields["raft_brake_member"] }) {
			found = append(found, finding{
				Kind: "writes-slowed", Nodes: []string{n.ID},
				Headline: "The leader applies backpressure while " + n.Name + " " +
					brakeCauses[leader.Fields["raft_brake_cause"]],
				Detail: "Each write holds memory until that work ends, and too little memory is free below maxmemory " +
					"for the present write rate.",
				Steps: []Step{v.watch("Wait until the work has ended", n), v.limitOfMemory()[0]},
			})
		}
	}
	return found
}

// outpaced finds members that replicate the leader's log more slowly than clients write.
func outpaced(v *view) []finding {
	var listed []string
	for i := range v.nodes {
		listed = append(listed, strings.FieldsFunc(v.nodes[i].Fields["raft_outpaced"], func(r rune) bool {
			return r == ','
		})...)
	}
	nodes := v.where(func(n *Node) bool { return slices.Contains(listed, n.ID) })
	if len(nodes) == 0 {
		return nil
	}
	first := nodes[0]
	steps := []Step{step(CheckNetwork, "Check the bandwidth, disk and CPU of "+first.Name+", or write less", "", first)}
	if len(v.where(func(n *Node) bool { return n.Int("maxmemory") > 0 && n.Fields["aof_enabled"] == "0" })) > 0 {
		steps = append(steps, v.limitOfMemory()[0]) // an in-memory leader keeps the entries below its memory limit
	}
	return []finding{{
		Kind: "cannot-catch-up", Headline: names(nodes) + " cannot catch up with the write load", Nodes: ids(nodes),
		Detail: "Clients write faster than the data is replicated there. The leader does not wait for a member that " +
			"the quorum does not need.",
		Steps: steps,
	}}
}
