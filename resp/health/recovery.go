package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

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

// lossKind describes one kind of loss that package cluster reports.
type lossKind struct{ name, headline, detail string }

// lossKinds are ordered by severity. The last one stands for the kinds of later versions.
var lossKinds = []lossKind{
	{"empty-restart", "The data was lost in an empty restart", "no member had any data left, and %s restarted empty"},
	{"recovery", "Acknowledged writes may have been lost in a recovery",
		"an operator recovered %s from one node, without the acknowledged writes that this node lacked or dropped"},
	{"unsynced", "Acknowledged writes may have been lost with the power or with a disk",
		"%s continued although most voters may have lacked the end of their logs, as after a power loss with " +
			"appendfsync everysec or no, or with old disk snapshots"},
	{"", "Acknowledged writes may have been lost", "%s lost data"},
}

// dataLost finds past data losses that no operator has acknowledged. The cluster works again after such a loss, so no
// other check would reveal it.
func dataLost(v *view) []finding {
	reporters := v.where(func(n *Node) bool { return n.Fields["losses"] != "" })
	if len(reporters) == 0 {
		return nil
	}
	// Nodes can differ for a moment, or until an upgrade is complete. The step acknowledges the losses of this node.
	by, worst, detail := reporters[0], len(lossKinds)-1, ""
	for loss := range strings.FieldsSeq(by.Fields["losses"]) {
		name, rest, _ := strings.Cut(loss, ":")
		shard, ms, _ := strings.Cut(rest, ":")
		kind := slices.IndexFunc(lossKinds, func(k lossKind) bool { return k.name == name || k.name == "" })
		what := "the cluster"
		if shard != "1" || slices.ContainsFunc(v.nodes, func(n Node) bool { return n.Int("shard") > 1 }) {
			what = "shard " + shard
		}
		unixMs, _ := strconv.ParseInt(ms, 10, 64) // a node has formatted it
		detail += "At " + time.UnixMilli(unixMs).UTC().Format(time.DateTime) + " UTC, " +
			fmt.Sprintf(lossKinds[kind].detail, what) + ". "
		worst = min(worst, kind)
	}
	return []finding{{
		Kind: "data-lost", Headline: lossKinds[worst].headline, Detail: strings.TrimSpace(detail),
		Steps: []Step{step(acknowledgeLoss, "Restore what is missing from a backup or from its source, and then "+
			"acknowledge the loss", cli(by.Address, "RAFT ACKNOWLEDGE"), by)},
	}}
}
