package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// inProgress returns a notice for each long step that a node is working on.
func inProgress(v *view) (found []finding) {
	for _, n := range v.where(func(n *Node) bool { return n.State == Up }) {
		for _, i := range slices.Sorted(maps.Keys(n.Work)) {
			w := n.Work[i]
			// A node that cannot write its log lacks entries, but does not replay any.
			if w.Unit == "entries" && (n.AOFLastWriteStatus == report.Failed || n.diskStalled()) {
				continue
			}
			found = append(found, finding{
				Kind: "in-progress", Headline: n.Name + " is " + w.What, Detail: progressText(w), Seconds: w.Seconds,
				Nodes: []string{n.ID},
			})
		}
	}
	return found
}

// progressText returns a text such as "25 % (1.0 GB of 4.0 GB) after 12 seconds."
func progressText(w report.Work) string {
	after := " after " + timeText(max(w.Seconds, 1)*1000) + "."
	switch {
	case w.Total == 0 && w.Unit == "bytes":
		return Bytes(w.Done) + after
	case w.Total == 0:
		return fmt.Sprint(w.Done, " ", w.Unit, after)
	case w.Unit == "bytes":
		return fmt.Sprintf("%d %% (%s of %s)%s", 100*w.Done/w.Total, Bytes(w.Done), Bytes(w.Total), after)
	}
	return fmt.Sprintf("%d %% (%d of %d %s)%s", 100*w.Done/w.Total, w.Done, w.Total, w.Unit, after)
}

// isReadingData reports whether a node is reading its files or receiving its first snapshot. Such a node can be a
// member of a cluster without knowing the voters yet.
func (n *Node) isReadingData() bool {
	return n.Loading && (n.ID == "" || len(n.Work) > 0)
}

// campaignsAfterReplay reports whether only the replay of its log keeps a voter from an election. A node that has
// another obstacle observes NoLeader.
func (n *Node) campaignsAfterReplay() bool {
	return n.Voter && n.isReplaying() && !n.observes(NoLeader)
}

func (n *Node) isReplaying() bool { return n.Work[0].Unit == "entries" }

// indexing finds the nodes that are not ready only for lack of their search indexes. The finding is a warning, because
// a rolling restart can wait for the exit code of the status.
func indexing(v *view) []finding {
	nodes := v.where(func(n *Node) bool { return n.AwaitsIndexes })
	if len(nodes) == 0 {
		return nil
	}
	return []finding{{
		Kind: "indexing", Headline: names(nodes) + " cannot search yet", Nodes: ids(nodes),
		Detail: "A starting follower reports itself as ready only when it has built its search indexes.",
		Steps:  []Step{v.waitStep("Wait for "+names(nodes)+" before you restart another node", nodes...)},
	}}
}
