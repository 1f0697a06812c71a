package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
)

// deepRun drives a deep run (Options.Deep), which looks for faults that need several rare conditions at the same time.
// An ordinary run has a little of everything, so its conditions seldom meet. A deep run differs in these ways:
//
//   - It has only a few kinds of faults, at a high rate (swarm testing). Faults often end early.
//   - An operator keeps changing members, taking snapshots, transferring leadership and restarting nodes with
//     permission.
//   - Limits are tiny, so that followers need snapshots, and raft splits its appends and applies.
//   - Background work can take a second, as it does with gigabytes of data.
//   - Each message in a node's log is a point at which a fault can begin or end.
//   - Some runs end with a leader that fails for ever during a change of voters.
//
// Most deep runs have no sessions, which makes them cheap.
type deepRun struct {
	w     *world
	rand  *rand.Rand
	kinds []fault

	valueBytesMax int           // 0: the sizes of an ordinary run
	lagMax        time.Duration // the longest delay of background work
	lagOneIn      int

	pointsOneIn int                      // one in so many log messages is a point for faults
	points      map[string]time.Duration // the earliest time of the next fault at each point

	shrinks bool // members are removed faster than new nodes join, so that one node may be alone

	removedIDs []string // the members whose removal the operator has requested, in the order of the requests

	stopRequests map[*proc]int // the generation of each node's last process that has asked for permission to stop

	restoresSoleVoter bool // the run restores a disk from the time when its node was the only voter
	soleVoter         soleVoterCopy

	checksLiveness      bool
	removesBesideFaults bool // the liveness phase begins with a removal (C43)

	awaitsChange bool  // the next leader that applies a change of members may become doomedLeader
	doomedLeader *proc // the leader that fails for ever, or nil

	members *memberChecker
}

// drawDepth replaces the settings of an ordinary run with those of a deep run.
func (w *world) drawDepth() {
	r := w.rng("depth", 0)
	d := &deepRun{w: w, rand: r, points: map[string]time.Duration{}, members: newMemberChecker(w)}
	d.stopRequests = map[*proc]int{}
	w.deep = d
	if w.opt.Nodes == 0 {
		w.size = pick(r, 3, 3, 3, 4, 5)
	}
	if w.opt.Mode == Any {
		w.mode = pick(r, Always, Always, Always, EverySec, No, Memory, Memory)
		w.mixed = w.mixed && w.mode.loses()
	}
	w.groups = 1
	w.sessions = r.IntN(8) == 0
	w.audited = false
	d.shrinks = !w.lists && r.IntN(4) == 0
	if w.mode == Always && !w.opt.Disaster && r.IntN(6) == 0 {
		w.memoryNode = 1 + r.IntN(w.size)
	}

	w.cfg.snapshotBytes = pick[int64](r, 256, 1<<10, 8<<10)
	w.cfg.tailEntries = pick[uint64](r, 1, 1, 8, 200)
	w.cfg.segmentBytes = pick[int64](r, 16<<10, 128<<10)
	w.cfg.think = pick(r, 30*time.Millisecond, 100*time.Millisecond, 200*time.Millisecond)
	w.cfg.appendBytes = pick[uint64](r, 0, 100, 2<<10)
	w.cfg.inflightMessages = pick(r, 0, 0, 8)
	w.cfg.uncommittedBytes = pick[uint64](r, 0, 0, 4<<10)

	d.valueBytesMax = pick(r, 20, 20, 20, 4*partBytes, 4*partBytes, 4*partBytes, 4*partBytes, 600<<10)
	if d.valueBytesMax > 64<<10 { // large enough for shared buffers, split frames and overlapping writes
		w.sessions = false
		w.cfg.partBytes = pick(r, 64<<10, 1<<20)
	}
	d.lagMax = pick(r, 0, 30*time.Millisecond, 300*time.Millisecond, time.Second)
	d.lagOneIn = pick(r, 2, 8, 32)
	d.pointsOneIn = pick(r, 4, 8, 16)
	d.checksLiveness = r.IntN(4) == 0
	d.removesBesideFaults = d.checksLiveness && r.IntN(2) == 0
	d.restoresSoleVoter = w.mode != Memory && w.memoryNode == 0 && !w.opt.Disaster && r.IntN(8) == 0

	pool := deepKinds(w)
	for _, i := range r.Perm(len(pool))[:2+r.IntN(6)] {
		pool[i].weight = 1 + r.IntN(10)
		d.kinds = append(d.kinds, pool[i])
	}
	for _, k := range laggingKinds {
		if r.IntN(2) == 0 {
			k.weight = 1 + r.IntN(10)
			d.kinds = append(d.kinds, k)
		}
	}
}

