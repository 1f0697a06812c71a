package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// In half of the runs, leaders lend the votes of absent voters (cluster/internal/voters). Most of these runs begin
// with a learner, so that any fault can cause a loan. Machines are also replaced under new names, as an auto-scaling
// group does. Nobody removes the dead members until the cluster has shown that it makes progress with them (C38).

func init() {
	kinds = append(kinds, fault{"replace a machine under a new name", 15, replaceMachine})
}

// stopDelayMax is how long a node waits for the cluster after SIGTERM, with the default shutdown-timeout.
const stopDelayMax = 7500 * time.Millisecond

// drawLoans lets the seed decide whether leaders lend votes, and whether the machines are in zones.
func (w *world) drawLoans() {
	r := w.rng("loans", 0)
	if w.size == 1 || r.IntN(2) == 0 {
		return
	}
	w.cfg.voteTimeout = pick(r, 300*time.Millisecond, time.Second, 2*time.Second)
	w.beginsWithLearner = r.IntN(4) > 0
	if r.IntN(2) == 0 {
		w.assignZones()
	}
}

// assignZones spreads each shard over three zones, and puts the spare machine into a fourth zone.
func (w *world) assignZones() {
	for i, p := range w.procs {
		p.zone = fmt.Sprint("zone-", i%3)
	}
	w.spareMachine().zone = "zone-3"
}

func (w *world) spareMachine() *proc { return w.procs[w.size] }

// startLearner starts the spare machine, and waits until that node has caught up.
func (w *world) startLearner() {
	w.spareMachine().start("join")
	w.until("the learner has caught up", formLimit, w.settled)
}

// replaceMachine ends a machine by a kill or by SIGTERM, and starts an empty machine at a new address. If the cluster
// has a learner, that learner is the machine that an orchestrator starts before it ends an old one.
func replaceMachine(f *faults, r *rand.Rand) bool {
	w := f.w
	// A dead member would hold back an upgrade, and a disaster chooses its survivors among the members.
	if w.cfg.voteTimeout == 0 || w.updates || w.disaster || w.now < f.alone {
		return false
	}

	p := f.any(r)
	f.endAll()
	end := w.now + calmMost
	f.alone = end
	mayReplace := func() bool { return f.mayLose(p) && !slices.ContainsFunc(f.others(), (*proc).hasLatentFault) }
	f.whenTrue(func() bool { return w.now >= end || mayReplace() }, func() {
		if !f.stopped && w.now < end {
			f.alone = w.now
			f.beginReplacement(p, r)
		}
	})
	return true
}

// beginReplacement replaces the machine of p. Until the dead member has lost its votes, no other fault may lose data.
func (f *faults) beginReplacement(p *proc, r *rand.Rand) {
	w := f.w
	isOver := false
	f.changing++
	f.keepVotesUntil = never
	if w.mode.loses() { // A power failure would be the loss of a second disk.
		f.blockFaultsWhile(func() bool { return !isOver })
	}
	finish := func() {
		isOver = true
		f.changing--
		f.changedAt = w.now
	}

	replace := func() {
		if f.stopped {
			p.abortTermination()
			finish()
			return
		}
		p.retire()
		f.keepVotesUntil = w.now + time.Second
		p.restartAfter(between(r, 0, time.Second))
		if w.mixed { // The new machine may be less durable than the voters, and must not stand in then.
			f.later(w.cfg.voteTimeout+2*time.Second, w.removeRetired)
		}
		f.whenTrue(func() bool { return p.ready() && !w.retiredMemberVotes() }, finish)
	}

	if r.IntN(2) == 0 {
		replace()
		return
	}
	mayEnd := p.terminate()
	f.whenTrue(mayEnd, replace)
}

// terminate sends SIGTERM to the node, and returns the condition under which its process ends.
func (p *proc) terminate() (mayEnd func() bool) {
	deadline := p.w.now + stopDelayMax
	hasBegun := false
	p.post(func() {
		p.node.PrepareStop()
		hasBegun = true
	})
	return func() bool { return p.node == nil || p.w.now >= deadline || hasBegun && p.node.MayStop() }
}

