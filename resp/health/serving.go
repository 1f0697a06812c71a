package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// Cause is why reads or writes fail at a node, as that node has observed it. Later versions may add causes.
type Cause = report.Cause

// The causes in the serving state of RAFT STATUS.
const (
	Loading     Cause = "loading"
	NoLeader    Cause = "no-leader"
	Behind      Cause = "behind"
	DiskStalled Cause = "disk-stalled"
	NoQuorum    Cause = "no-quorum"
	Busy        Cause = "busy"
	Paused      Cause = "paused"
	MemoryFull  Cause = "memory-full"
	DiskFull    Cause = "disk-full"
	ReadOnly    Cause = "read-only"
	Removed     Cause = "removed"
	Copying     Cause = "copying"          // a full synchronization of REPLICAOF
	Unreachable Cause = "unreachable"      // no node of another shard is connected
	DataLost    Cause = "data-lost"        // from the field shards_lost
	Unplaced    Cause = "database-missing" // concerns only the databases in databases_unserved
)

// Outage says that reads, writes or both fail for the clients of some nodes.
type Outage struct {
	Nodes   []string `json:"nodes"`            // IDs of the nodes whose clients are affected
	Shard   string   `json:"shard,omitempty"`  // the shard whose data is affected; empty if there is only one
	Reads   Cause    `json:"reads,omitempty"`  // empty if reads are not known to fail
	Writes  Cause    `json:"writes,omitempty"` // empty if writes are not known to fail
	Seconds int64    `json:"seconds"`          // the longest duration at any of the nodes; -1: unknown
}

// unknownSeconds stands for an unknown duration in a report.
const unknownSeconds = -1

// serving summarizes where reads and writes succeed or fail, as the nodes themselves have observed. It is the only
// source for the report's statement on availability.
type serving struct {
	nodes           []Node
	outages         []Outage
	working         []*Node // reads and writes succeed for all shards
	unsure          []*Node // too few voters are reachable, and the node has not noticed yet
	withSilentShard []*Node // some requests fail, and a shard without a known read failure has not replied
	silent          []*Node

	// replicaRefusals lists the intended refusals of a healthy replica. Such a refusal is not in outages, and does not
	// keep a node out of working.
	replicaRefusals []Outage
	isSynchronizing bool // the healthy replica has no complete copy, or is reconnecting to its source
}

// observe collects from all nodes whether their reads and writes succeed. The argument views has one element per
// shard.
func observe(nodes []Node, views []view) serving {
	s := serving{nodes: nodes}
	all := view{nodes: nodes}
	isHealthyReplica := all.replicates() && !slices.ContainsFunc(views, func(v view) bool { return v.lacksQuorum() })
	s.isSynchronizing = isHealthyReplica && all.first((*Node).isLinkedToSource) == nil
	for i := range nodes {
		n := &nodes[i]
		if n.State == Silent {
			s.silent = append(s.silent, n)
		}
		if n.State != Up {
			continue
		}

		outages, isUnsure := n.outages(views)
		outages = slices.DeleteFunc(outages, func(o Outage) bool {
			isIntended := isHealthyReplica && (o.Reads == "" && o.Writes == ReadOnly || o.Reads == Copying)
			if isIntended {
				s.replicaRefusals = addOutage(s.replicaRefusals, o)
			}
			return isIntended
		})
		for _, o := range outages {
			s.outages = addOutage(s.outages, o)
		}
		switch {
		case len(outages) > 0:
			// s.outages already lists the failures that this node has reported, such as a full memory. If no member of
			// some shard has replied, requests for that shard may fail too, so the status must say that as well.
			if n.Asked && slices.ContainsFunc(views, n.missesReplyOf) {
				s.withSilentShard = append(s.withSilentShard, n)
			}
		case isUnsure:
			s.unsure = append(s.unsure, n)
		default:
			s.working = append(s.working, n)
		}
	}

	// Comparing the lengths first puts the shard numbers, which are strings, in numeric order.
	slices.SortStableFunc(s.outages, func(a, b Outage) int {
		return cmp.Or(cmp.Compare(len(a.Shard), len(b.Shard)), cmp.Compare(a.Shard, b.Shard))
	})
	return s
}

// addOutage appends an outage to a list, or merges it with one that differs only in its nodes and duration.
func addOutage(outages []Outage, o Outage) []Outage {
	for i := range outages {
		if same := &outages[i]; same.Shard == o.Shard && same.Reads == o.Reads && same.Writes == o.Writes {
			same.Nodes, same.Seconds = append(same.Nodes, o.Nodes...), max(same.Seconds, o.Seconds)
			return outages
		}
	}
	return append(outages, o)
}

// primaryOutages returns the outages that the report uses to choose its advice. It omits an outage that is only a side
// effect of a fault in another shard. For example, a node of shard 1 that is loading its data cannot forward requests,
// so its clients cannot use shard 2 either. Shard 2 is healthy, and the report must not advise repairing it.
func (s *serving) primaryOutages() (primary []Outage) {
	for _, o := range s.outages {
		if slices.ContainsFunc(s.affected(o), func(n *Node) bool { return !n.cannotForward(o) }) {
			primary = append(primary, o)
		}
	}
	return primary
}

