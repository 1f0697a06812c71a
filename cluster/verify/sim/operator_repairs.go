package sim

import (
	"regexp"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// The operator repairs the few states that a cluster cannot leave by itself. Each repair excuses an outage, and is
// therefore an exception (exceptions.go).

// recoverOnDemotedVoter ends the one wait that outlasts all faults, as the log advises, and reports whether there was
// such a wait: a voter may have lost entries, and all voters that have them are learners in their own view.
func (w *world) recoverOnDemotedVoter() bool {
	if w.allMembersTakeWrites() {
		return false
	}

	all := slices.DeleteFunc(w.faults.others(), func(p *proc) bool { return !p.member() })
	for _, p := range all {
		shard := slices.DeleteFunc(slices.Clone(all), func(o *proc) bool { return !o.has(p.group()) })
		if !p.isAwaitedLearner(shard) {
			continue
		}

		w.excuse(recoveryOnLearner)
		p.recoverShard(shard)
		return true
	}
	return false
}

// recoverShard stops the members of a shard, recovers the member p, and starts the nodes as the report of the recovery
// says. A node whose removal has begun founds a separate cluster, which the others must join with empty directories.
func (p *proc) recoverShard(shard []*proc) {
	for _, o := range shard {
		o.crash(false)
	}

	isNewCluster := false
	p.recoverWith(func(cfg cluster.Config) (*cluster.Node, cluster.SurvivorState, error) {
		n, report, err := cluster.OpenSurvivor(cfg)
		isNewCluster = report.NewCluster
		return n, report, err
	})
	if isNewCluster {
		p.revive()
		for _, o := range p.w.faults.others(p) {
			o.wipe()
		}
		return
	}
	for _, o := range shard {
		o.revive()
	}
}

// recoverMetadataAfterRestoredDisks recovers the metadata group as the manual says, if restored disks have made so many
// of its voters discard their newer logs that the other voters form no quorum. After power losses alone, a restart must
// be enough.
func (w *world) recoverMetadataAfterRestoredDisks() {
	survivor := w.leader(1)
	if survivor == nil || !w.hasCopies || !w.hasLostCommittedEntries() {
		return
	}

	metadata := survivor.of(0)
	discarded := 0
	for _, m := range metadata.Members {
		hasDiscardedLog := func(p *proc) bool {
			return p.node != nil && p.node.Joining() && len(p.stats.Asides) > 0 && p.addr == m.Addr
		}
		if m.Voter && slices.ContainsFunc(w.procs, hasDiscardedLog) {
			discarded++
		}
	}
	if discarded == 0 || 2*discarded < votersIn(metadata) {
		return
	}

	w.excuse(metadataRecovery)
	survivor.crash(false)
	survivor.recover()
	survivor.start("join")
}

// isAwaitedLearner reports whether p is a learner with the newest log of its shard, and a node that has lost entries
// must wait for p. That is so if the voters in that node's view include p, if at most half of them have lost entries,
// and if the intact voters that could vote for some candidate are no quorum. In a joint configuration, the old voters
// can cause the wait too.
func (p *proc) isAwaitedLearner(shard []*proc) bool {
	own := p.of(p.group())
	endOf := func(o *proc) wal.End { return wal.End{Term: o.of(own.Group).LastTerm, Index: o.of(own.Group).Last} }
	// A learner cannot lead, and refuses its vote to a candidate with an older log. One change of voters can leave
	// several learners in that state.
	refusesAllCandidates := func(o *proc) bool {
		return !slices.ContainsFunc(shard, func(candidate *proc) bool {
			return candidate.of(own.Group).Role != "learner" && !endOf(candidate).Less(endOf(o))
		})
	}
	hasNewerLog := func(o *proc) bool { return endOf(p).Less(endOf(o)) }
	if !refusesAllCandidates(p) || slices.ContainsFunc(shard, hasNewerLog) {
		return false
	}

	needsLogOfLearner := func(view *nodestatus.Group, isVoter func(nodestatus.Member) bool) bool {
		votes := slices.DeleteFunc(slices.Clone(view.Members), func(m nodestatus.Member) bool { return !isVoter(m) })
		voters := slices.DeleteFunc(slices.Clone(shard), func(o *proc) bool {
			return !slices.ContainsFunc(votes, func(m nodestatus.Member) bool { return m.Number == o.stats.Number })
		})
		intact := slices.DeleteFunc(slices.Clone(voters), func(o *proc) bool { return o.of(own.Group).MayLack })
		willing := slices.DeleteFunc(slices.Clone(intact), refusesAllCandidates)
		half := len(votes) / 2
		return slices.Contains(intact, p) && len(voters)-len(intact) <= half && len(willing) <= half
	}
	isNewVoter := func(m nodestatus.Member) bool { return m.Voter }
	isOldVoter := func(m nodestatus.Member) bool { return m.Leaves }
	return slices.ContainsFunc(shard, func(viewer *proc) bool {
		view := viewer.of(own.Group)
		return view.MayLack && (needsLogOfLearner(view, isNewVoter) || needsLogOfLearner(view, isOldVoter))
	})
}

// hasLostAllAddresses reports whether the addresses have changed so often that this node has no current address of any
// node that it could reach, and none of those nodes has the address of this node.
func (p *proc) hasLostAllAddresses() bool {
	if slices.Equal(p.list, p.w.addresses()) {
		return false
	}

	isUnreachable := func(o *proc) bool { return o.node == nil || o.paused > 0 || p.w.net.isStalled(p, o) }
	reachable := slices.DeleteFunc(p.w.faults.others(p), isUnreachable)
	isInTouch := func(o *proc) bool { return p.knowsAddressOf(o) || o.knowsAddressOf(p) }
	return len(reachable) > 0 && !slices.ContainsFunc(reachable, isInTouch)
}

// knowsAddressOf reports whether the running node p knows the member o, and has its current address from the cluster or
// in its join list.
func (p *proc) knowsAddressOf(o *proc) bool {
	addr, isKnown := p.node.Peers[o.stats.Number]
	return isKnown && (addr == o.addr || slices.Contains(p.list, o.addr.Client()))
}

// noticeLimit is how long after the end of all faults a removed node may need to learn of its removal from all groups.
const noticeLimit = 3 * time.Second

// missesNoticeOfRemoval reports whether the operator must empty a removed node that has not left all its groups.
func (p *proc) missesNoticeOfRemoval() bool {
	w := p.w
	isNoticeLate := w.healedAt > 0 && w.now > w.healedAt+noticeLimit
	if !isNoticeLate {
		return false
	}
	return w.excuseIf(removedNodeEmptied, p.knowsOfFinishedRemoval()) || w.excuseIf(forgottenNodeEmptied, p.isForgotten())
}

// knowsOfFinishedRemoval reports whether the node has learned of its removal from some group, and the cluster has
// finished that removal. The node hears nothing of the other groups if its peers have changed their addresses since,
// but its log already tells the operator to empty it.
func (p *proc) knowsOfFinishedRemoval() bool {
	leader := p.w.leader(0)
	return p.stats.Removed && leader != nil && !leader.knowsMember(p.stats.NodeID)
}

// isForgotten reports whether the node was removed during its absence, and none of the members that it knows is left to
// tell it so. Such a node serves nothing, and the operator has to empty it.
func (p *proc) isForgotten() bool {
	leader := p.w.leader(0)
	isAcquaintedMember := func(o *proc) bool {
		_, hasAddress := p.node.Peers[o.stats.Number]
		isAcquainted := hasAddress || p.knowsMember(o.stats.NodeID) || o.knowsMember(p.stats.NodeID)
		return isAcquainted && leader.knowsMember(o.stats.NodeID)
	}
	others := p.w.faults.others(p)
	return slices.Contains(others, leader) && !slices.ContainsFunc(others, isAcquaintedMember)
}

// knowsMember reports whether the node's metadata lists the given node as a member, or as a leaving member.
func (p *proc) knowsMember(nodeID string) bool {
	hasID := func(m nodestatus.Member) bool { return m.ID == nodeID }
	return slices.ContainsFunc(p.stats.Members, hasID) || slices.ContainsFunc(p.stats.Leaving, hasID)
}

// deleteCorruptedMembersFile deletes the members file that err names as corrupted, and reports whether there was one.
// Without a readable log, that file is the only source of the node's identity, so the inspection refuses to continue.
func (p *proc) deleteCorruptedMembersFile(err error) bool {
	if err == nil {
		return false
	}
	name := corruptedMembersFile.FindStringSubmatch(err.Error())
	return name != nil && p.fs.Remove(name[1]) == nil
}

var corruptedMembersFile = regexp.MustCompile(`(data/members-\S+): corrupted`)
