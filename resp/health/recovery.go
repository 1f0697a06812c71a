package health

import "strings"

// recoveryConflict finds recovered nodes that old members have refused to follow, because the old members have writes
// that the recovered nodes lack. Only an operator can decide which side's writes to give up.
func recoveryConflict(v *view) []finding {
	rivals, by := v.said("recovery_rivals")
	if by == nil {
		return nil
	}
	recovered := v.where(func(n *Node) bool { return n.Fields["recovery_rivals"] != "" })
	old := list(strings.Fields(rivals))
	keepOld := step(RejoinNode, "To keep the data of the old members, stop "+names(recovered)+". Move each stopped "+
		"node's data directory away, and start the node with --join "+strings.Fields(rivals)[0], "", recovered...)
	if v.shard != "" { // the metadata group may already have the epoch of the recovered side
		keepOld = step(Recover, "To keep the data of the old members, stop all nodes of the shard, recover the old "+
			"member with the newest data, and start that node first", "foxtail recover DIR")
	}
	return []finding{{
		Kind: "recovery-conflict", Headline: "A recovery is in conflict with old members: choose one side",
		Detail: names(recovered) + verb(recovered, " has", " have") + " the data of a recovery, but " + old +
			" continued with the old data. The recovered side stands by until you choose. The other side's " +
			"acknowledged writes are then lost.",
		Nodes: ids(recovered),
		Steps: []Step{
			step(Inspect, "List the commands of each side, from the directory of one of its nodes", "foxtail log DIR"),
			keepOld,
			v.recoverAt("To keep the recovered data, stop all old members until "+by.Name+" runs again. Then ", by),
		},
	}}
}
