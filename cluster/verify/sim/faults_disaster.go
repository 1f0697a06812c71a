package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// strikeAll starts a disaster: it ends all faults, cuts the power of the given machines, and blocks new faults for six
// seconds.
func (f *faults) strikeAll(all []*proc) {
	f.endAll()
	for _, p := range all {
		if p.node != nil || !p.off {
			p.crash(true)
		}
	}
	f.alone = f.w.now + 6*time.Second
	for _, b := range f.w.checkers {
		clear(b.leaders) // term numbers may be reused after the disaster
		b.replaced.doubted = uint64(len(b.proposals))
	}
	f.w.load.retireKeys()
}

// disasters are the faults after which a majority may lack acknowledged writes. Some runs have one disaster, followed
// by a period without faults.
var disasters = []disaster{
	{fault{"put back old copies of several disks", 2, oldCopies}, true},
	{fault{"lose all nodes but one, and recover that", 1, recoverSurvivor}, false},
}

type disaster struct {
	fault
	shards bool // the disaster may also occur in runs with several shards
}

// disasters returns the total weight of the disasters that are possible in this run.
func (w *world) disasters() (total int) {
	for _, k := range disasters {
		if k.shards || !w.shards {
			total += k.weight
		}
	}
	return total
}

// disasterPercent is the percentage of runs that have a disaster.
const disasterPercent = 10

// planDisaster schedules the run's disaster, if it has one, in the first half of the fault phase.
func (f *faults) planDisaster() {
	if !f.w.disaster || f.begun > 1 {
		return
	}
	r := f.w.rng("disaster", 1)
	f.later(between(r, f.w.opt.Faulty/5, f.w.opt.Faulty/2), func() { f.strike(r) })
}

// strike draws one of the run's possible disasters by weight. If that disaster is not applicable now, strike draws
// again later.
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

// recoverSurvivor permanently destroys all nodes except one survivor, whose log may be behind. An operator recovers
// the survivor, and new nodes join it.
func recoverSurvivor(f *faults, r *rand.Rand) bool {
	if f.isChanging() || f.w.now < f.alone || !f.w.settled() {
		return false
	}

	all := f.others()
	if f.w.lists { // the survivor must be in the join list, or new nodes would not find it
		all = f.w.procs[:f.w.size]
	}
	p := pick(r, all...)
	if slices.Equal(f.w.votersOf(p.group()), []uint64{p.stats.Number}) {
		return false // A sole voter keeps its quorum, and refuses a recovery.
	}

	f.changing++
	f.striking = true
	// The second factor lets the survivor stay up to date in half of the cases.
	behind := between(r, 0, time.Second) * time.Duration(r.IntN(2))
	for _, o := range f.others(p) {
		if behind > 0 {
			f.stallFor(o, p, behind)
		}
	}

	f.later(behind, func() {
		f.changing--
		f.changedAt = f.w.now
		f.strikeAll(f.others(p))
		for _, o := range f.others(p) {
			o.replaceDisk()
		}

		again := func() {
			f.striking = false
			for _, o := range f.others(p) {
				o.restartAfter(between(r, 0, 2*time.Second))
			}
		}
		if f.w.mode == Memory {
			p.recoverInMemory(again)
			return
		}

		p.crash(r.IntN(2) == 0)
		if p.recover() {
			p.start("")
		}
		again()
	})
	return true
}
