package sim

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// diskRollback records a period in which a disk lacks entries that it once had. The cause is a power failure with
// appendfsync everysec or no, a restored disk snapshot, or a lost disk. The cluster may lose the entries that more
// than half of the voters lack at the same time. All other entries must survive.
type diskRollback struct {
	act         string
	since       time.Duration // entries applied from this time on may be missing
	from, until time.Duration // when the rollback happened, and when the node had caught up again
}

const (
	always = time.Duration(-1) // value of diskRollback.since if every entry may be missing
	// lossMax is how far back everysec may lose entries, counted from a power failure or from when fsync began to
	// hang.
	lossMax = 5 * time.Second
	// hangMax is the longest period of applied entries that may be lost while fsync hangs: one second, plus an
	// allowance for writes in flight.
	hangMax     = 2 * time.Second
	powerLoss   = "lost power"
	diskLoss    = "lost its disk"
	fileDamage  = "had a damaged file"
	copyPutBack = "got an old copy of its disk"
	wasBehind   = "had not got all yet"
)

// recordRollback records a rollback of the node's disk, whose cause act describes. Entries that were applied from the
// given time on may now be missing from the disk.
func (p *proc) recordRollback(act string, since time.Duration) {
	now := p.localNow()
	p.wentBack = append(p.wentBack, now)
	if p.lacks() {
		last := &p.setbacks[len(p.setbacks)-1]
		if since <= last.since {
			last.act, last.since = act, since
		}
		return
	}
	p.setbacks = append(p.setbacks, diskRollback{act, since, now, never})
}

// recordCaughtUp records that the node has caught up after a rollback of its disk.
func (p *proc) recordCaughtUp() {
	if n := len(p.setbacks); n > 0 {
		p.setbacks[n-1].until = min(p.setbacks[n-1].until, p.localNow())
	}
}

// lacks reports whether the node's disk was rolled back, and the node has not caught up yet.
func (p *proc) lacks() bool {
	n := len(p.setbacks)
	return n > 0 && p.setbacks[n-1].until == never
}

// losesPower records which entries a power failure may have removed from the disk, given the node's appendfsync mode.
func (p *proc) losesPower() {
	switch p.sync {
	case cluster.EverySec:
		last := p.localNow()
		if p.disk.hangs > 0 {
			last = min(last, p.disk.hangs)
		}
		p.recordRollback(powerLoss, last-lossMax)
	case cluster.No:
		p.recordRollback(powerLoss, always)
	}
}

// noteVoters tells a data group's checker how many voters the group has, if g is the status of the group's leader.
func (w *world) noteVoters(g *nodestatus.Group) {
	if g.Role == "leader" && g.Group > 0 {
		w.checkers[g.Group-1].voters = votersIn(g)
	}
}

