package cluster

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
)

// preference holds the state that decides when a voter with a higher Config.Priority gets the leadership
// (leadership_fitness.go). Each shard, and the metadata group, compares the priorities of its own voters. Such a
// transfer is optional, so its rules are cautious:
//
//   - The voter must have been caught up, and as healthy as the leader, for Config.StableTicks without interruption.
//   - That time doubles with each further failure of the voter: a handover that failed, or a leadership that it lost.
//     Every node counts failures, because any node may be the next leader.
//   - A leader that an operator has chosen stays for operatorChoiceTime.
//   - A change of any priority is a newer instruction: it cancels the operator's choice and all failures.
type preference struct {
	leader   tenure // the most recent leader that this node has known
	backoffs []leaderBackoff

	// A leader that an operator has chosen in chosenTerm keeps the leadership until the tick chosenUntil.
	chosenTerm, chosenUntil uint64

	candidates map[uint64]*candidate // healthy voters with a higher priority, by Raft ID; only at a leader
}

const (
	stableTimeouts      = 10 // election timeouts; the default of Config.StableTicks
	backoffDoublingsMax = 7

	// These two are multiples of Config.StableTicks: 10 minutes and an hour by default.
	provenStablePeriods = 120 // a node's failures are forgotten when it has led for this long
	forgetStablePeriods = 720 // a node's failures are forgotten after this long without another failure

	operatorChoiceTime = 10 * time.Minute
)

// tenure records which node leads a group, with which priority, and since which tick.
type tenure struct {
	number   uint64
	address  string
	priority int
	since    uint64
}

// leaderBackoff counts how often a node failed to take or keep the leadership, which delays the next handover to it.
// A restart changes the number of an in-memory node, and may change the address of a node on disk, so either one
// identifies the node.
type leaderBackoff struct {
	number     uint64
	address    string
	failures   int
	failedTick uint64
}

// candidate records since which tick a voter with a higher priority than the leader has been healthy and caught up.
type candidate struct {
	healthySince uint64
	logLag       lagTracker
}

// priorityOf returns the leader priority of this node, or the priority that a peer last reported. It returns 0 for an
// unknown node.
func (ls *leadership) priorityOf(number uint64) int {
	if p := ls.peers.byNumber[number]; p != nil {
		return p.fitness.candidacy.Priority
	}
	if number == ls.id.Number {
		return ls.priority
	}
	return 0
}

// watchPriorities updates the state that decides whether a voter with a higher leader priority should take over. It
// runs once per tick for each group.
func (ls *leadership) watchPriorities(g *group, succ *succession) {
	if priority := ls.cfg.Priority(); priority != ls.priority {
		ls.priority = priority
		ls.forgetChoiceAndFailures()
		ls.writer.sendDiskReports()
	}
	// Without writes, nothing else would show that the slow disk of a preferred node has recovered.
	disk := &ls.writer.latency
	if ls.priority > 0 && ls.proc.now.Mono-disk.lastSyncAt > recentDiskEventTime && ls.isSlowSyncTime(g, disk.mean) {
		ls.writer.probeDisk()
	}
	ls.watchLeaderChanges(g, succ)
	if g.isReadyLeader() {
		ls.watchCandidates(g, succ)
	}
}

// forgetChoiceAndFailures is called when any node's leader priority has changed. It forgets an operator's manual choice
// of leader, and all recorded failures of nodes to take or keep the leadership.
func (ls *leadership) forgetChoiceAndFailures() {
	for _, succ := range ls.successions {
		succ.backoffs = nil
		succ.chosenUntil = 0
		clear(succ.candidates)
	}
}

// announceOperatorChoice tells all nodes that an operator has chosen the present leader of a group.
func (ls *leadership) announceOperatorChoice(g *group) {
	ls.operatorChoice = operatorChoice{g.id, g.term, ls.proc.ticks}
	ls.applyOperatorChoice(ls.operatorChoice)
	ls.writer.sendDiskReports()
}

