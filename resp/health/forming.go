package health

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/launch"
)

// This file has the findings on a new cluster whose founder is still the only voter.

func (n *Node) awaitsVoters() bool { return n.WaitingFounder != "" }

// isFounder reports whether the node has bootstrapped its cluster.
func (n *Node) isFounder() bool { return n.Number == 1 }

// forming finds a new cluster that waits for its voters. Other findings name the obstacle, if there is one.
func forming(v *view) []finding {
	nodes := v.where((*Node).awaitsVoters)
	if len(nodes) == 0 {
		return nil
	}

	founder := nodes[0].WaitingFounder
	_, seconds := v.nodesFailingWith(Loading)
	f := finding{
		Kind: "forming", Headline: "The new cluster waits for its other nodes to become voters",
		Detail: "The node at " + founder + " is the only voter so far, so the data would have one copy. " +
			"Two more nodes must join, connect over cluster-port, and receive the data.",
		Seconds: seconds, Nodes: ids(nodes),
	}
	if i := slices.IndexFunc(nodes, (*Node).isFounder); i >= 0 {
		f.Steps = v.completeCluster(nodes[i])
	} else {
		f.Steps = []Step{step(Inspect, "Ask that node, which knows all members",
			"foxtail status "+launch.Quote(founder))}
	}
	return []finding{f}
}

// completeCluster returns the ways to end the wait of a running founder, beginning with the way to three voters.
func (v *view) completeCluster(founder *Node) (steps []Step) {
	others := v.where(func(n *Node) bool {
		return n != founder && n.Shard == founder.Shard && !n.IsStandby()
	})
	down := slices.DeleteFunc(slices.Clone(others), func(n *Node) bool { return n.State != Down })
	running := len(others) - len(down)

	switch {
	case len(down) > 0:
		steps = append(steps, step(CheckNetwork, "Make sure that "+names(down)+verb(down, " runs", " run")+
			", even with an empty directory, and that no firewall closes cluster-port", "", down...))
	case len(others) < 2:
		steps = append(steps, step(StartNode, "Start the nodes that have not joined, or read their logs. "+
			"A removed node needs an empty directory", ""))
	default: // The other nodes copy the data.
		return nil
	}

	// A member that is down can hold the vote that a running learner needs, so removing that member frees the vote.
	if len(down) > 0 && running > 0 {
		steps = append(steps, step(RemoveNode, "To continue without "+down[0].Name+", remove it. Only three voters "+
			"tolerate a failure", v.serverCommand("REMOVE", down[0]), down[0]))
	} else if running == 1 {
		steps = append(steps, step(PromoteNode, "To continue with two voters, which tolerate no failure, promote "+
			others[0].Name, v.serverCommand("PROMOTE", others[0]), others[0]))
	}

	// An in-memory founder would lose its data in a restart, and cluster-seed takes the place of join.
	if founder.mode() != inMemory && !v.launchOf(founder).HasSeed {
		steps = append(steps, step(FixConfig, "If one node is enough, restart "+founder.Name+" without join", "",
			founder))
	}
	return steps
}

// founderMissing finds a new cluster whose only voter has stopped, or has restarted without its data. The finding
// replaces all other findings, which would advise waiting or a recovery.
func founderMissing(v *view) []finding {
	const startOver = "stop all nodes, move the files out of their data directories, and start the nodes again. " +
		"Repeat any import or restore, ACL SETUSER and CONFIG SET"

	if nodes := v.where(func(n *Node) bool { return n.FounderLost }); len(nodes) > 0 {
		return []finding{{
			Kind: "founder-lost", Headline: "The only voter of the new cluster has lost its data",
			Detail: "The other nodes that reply still wait for that node, so the cluster must be bootstrapped again.",
			Nodes:  ids(nodes), Steps: []Step{step(RejoinNode, capitalized(startOver), "")},
		}}
	}

	down := v.where(func(n *Node) bool { return n.isFounder() && n.State == Down })
	if len(down) == 0 || len(v.where((*Node).awaitsVoters)) == 0 {
		return nil
	}
	lost := step(RejoinNode, "If "+down[0].Name+" has lost its data, and no other node has become a voter, "+
		startOver, "")
	return []finding{{
		Kind: "founder-down", Headline: "The new cluster waits for its only voter, " + down[0].Name,
		Detail: strings.TrimSpace(whyAbsent(down)), Nodes: ids(down), Steps: append(v.bringBack(down), lost),
	}}
}
