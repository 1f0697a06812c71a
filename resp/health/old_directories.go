package health

import (
	"cmp"
	"slices"
	"strings"
)

// A node that starts without its volume joins as a new member, and replaces the old member at its address. If all nodes
// of a shard do so, the shard keeps its old members, which serve again when their directories return.

// hasReturned reports whether a replaced member runs again, from its old directory, in place of its successor.
func (v *view) hasReturned(n *Node) bool {
	return n.isReplaced() && n.State != Down && slices.ContainsFunc(v.nodes, n.displaces)
}

// displaces reports whether n runs at the address of another member, which is down.
func (n *Node) displaces(other Node) bool { return other.State == Down && other.Address == n.Address }

// isDisplaced reports whether a member is down because the member that it has replaced runs at its address again.
func (v *view) isDisplaced(n *Node) bool {
	return len(v.where(func(old *Node) bool { return v.hasReturned(old) && old.displaces(*n) })) > 0
}

// renameReturnedMembers gives each returned member its plain name, and marks its successor instead.
func (v *view) renameReturnedMembers() {
	for _, n := range v.where(v.hasReturned) {
		n.Name = strings.TrimPrefix(n.Name, formerPrefix)
	}
	for _, n := range v.where(v.isDisplaced) {
		n.Name = "the successor of " + n.Name
	}
}

// isLost reports whether the shard of v waits for an old directory, or for FOXTAIL ABANDON.
func (v *view) isLost() bool {
	by := (&view{nodes: v.cluster}).first((*Node).knowsLostShards)
	return by != nil && v.shard != "" && slices.Contains(by.ShardsLost, v.nodes[0].Shard)
}

// oldDirectories finds replaced members that run again. They cannot become regular members, so their data must pass to
// new members, without a loss of the quorum.
func oldDirectories(v *view) []finding {
	returned := v.where(v.hasReturned)
	if len(returned) == 0 || v.lacksQuorum() {
		return nil
	}

	f := finding{
		Kind: "old-directories", Nodes: ids(returned),
		Headline: names(returned) + verb(returned, " runs from a directory", " run from directories") +
			" of replaced members",
		Detail: "An empty node has joined at the address of each such member, before the old directory returned. " +
			"A replaced member keeps its data and its vote until a new member has the data.",
	}
	newNodes := v.where(func(n *Node) bool { return n.State == Up && !n.isFormer() })
	switch {
	case v.votersUp > v.quorum:
		// With a voter to spare, one node at a time is emptied in place. The oldest member gives up its vote first.
		next := slices.MinFunc(returned, func(a, b *Node) int { return cmp.Compare(a.Number, b.Number) })
		f.Steps = []Step{step(RejoinNode, "Stop "+next.Name+", move the files out of its data directory, and start "+
			next.Name+" again. Check the status before you change the next node", "", next)}
	case v.votersUp < v.voters:
		f.Detail += " Keep " + names(returned) + " running until all voters are back."
	case len(newNodes) < len(returned):
		f.Steps = []Step{v.addNode("Keep " + names(returned) + " running, and add a node at another address")}
	default:
		for _, n := range newNodes[:len(returned)] {
			f.Steps = append(f.Steps, step(PromoteNode, "Promote "+n.Name, v.serverCommand("PROMOTE", n), n))
		}
		for _, n := range v.where(v.isDisplaced) {
			f.Steps = append(f.Steps, step(RemoveNode, "Then remove "+n.Name, v.serverCommand("REMOVE", n), n))
		}
	}
	return []finding{f}
}