// drawWorkloads adds the main workload, and only a few of the actors that an ordinary run would have.
func (d *deepRun) drawWorkloads() {
	w := d.w
	r := w.rng("deep actors", 0)
	w.load = newLoad(w)
	w.lockers = &lockers{w: w, seen: make([]uint64, len(w.checkers))}
	if !w.disaster && r.IntN(3) == 0 {
		w.lockers = newLockers(w)
	}
	for _, cast := range actorFactories {
		if r.IntN(3) > 0 {
			continue
		}
		a := cast(w)
		if _, judgesStatus := a.(*claims); a != nil && !judgesStatus {
			w.actors = append(w.actors, a)
		}
	}
	w.faults = newFaults(w)
}

// start begins the operator's requests, and the early ends of faults. Each is missing in some runs.
func (d *deepRun) start() {
	f := d.w.faults
	f.gap = pick(d.rand, 200*time.Millisecond, 500*time.Millisecond, 2*time.Second)
	unlucky := f.any(d.rand) // Several faults of one node reach states that scattered faults do not.
	d.repeat(func() { d.injectAt(unlucky) })

	repeatFaults := func(kinds ...fault) { d.repeat(func() { f.injectNext(kinds) }) }
	repeatFaults(fault{faultVote, 4, vote}, fault{faultRemove, 1, removeAtAnyTime}, fault{"add a node", 1, addNode})
	repeatFaults(fault{"let all nodes take snapshots", 4, takeAllSnapshots}, fault{"read a backup", 1, readBackup})
	if d.shrinks {
		repeatFaults(fault{faultRemove, 1, removeAtAnyTime})
	}
	repeatFaults(fault{"transfer leadership", 1, transferLeader})
	if d.rand.IntN(2) == 0 {
		repeatFaults(fault{"restart a node with permission", 1, restartWithPermission})
	}
	if d.restoresSoleVoter {
		d.every(2*time.Second, func() { f.injectNext([]fault{{"put back a sole voter's disk", 1, restoreSoleVoter}}) })
	}

	period := pick(d.rand, time.Second, 2*time.Second, 4*time.Second)
	d.every(period, func() {
		d.endNetworkFaults()
		for _, p := range f.others() {
			p.revive()
		}
	})
}

// endNetworkFaults heals the network. The other faults remain, so that a node catches up while it still has them.
func (d *deepRun) endNetworkFaults() {
	for _, l := range d.w.faults.lasting {
		if l.remedy == audit.FixNetwork {
			d.w.faults.end(l)
		}
	}
}

func (d *deepRun) repeat(do func()) {
	if period := pick(d.rand, 0, 100*time.Millisecond, 300*time.Millisecond, time.Second); period > 0 {
		d.every(period, do)
	}
}

// every runs the callback at random intervals with the given mean, while faults may begin.
func (d *deepRun) every(period time.Duration, do func()) {
	d.w.faults.later(between(d.rand, 0, 2*period), func() {
		if d.mayInject() {
			do()
		}
		d.every(period, do)
	})
}

func (d *deepRun) mayInject() bool {
	f := d.w.faults
	return f.begun > 0 && !f.stopped && !f.striking && d.w.now >= f.alone
}