func votersIn(g *nodestatus.Group) (n int) {
	for _, m := range g.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// mayBeLost checks that the loss of an entry, applied at the given time, is permitted: more than half of the voters
// must have lacked the entry at the same moment. It returns the time of the loss, or fails the run. Voters that never
// had the entry, because they were still catching up after an earlier rollback, also count.
func (b *stateChecker) mayBeLost(index uint64, at time.Duration) (moment time.Duration) {
	// Each rollback time, act, is a candidate for the loss. lack counts the nodes that may be without the entry at that
	// time, and lost counts those among them that were rolled back since the entry was applied. The preferred result,
	// all, is the first time at which the rolled-back nodes alone are a majority.
	most, all := 0, never
	moment = never
	for _, p := range b.w.procs {
		for _, act := range p.wentBack {
			lack, lost := 0, 0
			for _, q := range b.w.procs {
				if !q.has(b.group) || !slices.ContainsFunc(q.setbacks, func(s diskRollback) bool {
					mayLackEntry := s.since <= at && at <= s.until
					isInEffect := s.from <= act && act <= s.until
					return mayLackEntry && isInEffect
				}) {
					continue
				}
				lack++
				if slices.ContainsFunc(q.wentBack, func(t time.Duration) bool { return at <= t && t <= act }) {
					lost++
				}
			}

			most = max(most, lack)
			if lack > b.voters/2 && lost > 0 {
				moment = min(moment, act)
			}
			if lost > b.voters/2 {
				all = min(all, act)
			}
		}
	}

	if most <= b.voters/2 {
		b.w.failf("group %d: entry %d, applied at %v, is lost, though at most %d of %d voters lacked it at one time",
			b.group, index, at, most, b.voters)
	}
	if all != never {
		return all
	}
	return min(moment, b.w.now)
}

// replacing is a checker's record of committed entries that the cluster has lost and overwritten with new entries. A
// node whose state still includes lost entries is called stray.
type replacing struct {
	all    []replacement
	strays map[*proc]uint64 // for each node, the index after which its entries may have been replaced
	led    time.Duration    // election time of the leader whose log is authoritative
	kept   *proc            // the node whose log an operator has chosen to keep
	// doubted is the ID of the last proposal before a disaster. A restored disk may bring back proposals up to this
	// ID, even if they were reported as not applied.
	doubted  uint64
	unmarked uint64 // the last term with lost entries, until a marker of that loss is applied; otherwise 0
}

type replacement struct {
	at, moment time.Duration // when the checker noticed the loss, and when the loss happened
	to         uint64        // index of the last surviving entry
}

// last returns the most recent loss of entries, or the zero value if there was none.
func (r *replacing) last() replacement {
	if len(r.all) == 0 {
		return replacement{}
	}
	return r.all[len(r.all)-1]
}

// hasLostCommittedEntries reports whether any data group has replaced entries that were committed.
func (w *world) hasLostCommittedEntries() bool {
	return slices.ContainsFunc(w.checkers, func(b *stateChecker) bool { return len(b.replaced.all) > 0 })
}

// mayStray records that the node's entries after the given index may have been lost and replaced by the cluster.
func (r *replacing) mayStray(p *proc, to uint64) {
	if was, ok := r.strays[p]; !ok || to < was {
		r.strays[p] = to
	}
}

// isStray reports whether p is about to apply an entry of a history that the cluster has abandoned. The log of the
// most recently elected leader is authoritative. If p follows that log and contradicts the recorded entries, isStray
// records those entries as lost, and returns false.
func (b *stateChecker) isStray(p *proc, e *cluster.Entry, got entry) bool {
	m := p.machines[b.group]
	was, ok := b.entries[e.Index]
	if m.stray {
		if ok && was.term == e.Term && e.Index > b.replaced.last().to {
			b.w.failf("node %d group %d: entry %d is applied to a state with entries that were replaced", p.i, b.group,
				e.Index)
		}
		return true
	}

	contradictsRecorded := ok && was.term != e.Term
	skipsRecorded := !ok && got.prev < b.last
	if contradictsRecorded || skipsRecorded {
		elected := b.elected(p)
		if m.stray = elected <= b.replaced.led && p != b.replaced.kept; m.stray {
			b.replaced.mayStray(p, got.prev)
			return true
		}
		b.replaced.unmarked = max(b.replaced.unmarked, b.lastTerm)
		b.replace(p, got.prev)
		b.replaced.led = max(b.replaced.led, elected)
	}

	b.checkGapMarker(p, e)
	delete(b.replaced.strays, p)
	return false
}

// elected returns the election time of the leader that wrote the last entry of p's log, or 0 if that time is unknown.
func (b *stateChecker) elected(p *proc) time.Duration {
	if p.node == nil { // the node is still starting
		return 0
	}
	now := p.node.Status()
	g := statusOf(&now, b.group)
	if g.Role == "leader" {
		b.leads(p, g.Term, p.node.Number)
	}
	return b.leaders[g.LastTerm].at
}

// replace records that all entries after the given index are lost, because the cluster continues from p's log. It
// fails the run unless the injected faults permit that loss.
func (b *stateChecker) replace(p *proc, to uint64) {
	r := replacement{at: b.w.now, to: to}
	oldest := never
	for i := to + 1; i <= b.last; i++ {
		if e, ok := b.entries[i]; ok {
			if oldest = min(oldest, e.turn); b.w.now < b.w.hung && e.turn > oldest+hangMax {
				b.w.failf("group %d: entries %d to %d are lost, which were applied from %v to %v: everysec loses a "+
					"second", b.group, to+1, i, oldest, e.turn)
			}
			r.moment = max(r.moment, b.mayBeLost(i, e.turn))
			if e.proposal != 0 {
				b.proposals[e.proposal-1] = proposal{outcome: b.proposals[e.proposal-1].outcome, lost: true}
			}
		}
		delete(b.entries, i)
		delete(b.states, i)
	}

	b.w.trace.add(p.i, "replace", "group %d: entries %d to %d", b.group, to+1, b.last)
	b.last, b.lastMs, b.lastTerm = to, b.entries[to].ms, b.entries[to].term
	b.replaced.all = append(b.replaced.all, r)

	for _, q := range b.w.procs {
		switch {
		case q.node == nil:
			b.replaced.mayStray(q, to)
		case q != p && q.machines[b.group] != nil && q.machines[b.group].given > to:
			q.machines[b.group].stray = true
			b.replaced.mayStray(q, to)
		}
	}

	b.w.load.retireKeys()
	for _, a := range b.w.witnesses() {
		a.cut(b.group, to)
	}
}

// restored records whether the snapshot that p has just restored may include entries that the cluster has lost. hash is
// the hash of the restored state. A starting node can also have a snapshot of the current history, if its last process
// has stored a peer's snapshot, and has ended before loading it.
func (b *stateChecker) restored(p *proc, index, hash uint64) {
	to, ok := b.replaced.strays[p]
	isCurrent := b.states[index].hash == hash
	p.machines[b.group].stray = ok && p.node == nil && index > to && !isCurrent
	if p.node != nil { // a running node got the snapshot from a peer, not from its own disk
		delete(b.replaced.strays, p)
	}
}

// served fails the run if a node answers a read from a state that includes lost entries, although the read began after
// the cluster had replaced those entries.
func (b *stateChecker) served(o *op) {
	m := o.p.machines[b.group]
	if m == nil || !m.stray {
		return
	}
	if b.w.shards && o.p.asksOtherShard(m.state(), o.key.Name) {
		return
	}
	if o.Begin > b.replaced.last().at {
		b.w.failf("node %d answers %v from a state with entries that were replaced", o.p.i, o)
	}
}

// lostSince returns the time of the latest loss of entries that affects the group, or 0 if there was none. Replies up
// to that time may reflect lost entries.
func (w *world) lostSince(of *stateChecker) (moment time.Duration) {
	for _, b := range w.checkers {
		if b == of || w.shards { // the database moves, so a loss on either shard counts
			for _, r := range b.replaced.all {
				moment = max(moment, r.moment)
			}
		}
	}
	return moment
}
