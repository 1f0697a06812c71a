package audit

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/resp/health"
)

// indexOf returns the index in nodes of a member listed by RAFT STATUS, or -1. A member without an address is the
// asked node itself, which has not joined a cluster yet.
func indexOf(nodes []Node, asked int, member *health.Node) int {
	if member.Address == "" {
		return asked
	}
	return slices.IndexFunc(nodes, func(n Node) bool {
		return n.Address == member.Address || n.FormerAddress == member.Address
	})
}

// checkVerdict checks that the cluster status from the asked node agrees with the results of GET and SET at every node
// that it lists as up (invariant A2).
func checkVerdict(o outcomes, asked int, s statement) error {
	anyFails, isCovered := false, false
	hasSilentShard := slices.ContainsFunc(o.all, func(a access) bool { return isSilentShard(s.members, a.shard) })
	for i := range s.members {
		member := &s.members[i]
		node := indexOf(o.nodes, asked, member)
		if member.State != health.Up || node < 0 {
			continue
		}
		isCovered = isCovered || node == asked

		for _, a := range o.all {
			if a.node != node {
				continue
			}
			anyFails = anyFails || !a.isServed()

			// The asked node may withhold its verdict because of a silent shard, but must report any other failure.
			isUnknown := member.Asked && slices.Contains(s.report.Unknown, member.ID) && hasSilentShard
			if o.isInconclusive(a) {
				continue
			}
			if isUnknown && (a.isServed() || isSilentShard(s.members, a.shard)) {
				continue
			}
			if err := checkAccess(&s.report, member, a); err != nil {
				return fmt.Errorf("%w at %s for shard %d", err, o.nodes[node].Name, a.shard)
			}
		}
	}

	switch {
	case !isCovered:
		return fmt.Errorf("omits %s itself", o.nodes[asked].Name)
	case s.report.Level == health.Failure && !anyFails:
		return fmt.Errorf("the level is %v although every node serves", s.report.Level)
	}
	return nil
}

// isSilentShard reports whether a shard has connected nodes, none of which has replied in time. Requests for that shard
// may then succeed or time out, so the status is right to say that it does not know.
func isSilentShard(members []health.Node, shard int) (isSilent bool) {
	for _, n := range members {
		if n.Shard != int64(shard) {
			continue
		}
		if n.State == health.Up {
			return false
		}
		isSilent = isSilent || n.State == health.Silent
	}
	return isSilent
}

// checkAccess checks that the status report r correctly says whether GET and SET work for one shard at one member.
func checkAccess(r *health.Report, member *health.Node, a access) error {
	isMentioned := slices.Contains(r.Serving, member.ID)
	readsFail, writesFail := false, false
	// A healthy replica refuses writes by intention, which the report lists as an outage but not as a failure.
	isReplica := slices.ContainsFunc(r.Troubles, func(t health.Trouble) bool { return t.Kind == "replica" })
	isIntended := false
	for _, outage := range r.Outages {
		if !slices.Contains(outage.Nodes, member.ID) {
			continue
		}
		if outage.Reads == health.Unplaced { // it concerns only some databases, so it implies nothing for this access
			return nil
		}

		isMentioned = true
		if outage.Shard == "" || outage.Shard == strconv.Itoa(a.shard) {
			readsFail = readsFail || outage.Reads != ""
			writesFail = writesFail || outage.Writes != ""
			isIntended = isReplica && outage.Reads == "" && outage.Writes == health.ReadOnly
		}
	}

	// A node that is starting or removed counts like a stopped node, unless the status was requested there.
	isAbsent := slices.Contains([]health.Cause{health.Loading, health.Removed}, member.ServingReads)
	countsAsStopped := isAbsent && !member.Asked
	switch {
	case !isMentioned:
		return errors.New("says nothing about reads and writes")
	case readsFail == a.get.succeeded():
		return fmt.Errorf("the result of GET is %v", a.get)
	case writesFail == a.set.succeeded():
		return fmt.Errorf("the result of SET is %v", a.set)
	case !a.isServed() && r.Level != health.Failure && !countsAsStopped && !isIntended:
		return fmt.Errorf("the level is %v although requests fail", r.Level)
	}
	return nil
}
