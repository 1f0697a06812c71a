package cluster

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// preference decides when the Config.Priority of a voter counts in its fitness (fitness.go). A handover for a priority
// is optional, so its rules are careful:
//
//   - The voter must have been healthy and caught up for Config.StableTicks without interruption (candidacy.go).
//   - That time doubles with each further failure of the voter: a handover that failed, or a leadership that it lost.
//     Every node counts failures, because any node may be the next leader.
//   - A leader that an operator has chosen stays for choiceTime.
//   - A change of any priority is a newer instruction: it cancels the operator's choice and all failures.
type preference struct {
	isFit    bool       // this node could lead the group
	applying lagTracker // of this node's state machine

	leader   tenure // of the last leader that this node has known
	backoffs []leaderBackoff

	chosenTerm, chosenUntil uint64 // the term of the leader that an operator has chosen, and the tick until it stays

	candidates map[uint64]*candidate // only a leader has candidates
}

const (
	stableTimeouts = 10 // election timeouts; the default of Config.StableTicks
	doublingsMax   = 7

	// These two are multiples of Config.StableTicks: 10 minutes and an hour by default.
	provenAfter    = 120 // a leadership that lasts so long cancels the node's failures
	forgottenAfter = 720 // and so does this time without another failure

	choiceTime = 10 * time.Minute
)

// tenure is the leadership of one node.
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
	number  uint64
	address string
	count   int
	at      uint64 // tick of the last failure
}

// candidate is a voter with a higher priority that has been healthy and caught up since a tick.
type candidate struct {
	since uint64
	log   lagTracker
}

func (ls *leadership) priorityOf(number uint64) int {
	if p := ls.peers.byNumber[number]; p != nil {
		return p.candidacy.Priority
	}
	if number == ls.id.Number {
		return ls.priority
	}
	return 0
}

// watchPriorities runs once per tick for each group, and brings the group's preference up to date.
func (ls *leadership) watchPriorities(g *group, c *contest) {
	if priority := ls.cfg.Priority(); priority != ls.priority {
		ls.priority = priority
		ls.startOver()
		ls.writer.tellPeers()
	}
	ls.assess(g, c)
	ls.followLeader(g, c)
	if g.leaderReady() {
		ls.watchCandidates(g, c)
	}
}

// startOver forgets the operator's choice and all failures, because a priority has changed.
func (ls *leadership) startOver() {
	for _, c := range ls.contests {
		c.backoffs, c.chosenUntil = nil, 0
		clear(c.candidates)
	}
}

// noteChoice tells all nodes that an operator has chosen the present leader of a group.
func (ls *leadership) noteChoice(g *group) {
	ls.choice = choice{g.id, g.term, ls.proc.ticks}
	ls.obey(ls.choice)
	ls.writer.tellPeers()
}

// isChosen reports whether an operator has recently chosen the present leader.
func (ls *leadership) isChosen(g *group, c *contest) bool {
	return c.chosenTerm == g.term && ls.proc.ticks < c.chosenUntil
}

// obey records an operator's choice. The deposed node is not to blame, so failures are cancelled.
func (ls *leadership) obey(chosen choice) {
	if g := ls.groups.byID(chosen.Group); g != nil && chosen.Term >= g.term {
		c := ls.contest(g.id)
		c.backoffs, c.chosenTerm, c.chosenUntil = nil, chosen.Term, ls.proc.ticks+uint64(choiceTime/ls.tickLength())
	}
}

// followLeader counts a failure when a node with a priority loses the leadership, except to a more preferred node or
// by a graceful shutdown.
func (ls *leadership) followLeader(g *group, c *contest) {
	now, stable, last := ls.proc.ticks, uint64(ls.cfg.StableTicks), c.leader
	c.backoffs = slices.DeleteFunc(c.backoffs, func(s leaderBackoff) bool {
		return now-s.at > forgottenAfter*stable ||
			s.isOf(last.number, last.address) && g.lead == last.number && now-last.since > provenAfter*stable
	})
	if g.lead == raft.None {
		return
	}
	if g.lead != last.number {
		p := ls.peers.byNumber[last.number]
		if last.priority > 0 && last.priority >= ls.priorityOf(g.lead) && (p == nil || p.stoppingAt < last.since) {
			c.addFailure(last.number, last.address, now)
		}
		c.leader = tenure{number: g.lead, address: ls.memberLog.address(g.lead), since: now}
	}
	c.leader.priority = ls.priorityOf(g.lead)
}

