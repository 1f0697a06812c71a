package sim

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

// diskRollback returns a disk to an earlier state: its machine loses power with appendfsync everysec or no, the disk is
// restored from a disk snapshot, or the disk is permanently lost. The cluster may lose the entries that more than half
// of the voters lack at the same time. All other entries must survive.
type diskRollback struct {
	act         string
	since       time.Duration // what was applied after that may be missing
	from, until time.Duration // from the act until the others have filled the node again
}

const (
	always = time.Duration(-1) // since: nothing may be left
	// before a loss of power, or before syncs began to hang: everysec may lose what was applied later
	lossMax = 5 * time.Second
	// a second, and what is on its way: so much of what was applied may be lost if syncs hang
	hangMax     = 2 * time.Second
	powerLoss   = "lost power"
	diskLoss    = "lost its disk"
	copyPutBack = "got an old copy of its disk"
	wasBehind   = "had not got all yet"
)

// goesBack notes an act after which the disk may lack what was applied after since.
func (p *proc) goesBack(act string, since time.Duration) {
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

// isFilled notes that the others have filled the node again.
func (p *proc) isFilled() {
	if n := len(p.setbacks); n > 0 {
		p.setbacks[n-1].until = min(p.setbacks[n-1].until, p.localNow())
	}
}

// lacks reports whether the disk has gone back, and the others have not filled it yet.
func (p *proc) lacks() bool {
	n := len(p.setbacks)
	return n > 0 && p.setbacks[n-1].until == never
}

// losesPower notes what may be missing after a loss of power.
func (p *proc) losesPower() {
	switch p.sync {
	case cluster.EverySec:
		last := p.localNow()
		if p.disk.hangs > 0 {
			last = min(last, p.disk.hangs)
		}
		p.goesBack(powerLoss, last-lossMax)
	case cluster.No:
		p.goesBack(powerLoss, always)
	}
}

func votersIn(g *cluster.GroupStatus) (n int) {
	for _, m := range g.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// mayBeLost fails the run unless more than half of the voters lacked an entry at one moment. It returns when the entry
// was lost. Some may have lacked it from the start: their disk had gone back before, and the others had not filled them
// yet.
func (b *stateChecker) mayBeLost(index uint64, at time.Duration) (moment time.Duration) {
	most, all := 0, never
	moment = never
	for _, p := range b.w.procs {
		for _, act := range p.wentBack {
			lack, lost := 0, 0
			for _, q := range b.w.procs {
				if !q.has(b.group) || !slices.ContainsFunc(q.setbacks, func(s diskRollback) bool {
					return s.since <= at && at <= s.until && s.from <= act && act <= s.until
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

// replacing is what a group's checker knows of entries that are lost, and that the cluster has replaced by others.
// Until a node learns of it, its state is another one: it is stray.
type replacing struct {
	all    []replacement
	strays map[*proc]uint64 // what these nodes have behind this entry may be replaced
	led    time.Duration    // when the leader was elected whose log counts
	kept   *proc            // the node whose log an operator has chosen to keep
	// proposals up to this one may come back from a copy, even if they were reported as not applied
	doubted uint64
}

type replacement struct {
	at, moment time.Duration // when that was seen, and when the entries were lost
	to         uint64        // the last entry that was kept
}

// last returns the last replacement.
func (r *replacing) last() replacement {
	if len(r.all) == 0 {
		return replacement{}
	}
	return r.all[len(r.all)-1]
}

// mayStray notes that what a node has behind an entry may be replaced.
func (r *replacing) mayStray(p *proc, to uint64) {
	if was, ok := r.strays[p]; !ok || to < was {
		r.strays[p] = to
	}
}

// isStray reports whether p is about to apply an entry to a state with entries that were
// replaced. The log of the last leader counts: what others have applied and is not in it, is lost.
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
	if ok && was.term != e.Term || !ok && got.prev < b.last {
		elected := b.elected(p)
		if m.stray = elected <= b.replaced.led && p != b.replaced.kept; m.stray {
			b.replaced.mayStray(p, got.prev)
			return true
		}
		b.saysGap(p, e)
		b.replace(p, got.prev)
		b.replaced.led = max(b.replaced.led, elected)
	}
	delete(b.replaced.strays, p)
	return false
}

// elected returns when the leader was elected that has written the end of p's log; 0: nobody knows it any more.
func (b *stateChecker) elected(p *proc) time.Duration {
	if p.node == nil { // it is starting
		return 0
	}
	now := p.node.Status()
	g := statusOf(&now, b.group)
	if g.Role == "leader" {
		b.leads(p, g.Term, p.node.Number)
	}
	return b.leaders[g.LastTerm].at
}

// replace forgets the entries behind the one that p has applied before the new one.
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
	b.w.load.turnOver()
	for _, a := range b.w.witnesses() {
		a.cut(b.group, to)
	}
}

// restored notes which state a node has from a snapshot.
func (b *stateChecker) restored(p *proc, index uint64) {
	to, ok := b.replaced.strays[p]
	p.machines[b.group].stray = ok && p.node == nil && index > to
	if p.node != nil { // another node has sent it
		delete(b.replaced.strays, p)
	}
}

// served fails the run if a node replies to a read from a stray state, though the read
// began after others had replaced its entries.
func (b *stateChecker) served(o *op) {
	m := o.p.machines[b.group]
	if m == nil || !m.stray || b.w.shards && o.p.asksOtherShard(m.state(), o.key.Name) {
		return
	}
	if o.Begin > b.replaced.last().at {
		b.w.failf("node %d answers %v from a state with entries that were replaced", o.p.i, o)
	}
}

// lostSince returns until when replies may have come from entries that are lost; 0: none is.
func (w *world) lostSince(of *stateChecker) (moment time.Duration) {
	for _, b := range w.checkers {
		if b == of || w.shards { // the clients' database is now here and now there
			for _, r := range b.replaced.all {
				moment = max(moment, r.moment)
			}
		}
	}
	return moment
}