// notice is called with each message that a node logs. If the message is one of the run's points, a fault begins just
// afterwards, or all faults end.
func (d *deepRun) notice(p *proc, message string) {
	isChangeOfMembers := strings.Contains(message, "switched to configuration")
	if isChangeOfMembers && d.restoresSoleVoter {
		p.post(func() { p.after(0, func() { d.copySoleVoter(p) }) })
	}
	if !d.mayInject() {
		return
	}

	w, f := d.w, d.w.faults
	point := pointOf(message)
	if isChangeOfMembers {
		d.noticeChangeOfMembers(p)
	}
	if _, isKnown := d.points[point]; !isKnown && w.rng("point "+point, 0).IntN(d.pointsOneIn) > 0 {
		d.points[point] = never
	}
	if d.points[point] != never && p.heldApplies > 0 && d.rand.IntN(2) == 0 {
		p.heldApplies = 0 // The node resumes in the same turn.
	}
	if w.now < d.points[point] {
		return
	}

	d.points[point] = w.now + between(d.rand, 0, 4*f.gap)
	f.later(between(d.rand, 0, pick(d.rand, 0, 0, 3*time.Millisecond, 30*time.Millisecond)), func() {
		if !d.mayInject() {
			return
		}
		w.trace.add(p.i, "point", "%s", point)
		if d.rand.IntN(4) == 0 {
			pick(d.rand, f.endAll, d.endNetworkFaults, d.endNetworkFaults)()
			return
		}
		d.injectAt(pick(d.rand, p, p, w.leader(p.group())))
	})
}

// noticeChangeOfMembers is called when raft at p has got new members.
func (d *deepRun) noticeChangeOfMembers(p *proc) {
	hasSmallLog := !p.isInMemory() && d.valueBytesMax < 64<<10
	if hasSmallLog && d.rand.IntN(4) == 0 {
		p.checkInterruptedLog(d.rand)
	}
	if d.awaitsChange && p.ledTerm != 0 && d.rand.IntN(2) == 0 {
		d.awaitsChange = false
		d.doomedLeader = p
	}
}

// checkLiveness gives a quarter of the runs a liveness phase. The phase begins during a change of voters if the
// operator can cause one: the leader is then cut off from one node after another, and is the last node to be healed.
func (d *deepRun) checkLiveness() {
	w, f := d.w, d.w.faults
	if !d.checksLiveness {
		return
	}

	d.awaitsChange = true
	f.injectNext([]fault{{faultVote, 1, vote}})
	for end := w.now + time.Second; d.awaitsChange && w.step(end); {
	}
	d.awaitsChange = false

	if d.doomedLeader != nil {
		f.stopped, f.holding = true, true
		others := f.others(d.doomedLeader)
		for _, i := range d.rand.Perm(len(others)) {
			f.cutPaths(d.doomedLeader, true, true, others[i])
			w.runFor(between(d.rand, 0, 2*(w.cfg.netDelay+w.cfg.syncCost)))
		}
	}
	w.checkLiveness()
}

// injectAt injects one of the run's faults at the given node, or at a random node if p is nil.
func (d *deepRun) injectAt(p *proc) {
	f := d.w.faults
	f.victim = p
	f.injectNext(d.kinds)
	f.victim = nil
}

// pointOf returns the beginning of a log message without its numbers, which raft writes in hexadecimal.
func pointOf(message string) string {
	words := slices.DeleteFunc(strings.Fields(message), func(word string) bool {
		return len(word) == 1 || strings.ContainsFunc(word, unicode.IsDigit)
	})
	return strings.Join(words[:min(len(words), 4)], " ")
}

// lag returns an additional delay for a step of background work.
func (d *deepRun) lag() time.Duration {
	if d == nil || d.lagMax == 0 || !d.mayInject() || d.rand.IntN(d.lagOneIn) > 0 {
		return 0
	}
	return between(d.rand, 0, d.lagMax)
}

// testsRemoval reports whether the run removes a healthy voter while other nodes have failed (quorum_removal.go).
func (d *deepRun) testsRemoval() bool { return d != nil && d.removesBesideFaults }

// delaysJoins reports whether the operator keeps new nodes waiting now.
func (d *deepRun) delaysJoins() bool {
	return d != nil && d.shrinks && d.mayInject() && d.w.now/(2*time.Second)%2 == 0
}

// valueBytes returns the size of a written value, which is mostly small.
func (d *deepRun) valueBytes(r *rand.Rand) int {
	if r.IntN(3) > 0 {
		return r.IntN(20)
	}
	return r.IntN(d.valueBytesMax)
}