func (s leaderBackoff) isOf(number uint64, address string) bool {
	return s.number == number || s.address == address
}

// failuresOf returns the number of a node's failures.
func (c *contest) failuresOf(number uint64, address string) (count int) {
	for _, s := range c.backoffs {
		if s.isOf(number, address) {
			count = max(count, s.count)
		}
	}
	return count
}

func (c *contest) addFailure(number uint64, address string, now uint64) {
	next := leaderBackoff{number, address, c.failuresOf(number, address) + 1, now}
	others := slices.DeleteFunc(c.backoffs, func(s leaderBackoff) bool { return s.isOf(number, address) })
	c.backoffs = append(others, next)
}

// waitTicks returns how long a node must be healthy before it gets the leadership.
func (ls *leadership) waitTicks(c *contest, number uint64) uint64 {
	failures := c.failuresOf(number, ls.memberLog.address(number))
	return uint64(ls.cfg.StableTicks) << min(max(failures-1, 0), doublingsMax)
}

// watchCandidates notes, at the leader, since when each voter with a higher priority has been healthy and caught up.
func (ls *leadership) watchCandidates(g *group, c *contest) {
	voters, now := g.conf.GetVoters(), ls.proc.ticks
	isCandidate := func(v uint64) bool {
		return ls.priorityOf(v) > ls.priority && slices.Contains(voters, v) && ls.isHealthy(g, v)
	}
	maps.DeleteFunc(c.candidates, func(v uint64, _ *candidate) bool { return !isCandidate(v) })
	for _, v := range voters {
		if !isCandidate(v) {
			continue
		}
		if c.candidates[v] == nil {
			c.candidates[v] = &candidate{since: now}
		}
		log, pr := &c.candidates[v].log, g.rn.Status().Progress[v]
		if log.measure(pr.Match >= log.goal, g.commit, now) > ls.timeouts(1) || pr.State != tracker.StateReplicate {
			delete(c.candidates, v)
		}
	}
}

// dueAt returns the tick from which a candidate may get the leadership for its priority.
func (ls *leadership) dueAt(c *contest, number uint64) uint64 {
	return c.candidates[number].since + ls.waitTicks(c, number)
}

// earnedPriority returns the priority with which a voter is ranked: its configured priority, or 0 if the voter has not
// proven itself. isForced says that the leader would hand over to this voter anyway. The voter then need not wait,
// because choosing a preferred voter at once saves a second transfer.
func (ls *leadership) earnedPriority(g *group, c *contest, number uint64, isForced bool) int {
	stable := uint64(ls.cfg.StableTicks)
	isEarned := ls.isHealthy(g, number) && ls.waitTicks(c, number) <= stable
	if !isForced {
		// A candidate that is nearly due counts already, so that the leader waits for the best candidate.
		isEarned = c.candidates[number] != nil && ls.dueAt(c, number) <= ls.proc.ticks+stable/2 &&
			!ls.cutsOff(g, number)
	}
	if !isEarned {
		return 0
	}
	return ls.priorityOf(number)
}

// cutsOff reports whether a candidate cannot reach some voter or learner that this leader reaches.
func (ls *leadership) cutsOff(g *group, number uint64) bool {
	reached := ls.peers.byNumber[number].candidacy.Reaches
	return slices.ContainsFunc(g.members(), func(member uint64) bool {
		return member != number && ls.reaches(member) && !slices.Contains(reached, member)
	})
}

// isPriorityDue reports whether the leader hands over to a candidate in this tick: the candidate's wait has ended, and
// nothing more important is under way.
func (ls *leadership) isPriorityDue(g *group, c *contest, number uint64) bool {
	now := ls.proc.ticks
	changesMembers := now < g.confWait || len(g.conf.GetVotersOutgoing()) > 0
	if ls.dueAt(c, number) > now || ls.isChosen(g, c) || g.transfer.done != nil || changesMembers ||
		g.inFlightSnapshots() {
		return false
	}
	// Writes wait until the successor has the whole log and is elected, so the successor and a quorum must be
	// responsive at this moment.
	log, brief := c.candidates[number].log, max(ls.handoverTicks()/2, ticksMax)
	return log.since == now && log.took <= brief && now-ls.peers.byNumber[number].heardTick <= brief &&
		g.hasQuorumOf(func(v uint64) bool { return v == ls.id.Number || ls.isAvailable(ls.peers.byNumber[v]) })
}
