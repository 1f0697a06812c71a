package cluster

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// preference moves the leadership of each group to the healthy voter with the highest Config.Priority. Elections
// ignore priorities, so that a failover never waits for a preferred node. The elected leader hands over later, by an
// ordinary transfer, during which proposals wait and none fails (I5).
//
//	L1  The leader hands over only to a voter with a higher priority that has been healthy and caught up for
//	    Config.StableTicks without interruption (candidacy.go).
//	L2  The time doubles with each further failure of that voter: a handover that failed, or a leadership that it
//	    lost. Every node counts failures, because any node may be the next leader.
//	L3  Every other reason for a transfer wins. A node that stops, or has a slow or full disk or a wrong clock, gives
//	    leadership away whatever its priority is, and is not healthy until the reason has ended.
//	L4  A leader that an operator has chosen stays for choiceTime.
//	L5  A change of any priority is a newer instruction: it cancels the operator's choice and all failures.
//
// While all priorities are 0, the component sends nothing and draws no random number.
type preference struct {
	priority int                 // of this node at the last tick
	choice   choice              // see candidacy
	contests map[uint32]*contest // by group

	cfg       *Config
	id        *identity
	meta      *meta
	proc      *process
	groups    *replicas
	writer    *writer
	peers     *peers
	clocks    *clocks
	memberLog *memberLog
}

const (
	stableTimeouts = 10 // election timeouts; the default of Config.StableTicks
	doublingsMax   = 7

	// These two are multiples of Config.StableTicks: 10 minutes and an hour by default.
	provenAfter    = 120 // a leadership that lasts so long cancels the node's failures
	forgottenAfter = 720 // and so does this time without another failure

	choiceTime = 10 * time.Minute
)

// contest is the state of the preference in one group.
type contest struct {
	isFit    bool       // this node could lead the group
	applying lagTracker // of this node's state machine

	leader   tenure // the last one known
	backoffs []leaderBackoff

	chosenTerm, chosenUntil uint64 // see L4

	term       uint64 // in which this node, as the leader, has watched the candidates
	candidates map[uint64]*candidate
	handover   handover
}

// tenure is the leadership of one node.
type tenure struct {
	number   uint64
	address  string
	priority int
	since    uint64
}

// leaderBackoff counts how often a node failed to take or keep the leadership, which delays the next handover to it
// (L2). A restart changes the number of an in-memory node, and may change the address of a node on disk, so either one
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

// handover is a transfer that this node began for a priority. to is 0 if none is under way.
type handover struct{ to, term, until uint64 }

func (pf *preference) timeouts(n int) uint64 { return uint64(n * pf.cfg.ElectionTicks) }

func (pf *preference) tickLength() time.Duration {
	return time.Duration(pf.cfg.TickMs) * time.Millisecond
}

func (pf *preference) priorityOf(number uint64) int {
	if p := pf.peers.byNumber[number]; p != nil {
		return p.candidacy.Priority
	}
	if number == pf.id.Number {
		return pf.priority
	}
	return 0
}

// isInUse reports whether any node has a priority.
func (pf *preference) isInUse() bool {
	return pf.priority > 0 ||
		slices.ContainsFunc(pf.peers.order, func(number uint64) bool { return pf.priorityOf(number) > 0 })
}

func (pf *preference) contest(group uint32) *contest {
	if pf.contests[group] == nil {
		pf.contests[group] = &contest{candidates: map[uint64]*candidate{}}
	}
	return pf.contests[group]
}

// tick runs once per tick for each group.
func (pf *preference) tick(g *group) {
	if priority := pf.cfg.Priority(); priority != pf.priority {
		pf.priority = priority
		pf.startOver()
		pf.writer.tellPeers()
	}
	if pf.contests[g.id] == nil && !pf.isInUse() {
		return
	}
	c := pf.contest(g.id)
	pf.assess(g, c)
	pf.followHandover(g, c)
	pf.followLeader(g, c)
	if c.term != g.term || !g.leaderReady() {
		c.term = g.term
		clear(c.candidates)
		return
	}
	pf.watchCandidates(g, c)
	if to := pf.successor(g, c); to != 0 && pf.mayHandOver(g, c) {
		pf.cfg.Log.Info("transferring leadership to a node with a higher leader-priority", "group", groupName(g.id),
			"to", pf.memberLog.address(to), "priority", pf.priorityOf(to), "own_priority", pf.priority)
		c.handover = handover{to, g.term, pf.proc.ticks + pf.handoverTicks()}
		g.rn.TransferLeader(to)
	}
}

// startOver implements L5.
func (pf *preference) startOver() {
	for _, c := range pf.contests {
		c.backoffs, c.chosenUntil = nil, 0
		clear(c.candidates)
	}
}

// noteChoice tells all nodes that an operator has chosen the present leader of a group.
func (pf *preference) noteChoice(g *group) {
	if pf.isInUse() {
		pf.choice = choice{g.id, g.term, pf.proc.ticks}
		pf.obey(pf.choice)
		pf.writer.tellPeers()
	}
}

// obey implements L4. The node that the operator has deposed is not to blame, so failures are cancelled.
func (pf *preference) obey(chosen choice) {
	if g := pf.groups.byID(chosen.Group); g != nil && chosen.Term >= g.term {
		c := pf.contest(g.id)
		c.backoffs, c.chosenTerm, c.chosenUntil = nil, chosen.Term, pf.proc.ticks+uint64(choiceTime/pf.tickLength())
	}
}