// isChosenByOperator reports whether an operator has chosen the leader of the current term by a manual transfer within
// the last operatorChoiceTime.
func (ls *leadership) isChosenByOperator(g *group, succ *succession) bool {
	return succ.chosenTerm == g.term && ls.proc.ticks < succ.chosenUntil
}

// applyOperatorChoice records that an operator has chosen a group's leader manually, so that priorities do not override
// the choice for operatorChoiceTime. It also clears the recorded leadership failures, because the previous leader did
// not lose its role through a fault.
func (ls *leadership) applyOperatorChoice(chosen operatorChoice) {
	if g := ls.groups.byID(chosen.Group); g != nil && chosen.Term >= g.term {
		succ := ls.successionOf(g.id)
		succ.backoffs = nil
		succ.chosenTerm = chosen.Term
		succ.chosenUntil = ls.proc.ticks + uint64(operatorChoiceTime/ls.tickLength())
	}
}

// watchLeaderChanges watches for leader changes. If a node with a leader priority has lost the leadership, it records a
// failure, which delays the next transfer to that node. Losing it to a node with a higher priority, or by a graceful
// shutdown, is no failure.
func (ls *leadership) watchLeaderChanges(g *group, succ *succession) {
	now := ls.proc.ticks
	stableTicks := uint64(ls.cfg.StableTicks)
	lastLeader := succ.leader
	isLeaderProven := g.lead == lastLeader.number && now-lastLeader.since > provenStablePeriods*stableTicks
	succ.backoffs = slices.DeleteFunc(succ.backoffs, func(s leaderBackoff) bool {
		isForgotten := now-s.failedTick > forgetStablePeriods*stableTicks
		return isForgotten || s.isOf(lastLeader.number, lastLeader.address) && isLeaderProven
	})

	if g.lead == raft.None {
		return
	}
	if g.lead != lastLeader.number {
		p := ls.peers.byNumber[lastLeader.number]
		stoppedGracefully := p != nil && p.news.stoppingAt >= lastLeader.since
		if lastLeader.priority > 0 && lastLeader.priority >= ls.priorityOf(g.lead) && !stoppedGracefully {
			succ.addFailure(lastLeader.number, lastLeader.address, now)
		}
		succ.leader = tenure{number: g.lead, address: ls.memberLog.nameOrAddress(g.lead), since: now}
	}
	succ.leader.priority = ls.priorityOf(g.lead)
}

func (s leaderBackoff) isOf(number uint64, address string) bool {
	return s.number == number || s.address == address
}

// failuresOf returns how often a node has recently failed to take or keep the leadership.
func (succ *succession) failuresOf(number uint64, address string) (count int) {
	for _, s := range succ.backoffs {
		if s.isOf(number, address) {
			count = max(count, s.failures)
		}
	}
	return count
}

// addFailure counts another failure of a node to take or keep the leadership, at the tick now. The new record replaces
// all records with the same number or address.
func (succ *succession) addFailure(number uint64, address string, now uint64) {
	next := leaderBackoff{number, address, succ.failuresOf(number, address) + 1, now}
	others := slices.DeleteFunc(succ.backoffs, func(s leaderBackoff) bool { return s.isOf(number, address) })
	succ.backoffs = append(others, next)
}

// forgetFailuresBefore forgets the failures of the nodes that have not failed since the given tick.
func (succ *succession) forgetFailuresBefore(tick uint64) {
	succ.backoffs = slices.DeleteFunc(succ.backoffs, func(s leaderBackoff) bool { return s.failedTick < tick })
}

// requiredHealthyTicks returns how long a node must be healthy before it gets the leadership.
func (ls *leadership) requiredHealthyTicks(succ *succession, number uint64) uint64 {
	failures := succ.failuresOf(number, ls.memberLog.nameOrAddress(number))
	return uint64(ls.cfg.StableTicks) << min(max(failures-1, 0), backoffDoublingsMax)
}

