package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// copied is what an operator has copied of a running node's disk.
type copied struct {
	fs     *wal.MemFS
	nodeID string
	at     time.Duration
	since  time.Duration // what was applied after that may be missing in it
	number uint64        // the highest of a member then
	alone  bool          // it was the only voter of a group
}

// mayReturn reports whether the others can tell the node in time what it does not know. An only voter leads at once,
// unless it has a list of others to ask: after nodes have joined it, its old copies are of no use.
func (c *copied) mayReturn(p *proc) bool {
	return p.stats.NodeID == c.nodeID && (!c.alone || p.w.lists || p.newest() == c.number)
}

// newest returns the highest number of a member.
func (p *proc) newest() (number uint64) {
	for _, m := range p.stats.Members {
		number = max(number, m.Number)
	}
	return number
}

// copyDisk copies the disk of a member; nil: it is none now, or its disk is about to fail.
func (p *proc) copyDisk() *copied {
	if !p.member() || p.disk.cut || p.disk.failSync || p.disk.quota {
		return nil
	}
	c := &copied{p.fs.Clone(), p.stats.NodeID, p.w.now, min(p.w.now, p.lacksSince()), p.newest(), false}
	now := p.node.Status()
	for _, b := range p.w.checkers {
		c.alone = c.alone || p.has(b.group) && votersIn(statusOf(&now, b.group)) == 1
	}
	p.w.trace.add(p.i, "copy", "%v", c.since)
	return c
}

// lacksSince returns when the first entry was applied that is not in the node's log; never: it has all.
func (p *proc) lacksSince() time.Duration {
	now, since := p.stats, never
	if p.node != nil {
		now = p.node.Status()
	}
	for _, b := range p.w.checkers {
		if p.has(b.group) {
			g := statusOf(&now, b.group)
			since = min(since, b.firstBehind(wal.End{Term: g.LastTerm, Index: g.Last}))
		}
	}
	return since
}

// firstBehind returns when the first entry was applied that a log with this end lacks; never: it has all.
func (b *stateChecker) firstBehind(end wal.End) time.Duration {
	at := never
	for i := b.last; i > 0; i-- {
		e, ok := b.entries[i]
		if ok && i <= end.Index && e.term <= end.Term {
			break
		}
		if ok {
			at = min(at, e.turn)
		}
	}
	return at
}

// putBack gives a machine that is down the disk that a copy is of.
func (p *proc) putBack(c *copied) {
	p.use(c.fs.Clone())
	p.goesBack(copyPutBack, c.since)
	p.w.hasCopies = true
	for _, b := range p.w.checkers {
		for _, r := range b.replaced.all {
			if r.at >= c.at {
				b.replaced.mayStray(p, r.to)
			}
		}
	}
	p.w.trace.add(p.i, "put back", "the copy of %v", c.at)
}

// oldCopy puts the disk of one node back to what it was a moment ago, at times with an end that was never committed.
// The others have everything then, as when a disk is lost.
func oldCopy(f *faults, r *rand.Rand) bool {
	p, wait := f.likelyLeader(r), time.Duration(0)
	if f.w.mode == Memory || !p.member() {
		return false
	}
	if r.IntN(2) == 0 { // what clients send it meanwhile stays without a majority
		wait = between(r, 50*time.Millisecond, 600*time.Millisecond)
		f.w.load.rush(p, r, wait)
		for _, o := range f.others(p) {
			f.stallBoth(p, o, wait)
		}
	}
	f.later(wait, func() {
		c := p.copyDisk()
		if c == nil {
			return
		}
		f.later(between(r, 0, 2*time.Second), func() {
			end := f.w.now + 3*time.Second
			f.whenTrue(func() bool { return f.w.now > end || f.mayLose(p) }, func() {
				if f.stopped || f.w.now > end || !c.mayReturn(p) {
					return
				}
				p.crash(r.IntN(2) == 0)
				p.putBack(c)
				p.restartAfter(between(r, 0, time.Second))
			})
		})
	})
	return true
}

// oldVote cuts the leader off. While the others elect a new one, a voter dies when it enters the new term, with the
// vote that it has given, and comes back at once from a copy that knows nothing of that.
func oldVote(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	p := f.follower(r, l)
	if f.w.mode == Memory || p == nil || !f.mayLose(p) {
		return false
	}
	const quiet = 100 * time.Millisecond // then all that was written is everywhere
	f.w.load.hush = f.w.now + 2*quiet
	f.alone = f.w.now + 4*time.Second
	f.later(quiet, func() {
		c := p.copyDisk()
		if c == nil || f.w.leader(1) != l {
			return
		}
		lastOfGroup0 := func() uint64 {
			now := p.node.Status()
			return statusOf(&now, 0).Last
		}
		copied := lastOfGroup0()
		for _, o := range f.others(l) {
			f.stallBoth(o, l, between(r, time.Second, 3*time.Second))
		}
		f.ambush(p, 3*time.Second, func() {
			p.after(between(r, 0, time.Millisecond), func() {
				// What group 0 has committed meanwhile is on no majority without this disk.
				if !f.stopped && p.node != nil && lastOfGroup0() == copied {
					p.crash(false)
					p.putBack(c)
					p.start("join")
				}
			})
		})
	})
	return true
}

