package status

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/health"
)

// choose returns the result of the node that knows the most. If the results come from several clusters, it reports
// that mistake, and selects the cluster that has replied at the most addresses, or else the larger one.
//
// REQUIRES: answered is not empty.
func choose(answered []result) result {
	repliesFromCluster := func(of result) (count int) {
		for _, r := range answered {
			if r.sharesMemberWith(of) {
				count++
			}
		}
		return count
	}
	selected := slices.MaxFunc(answered, func(a, b result) int {
		byReplies := cmp.Compare(repliesFromCluster(a), repliesFromCluster(b))
		return cmp.Or(byReplies, cmp.Compare(len(a.nodes), len(b.nodes)))
	})

	var own []result
	var otherClusterAddrs []string
	for _, r := range answered {
		isOfOtherCluster := slices.ContainsFunc(r.nodes, isMember) && !r.sharesMemberWith(selected)
		if isOfOtherCluster {
			otherClusterAddrs = append(otherClusterAddrs, r.asked.Addr)
		} else {
			own = append(own, r)
		}
	}
	best := slices.MaxFunc(own, func(a, b result) int { return cmp.Compare(a.knowledge(), b.knowledge()) })
	return best.withOtherClusters(otherClusterAddrs)
}

// isMember reports whether a node is in a cluster. An empty or removed node reports no address.
func isMember(n health.Node) bool { return n.Address != "" }

// sharesMemberWith reports whether two results describe the same cluster. The members' IDs are random, whereas an
// address can pass to a node of another cluster.
func (r *result) sharesMemberWith(other result) bool {
	return slices.ContainsFunc(r.nodes, func(n health.Node) bool {
		return isMember(n) && slices.ContainsFunc(other.nodes, func(o health.Node) bool {
			return isMember(o) && o.ID == n.ID
		})
	})
}

// hasLeader reports whether the asked node reaches a leader and its quorum.
func (r *result) hasLeader() bool {
	isLeader := func(n health.Node) bool { return n.State == health.Up && n.Role == "leader" }
	return slices.ContainsFunc(r.nodes, isLeader) && !r.has("no-majority")
}

// knowledge ranks the results of one cluster. A node with a leader knows the most, a member knows more than an empty
// node, and the more nodes have replied to a member, the more that member knows.
func (r *result) knowledge() (rank int) {
	if r.hasLeader() {
		rank = math.MaxInt32
	}
	for _, n := range r.nodes {
		if n.State == health.Up && isMember(n) {
			rank++
		}
	}
	return rank
}

// withOtherClusters returns the result with a warning about the addresses at which other clusters have replied, if
// there are any.
func (r *result) withOtherClusters(addresses []string) result {
	if len(addresses) == 0 {
		return *r
	}

	const kind = health.DifferentClusters
	with := *r
	with.otherClusterAddrs = addresses
	if r.report.Level == health.Well {
		with.report.Level = health.Warning
		with.report.Headline += ", but the addresses belong to different clusters"
	}
	with.report.Troubles = append(slices.Clip(r.report.Troubles), health.Trouble{
		Kind: kind, Runbook: kind.Runbook(), Level: health.Warning, Seconds: unknownFigure,
		Headline: "Another cluster replies at " + strings.Join(addresses, ", "),
		Detail: "This status describes only the cluster of " + r.asked.Addr + ". Either the list of addresses is " +
			"wrong, or a node has started without its data and without join, and its clients see other data.",
	})
	return with
}