// outages returns the failures of reads and writes that a node's clients experience. The result isUnsure is true if
// the node reports no failure although too few voters of its shard are up, or although a whole shard has not replied
// to the node.
func (n *Node) outages(views []view) (found []Outage, isUnsure bool) {
	byShard := map[string]Outage{}
	for i := range views {
		v := &views[i]
		o := n.outageFor(v)
		if o.Reads == "" && o.Writes == "" {
			isOwnShard := v.shard == "" || v.shard == n.shardText()
			lacksOwnQuorum := isOwnShard && v.lacksQuorum()
			if !isUnsure {
				isUnsure = lacksOwnQuorum || n.Asked && v.hasNoReplies()
			}
			continue
		}
		byShard[o.Shard] = o
	}

	for _, number := range n.ShardsLost {
		shard := fmt.Sprint(number)
		byShard[shard] = Outage{
			Nodes: []string{n.ID}, Shard: shard, Reads: DataLost, Writes: DataLost, Seconds: unknownSeconds,
		}
	}
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		found = append(found, byShard[shard])
	}

	hasUnplacedOutage := slices.ContainsFunc(found, func(o Outage) bool { return o.Reads == Unplaced })
	if n.knowsUnserved() && !hasUnplacedOutage {
		found = append(found, Outage{Nodes: []string{n.ID}, Reads: Unplaced, Writes: Unplaced, Seconds: unknownSeconds})
	}
	return found, isUnsure
}

// hasNoReplies reports whether no node of the shard has replied to the node that was asked. A shard can still announce
// that it serves while requests for it wait in the queue of a narrow link, as the request for the status has done.
func (v *view) hasNoReplies() bool {
	return !slices.ContainsFunc(v.nodes, func(n Node) bool { return n.State == Up })
}

// missesReplyOf reports whether no member of the shard v has replied to the status query, although this node has not
// seen a read for that shard fail.
func (n *Node) missesReplyOf(v view) bool { return v.hasNoReplies() && n.outageFor(&v).Reads == "" }

// outageFor returns whether and why reads and writes for one shard fail at this node. Both causes are empty if nothing
// is known to fail.
func (n *Node) outageFor(v *view) Outage {
	o := Outage{Nodes: []string{n.ID}, Shard: v.shard, Seconds: unknownSeconds}
	isOwnShard := v.shard == "" || v.shard == n.shardText()
	route, hasRoute := n.routeTo(v.shard)
	knowsNoShardsYet := n.observes(Loading) && !hasRoute
	if isOwnShard || knowsNoShardsYet {
		o.Reads, o.Writes = causeOf(n.ServingReads), causeOf(n.ServingWrites)
		o.Seconds = n.servingSeconds()
		return o
	}

	o.Reads, o.Writes = causeOf(route.Reads), causeOf(route.Writes)

	// The duration is known only where the outage originates: in that shard, or at this node. An unreachable shard has
	// failed since its last node went down.
	if _, seconds := v.nodesFailingWith(cmp.Or(o.Writes, o.Reads)); seconds > 0 {
		o.Seconds = seconds
	} else if n.cannotForward(o) {
		o.Seconds = n.servingSeconds()
	} else if o.Reads == Unreachable {
		members := v.where(func(*Node) bool { return true })
		o.Seconds = cmp.Or(minSeconds(members, downSeconds), unknownSeconds)
	}
	return o
}

// cannotForward reports whether the outage o concerns a shard other than the node's own, and has the same cause as the
// node's own outage. The report then assumes that the node fails to forward requests. That assumption hides no fault of
// the other shard, because the nodes of that shard report their own outages.
func (n *Node) cannotForward(o Outage) bool {
	_, isOtherShard := n.routeTo(o.Shard)
	return isOtherShard && o.Reads != "" && o.Reads == causeOf(n.ServingReads)
}

// routeTo returns the node's report on its requests for another shard.
func (n *Node) routeTo(shard string) (route report.Route, isReported bool) {
	number, _ := strconv.ParseInt(shard, 10, 64) // 0 for the whole cluster
	route, isReported = n.ServingShards[number]
	return route, isReported
}

func causeOf(state Cause) Cause {
	if state == report.Serves {
		return ""
	}
	return state
}

// servingSeconds returns for how long the present failure has lasted in the node's own shard, or unknownSeconds. Writes
// fail whenever reads do, and may have begun to fail much earlier for another cause.
func (n *Node) servingSeconds() int64 {
	if n.ServingReadsSeconds.IsSet && causeOf(n.ServingReads) != "" {
		return n.ServingReadsSeconds.Value
	} else if n.ServingWritesSeconds.IsSet {
		return n.ServingWritesSeconds.Value
	}
	return unknownSeconds
}

// observes reports whether the node says that reads or writes in its own shard fail for one of the given causes.
func (n *Node) observes(causes ...Cause) bool {
	return slices.Contains(causes, n.ServingReads) || slices.Contains(causes, n.ServingWrites)
}

// nodesFailingWith returns the nodes at which reads or writes fail for one of the given causes, and the longest
// duration of the failure in seconds, or 0 if that is unknown.
func (v *view) nodesFailingWith(causes ...Cause) (nodes []*Node, seconds int64) {
	nodes = v.where(func(n *Node) bool { return n.observes(causes...) })
	for _, n := range nodes {
		seconds = max(seconds, n.servingSeconds())
	}
	return nodes, seconds
}