// followLeader counts a failure when a node with a priority loses the leadership, except to a more preferred node or
// by a graceful shutdown.
func (pf *preference) followLeader(g *group, c *contest) {
	now, stable, last := pf.proc.ticks, uint64(pf.cfg.StableTicks), c.leader
	c.backoffs = slices.DeleteFunc(c.backoffs, func(s leaderBackoff) bool {
		return now-s.at > forgottenAfter*stable ||
			s.isOf(last.number, last.address) && g.lead == last.number && now-last.since > provenAfter*stable
	})
	if g.lead == raft.None {
		return
	}
	if g.lead != last.number {
		p := pf.peers.byNumber[last.number]
		if last.priority > 0 && last.priority >= pf.priorityOf(g.lead) && (p == nil || p.stoppingAt < last.since) {
			c.addFailure(last.number, last.address, now)
		}
		c.leader = tenure{number: g.lead, address: pf.memberLog.address(g.lead), since: now}
	}
	c.leader.priority = pf.priorityOf(g.lead)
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

// waitTicks returns how long a node must be healthy before it gets the leadership (L2).
func (pf *preference) waitTicks(c *contest, number uint64) uint64 {
	failures := c.failuresOf(number, pf.memberLog.address(number))
	return uint64(pf.cfg.StableTicks) << min(max(failures-1, 0), doublingsMax)
}

// handoverTicks is how long a handover may take. Writes wait meanwhile, and must not reach their timeout.
func (pf *preference) handoverTicks() uint64 {
	return uint64(max(1, min(pf.cfg.ElectionTicks, pf.cfg.HoldMs/2/pf.cfg.TickMs)))
}

// followHandover cancels a handover that takes too long, and counts a failed one as a failure.
func (pf *preference) followHandover(g *group, c *contest) {
	h := c.handover
	if h.to == 0 || g.lead == raft.None {
		return
	}
	if g.term == h.term && g.rn.BasicStatus().LeadTransferee == h.to {
		if pf.proc.ticks < h.until {
			return
		}
		g.rn.TransferLeader(pf.id.Number) // raft's way to cancel a transfer
	}
	if c.handover = (handover{}); g.lead != h.to {
		address := pf.memberLog.address(h.to)
		c.addFailure(h.to, address, pf.proc.ticks)
		delete(c.candidates, h.to)
		pf.cfg.Log.Warn("the node with a higher leader-priority did not take over; check its log and its network",
			"group", groupName(g.id), "node", address,
			"next_attempt_after", time.Duration(pf.waitTicks(c, h.to))*pf.tickLength())
	}
}

// watchCandidates notes, at the leader, since when each voter with a higher priority has been healthy and caught up.
func (pf *preference) watchCandidates(g *group, c *contest) {
	voters, now := g.conf.GetVoters(), pf.proc.ticks
	isCandidate := func(v uint64) bool {
		return pf.priorityOf(v) > pf.priority && slices.Contains(voters, v) && pf.isHealthy(g, v)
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
		if log.measure(pr.Match >= log.goal, g.commit, now) > pf.timeouts(1) || pr.State != tracker.StateReplicate {
			delete(c.candidates, v)
		}
	}
}

// successor returns the voter to hand over to in this tick, or 0. A candidate must reach every member that this
// leader reaches, or the handover would cut that member off. A better candidate that is nearly due is waited for.
func (pf *preference) successor(g *group, c *contest) (best uint64) {
	now := pf.proc.ticks
	dueAt := func(v uint64) uint64 { return c.candidates[v].since + pf.waitTicks(c, v) }
	for _, v := range g.conf.GetVoters() {
		if c.candidates[v] == nil || dueAt(v) > now+uint64(pf.cfg.StableTicks/2) {
			continue
		}
		cutsOff := slices.ContainsFunc(g.members(), func(member uint64) bool {
			return member != v && pf.reaches(member) && !slices.Contains(pf.peers.byNumber[v].candidacy.Reaches, member)
		})
		if !cutsOff && (best == 0 || pf.priorityOf(v) > pf.priorityOf(best)) {
			best = v
		}
	}
	if best == 0 || dueAt(best) > now {
		return 0
	}
	// Writes wait until the successor has the whole log, so it must be responsive at this moment.
	p, log, brief := pf.peers.byNumber[best], c.candidates[best].log, max(pf.handoverTicks()/2, ticksMax)
	if log.since != now || log.took > brief || now-p.heardTick > brief || p.disk != 0 {
		return 0
	}
	return best
}

// mayHandOver reports whether the leader is free to begin a handover: nothing more important is under way, and a
// quorum can record its votes.
func (pf *preference) mayHandOver(g *group, c *contest) bool {
	isChosen := c.chosenTerm == g.term && pf.proc.ticks < c.chosenUntil
	isMoving := g.transfer.done != nil || g.rn.BasicStatus().LeadTransferee != raft.None || pf.proc.stopping
	changesMembers := pf.proc.ticks < g.confWait || len(g.conf.GetVotersOutgoing()) > 0
	if isChosen || isMoving || changesMembers || g.inFlightSnapshots() {
		return false
	}
	return g.hasQuorumOf(func(v uint64) bool {
		if v == pf.id.Number {
			return !pf.writer.isStalled() && !pf.writer.noSpace
		}
		p := pf.peers.byNumber[v]
		return pf.isAvailable(p) && p.disk == 0
	})
}

// rank orders the voters for a transfer that has another reason than a priority. Choosing a preferred voter then saves
// a second transfer. All voters have rank 0 if their priorities are equal.
func (pf *preference) rank(g *group, number uint64) int {
	priority, c := pf.priorityOf(number), pf.contests[g.id]
	differs := func(v uint64) bool { return pf.priorityOf(v) != priority }
	if c == nil || !slices.ContainsFunc(g.conf.GetVoters(), differs) || !pf.isHealthy(g, number) ||
		pf.waitTicks(c, number) > uint64(pf.cfg.StableTicks) {
		return 0
	}
	return priority
}