func (p *proc) abortTermination() {
	if p.node != nil {
		p.post(func() { p.node.AbortStop() })
	}
}

// retire destroys the machine, whose member stays in the cluster. The next start of p is that of a new machine.
func (p *proc) retire() {
	p.w.trace.add(p.i, "retire", "number %d", p.stats.Number)
	p.w.retired = append(p.w.retired, p.stats.NodeID)
	p.w.cleared = true
	p.replaceDisk()
	p.moves++
	p.addr.Host = fmt.Sprintf("n%d-%d", p.i, p.moves)
}

func (w *world) isRetired(nodeID string) bool { return slices.Contains(w.retired, nodeID) }

// retiredMemberVotes reports whether the member of a destroyed machine is a voter, or may be one in a leaderless group.
func (w *world) retiredMemberVotes() bool { return w.hasGroupWithoutLeaderOr(w.listsRetiredVoter) }

// hasGroupWithoutLeaderOr reports whether some group has no leader, or its leader's view fulfils the condition.
// Unlike world.leader, it counts a leaving member, which can lead group 0 until the dead members are removed.
func (w *world) hasGroupWithoutLeaderOr(condition func(*nodestatus.Group) bool) bool {
	for id := range w.groups + 1 {
		var newest *nodestatus.Group
		for _, p := range w.procs {
			leads := p.node != nil && p.has(id) && p.of(id).Role == "leader"
			if leads && (newest == nil || p.of(id).Term > newest.Term) {
				newest = p.of(id)
			}
		}
		if newest == nil || condition(newest) {
			return true
		}
	}
	return false
}

func (w *world) listsRetiredVoter(g *nodestatus.Group) bool {
	votes := func(m nodestatus.Member) bool { return (m.Voter || m.Leaves) && w.isRetired(m.ID) }
	return slices.ContainsFunc(g.Members, votes)
}

// listsRetiredVoterNeedlessly reports whether a dead member votes in a group without the one accepted reason: the
// removal of a running node of the group has left no other node that could take the vote.
func (w *world) listsRetiredVoterNeedlessly(g *nodestatus.Group) bool {
	isLeaving := func(p *proc) bool { return p.has(g.Group) && p.isLeavingMember() }
	couldTakeVote := func(p *proc) bool {
		isOwnVote := func(m nodestatus.Member) bool { return m.ID == p.stats.NodeID && m.Voter }
		return p.has(g.Group) && p.member() && !p.isLeavingMember() && !slices.ContainsFunc(g.Members, isOwnVote)
	}
	lacksStandIn := slices.ContainsFunc(w.procs, isLeaving) && !slices.ContainsFunc(w.procs, couldTakeVote)
	return w.listsRetiredVoter(g) && !lacksStandIn
}

// removeRetired asks a member to remove the members of all destroyed machines.
func (w *world) removeRetired() {
	via := w.member(nil)
	if via == nil {
		return
	}
	for _, id := range w.retired {
		// After a failure, the operator repeats the removal at the end of the run (promote).
		via.post(func() { via.node.RemoveMember(id, func(error) {}) })
	}
}

// checkStandIns requires that learners have taken the votes of all destroyed machines (C38). The operator then removes
// the dead members. A dead member may keep its vote only if the removal of a running node has left no learner.
func (w *world) checkStandIns() {
	if len(w.retired) > 0 && !w.mixed {
		limit := w.cfg.voteTimeout + settleLimit
		deadline := w.now + limit
		w.until("C38: no dead member has a vote", limit+time.Second, func() bool {
			isExcused := w.now >= deadline && !w.hasGroupWithoutLeaderOr(w.listsRetiredVoterNeedlessly)
			return !w.retiredMemberVotes() || w.excuseIf(deadMemberVotes, isExcused)
		})
	}
	w.retired = nil
}
