package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// A node is admitted through a member's client port, but a leader adds the node to a group only after it has connected
// to the node's cluster-port. A firewall can thus leave a member outside all groups.

// isUnreached reports whether a new member was admitted, but is not in group 0's Raft configuration because the leader
// has never connected to it. It returns false for members from before a disaster recovery, which are in no
// configuration either. Those are recognized by their Raft IDs, which lie below the range that the recovery skipped
// (recoverFrom).
func (rs *replicas) isUnreached(number uint64) bool {
	g := rs.byID(0)
	isNew := number+numbersSkipped >= rs.meta.NextNumber
	return g != nil && isNew && !slices.Contains(g.members(), number)
}

// joinProblem explains why this node has received no data although it was admitted to the cluster. The result is empty
// until a peer has been unreachable for long enough to be logged.
func (ts *problemLog) joinProblem() string {
	if g := ts.groups.byID(0); g == nil || len(g.members()) > 0 {
		return ""
	}
	var reasons []string
	for _, number := range ts.peers.order {
		if p := ts.peers.byNumber[number]; p.problem.reason != "" {
			reasons = append(reasons, fmt.Sprintf("%s (%s)", p.addr.Bus(), p.problem.reason))
		}
	}
	if len(reasons) == 0 {
		return ""
	}
	return "the node was admitted, but has no peer connection to " + strings.Join(reasons, " or ") +
		"; cluster-port must be open between all nodes"
}