// watchCandidates notes, at the leader, since when each voter with a higher priority has been caught up, and has had no
// worse handicaps than the leader.
func (ls *leadership) watchCandidates(g *group, succ *succession) {
	voters := g.conf.GetVoters()
	now := ls.proc.ticks
	isPreferred := func(v uint64) bool { return ls.priorityOf(v) > ls.priority && slices.Contains(voters, v) }
	maps.DeleteFunc(succ.candidates, func(v uint64, _ *candidate) bool { return !isPreferred(v) })
	if !slices.ContainsFunc(voters, isPreferred) {
		return
	}

	view := g.votersView()
	for _, v := range voters {
		if !isPreferred(v) {
			continue
		}
		if succ.candidates[v] == nil {
			succ.candidates[v] = &candidate{healthySince: now}
		}

		// Handicaps compare as numbers, and higher is worse. measure returns for how many ticks the voter has lacked a
		// sampled commit index. Deleting a candidate restarts its waiting time.
		logLag := &succ.candidates[v].logLag
		pr := g.rawNode.Status().Progress[v]
		own := ls.ownHandicaps(g, succ)
		if !ls.mayTakeOver(v, pr) || ls.peerHandicaps(g, succ, view, ls.peers.byNumber[v], pr.Match, own) > own ||
			logLag.measure(pr.Match >= logLag.goalIndex, g.commit, now) > ls.electionTimeoutsToTicks(1) {
			delete(succ.candidates, v)
		}
	}
}

// priorityDueTick returns the tick from which a candidate may get the leadership for its priority.
func (ls *leadership) priorityDueTick(succ *succession, number uint64) uint64 {
	return succ.candidates[number].healthySince + ls.requiredHealthyTicks(succ, number)
}

// earnedPriority returns the priority with which a voter is ranked as a successor: its configured priority, or 0 if it
// has not been healthy for long enough. isForced says that the leader would transfer its leadership regardless of
// priorities. The waiting period is then skipped, because choosing a preferred voter at once saves a second transfer.
func (ls *leadership) earnedPriority(succ *succession, number uint64, isForced bool) int {
	stableTicks := uint64(ls.cfg.StableTicks)
	// Even a forced transfer ignores the priority of a voter whose waiting period has grown through repeated failures.
	isEarned := ls.requiredHealthyTicks(succ, number) <= stableTicks
	if !isForced {
		// A candidate that is nearly due counts already, so that the leader waits for the best candidate.
		isEarned = succ.candidates[number] != nil && ls.priorityDueTick(succ, number) <= ls.proc.ticks+stableTicks/2
	}
	if !isEarned {
		return 0
	}
	return ls.priorityOf(number)
}

// isPriorityDue reports whether the leader should transfer its leadership to the given higher-priority voter now. The
// voter must have been healthy for long enough, and no manual transfer, membership change or snapshot transfer may be
// in progress.
func (ls *leadership) isPriorityDue(g *group, succ *succession, number uint64) bool {
	now := ls.proc.ticks
	if ls.priorityDueTick(succ, number) > now || ls.isChosenByOperator(g, succ) {
		return false
	}
	changesMembers := g.reconciler.isChanging() || len(g.conf.GetVotersOutgoing()) > 0
	if g.transfer.done != nil || changesMembers || g.hasSnapshotInFlight() {
		return false
	}

	// Writes wait until the successor has the whole log and is elected, so the successor and a quorum must be
	// responsive at this moment.
	logLag := succ.candidates[number].logLag
	delayTicksMax := max(ls.handoverTicks()/2, ticksPerTurnMax)
	// The voter keeps up if it has reached the sampled commit index in this tick, after only a short lag.
	keepsUp := logLag.goalSetTick == now && logLag.previousLagTicks <= delayTicksMax
	if !keepsUp || now-ls.peers.byNumber[number].presence.heardTick > delayTicksMax {
		return false
	}
	return g.hasQuorumOf(func(v uint64) bool { return v == ls.id.Number || ls.isAvailable(ls.peers.byNumber[v]) })
}