// joinsBetweenCopies has nodes join after some copies were taken.
const joinsBetweenCopies = false

// newest returns the highest number of a member that any node knows.
func (w *world) newest() (number uint64) {
	for _, p := range w.procs {
		number = max(number, p.newest())
	}
	return number
}

// oldCopies copies the disks of all nodes, one after the other, while clients write and faults go on. Then all machines
// lose their power, and some or all of them get their copies back. They start in any order.
func oldCopies(f *faults, r *rand.Rand) bool {
	if f.w.mode == Memory || f.w.now < f.alone || !f.w.settled() {
		return false
	}
	f.striking = true
	f.whenTrue(func() bool { return f.stopped || f.w.isAtRest() }, func() { f.copyAll(r) })
	return true
}

// isAtRest reports whether no database moves, and none is kept. Copies from before and after a move don't fit together.
func (w *world) isAtRest() bool {
	return !w.shards || !slices.ContainsFunc(w.procs, func(p *proc) bool {
		if p.node == nil || !p.used {
			return p.used
		}
		wanted, divided := p.node.Places().Cut()
		for range p.core.State().Left {
			return true
		}
		return len(p.node.Places().Moves())+len(p.node.Places().Kept()) > 0 || wanted != divided ||
			p.core.State().Undivided() > 0
	})
}

func (f *faults) copyAll(r *rand.Rand) {
	copies := map[*proc]*copied{}
	window := between(r, 0, 4*time.Second)
	for _, p := range f.others() {
		f.later(between(r, 0, window), func() { copies[p] = p.copyDisk() })
	}
	f.later(window+between(r, 0, time.Second), func() {
		all := f.others()
		if !joinsBetweenCopies && slices.ContainsFunc(all,
			func(p *proc) bool { return copies[p] != nil && copies[p].number != f.w.newest() }) {
			f.whenTrue(func() bool { return oldCopies(f, r) }, func() {})
			return
		}
		f.striking = false
		for _, p := range all {
			if since := p.lacksSince(); since < never {
				// others may be the only ones that have it, and get their copies
				p.goesBack(wasBehind, since)
			}
		}
		f.strikeAll(all)
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		intact := r.IntN(len(all)/2+1) * r.IntN(2)
		for i, p := range all {
			if c := copies[p]; i >= intact && c != nil {
				p.putBack(c)
			}
			p.restartAfter(between(r, 0, pick(r, time.Second, 4*time.Second)))
		}
	})
}

// strikeAll ends all faults, and cuts the power of all machines for a disaster. Calm follows.
func (f *faults) strikeAll(all []*proc) {
	f.endAll()
	for _, p := range all {
		if p.node != nil || !p.off {
			p.crash(true)
		}
	}
	f.alone = f.w.now + 6*time.Second
	for _, b := range f.w.checkers {
		clear(b.leaders) // terms may begin anew
		b.replaced.doubted = uint64(len(b.proposals))
	}
	f.w.load.turnOver()
}

// disasters are acts after which a majority may lack acknowledged writes. In some runs there is one, and calm follows.
var disasters = []disaster{
	{fault{"put back old copies of several disks", 2, oldCopies}, true},
	{fault{"lose all nodes but one, and recover that", 1, recoverSurvivor}, false},
}

type disaster struct {
	fault
	shards bool // it also comes where there are shards
}

// disasters returns the sum of the weights of those that may come.
func (w *world) disasters() (total int) {
	for _, k := range disasters {
		if k.shards || !w.shards {
			total += k.weight
		}
	}
	return total
}

// disasterPercent is how many runs have one.
const disasterPercent = 10

// planDisaster lets a disaster happen in the middle of the faults.
func (f *faults) planDisaster() {
	if !f.w.disaster || f.begun > 1 {
		return
	}
	r := f.w.rng("disaster", 1)
	f.later(between(r, f.w.opt.Faulty/5, f.w.opt.Faulty/2), func() { f.strike(r) })
}

func (f *faults) strike(r *rand.Rand) {
	at := r.IntN(f.w.disasters())
	for _, k := range disasters {
		if k.shards || !f.w.shards {
			at -= k.weight
		}
		if at >= 0 {
			continue
		}
		if !k.run(f, r) {
			f.later(300*time.Millisecond, func() { f.strike(r) })
			return
		}
		f.w.trace.add(0, "disaster", "%s", k.name)
		f.injected[k.name]++
		return
	}
}
