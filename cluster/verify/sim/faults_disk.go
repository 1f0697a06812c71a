package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// hangAndCut tests how much appendfsync everysec can lose. It makes every fsync hang on a majority of the machines, or
// on all, and cuts their power a few seconds later. Meanwhile the run avoids operations that force an fsync in every
// mode, because they would block all writes regardless of everysec.
func hangAndCut(f *faults, r *rand.Rand) bool {
	if f.w.mode != EverySec || f.w.mixed || f.changing > 0 {
		return false
	}

	f.w.hung = f.w.now + calmMost
	f.whenCalm(func() {
		all := f.others()
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		if r.IntN(3) == 0 {
			all = all[:len(all)/2+1+r.IntN(len(all)-len(all)/2)]
		}

		d := between(r, 2*time.Second, 6*time.Second)
		f.alone = f.w.now + d + 3*time.Second
		f.w.hung = f.alone
		for _, p := range all {
			// The start time must be positive, because 0 means that the disk does not hang.
			p.disk.hangs, p.disk.hangsTo = max(f.w.now, 1), f.w.now+d
		}
		f.w.load.rush(all[0], r, d)

		f.lasts(d, func() {
			for _, b := range f.w.checkers {
				b.checkEverysecBound()
			}
			for _, p := range all {
				if p.node != nil || !p.off {
					p.crash(true)
				}
				p.disk.hangs, p.disk.hangsTo = 0, 0
				p.restartAfter(between(r, 0, time.Second))
			}
		})
	})
	return true
}

// stallLater schedules a stall of the path between two nodes for the duration d. The stall is also skipped during the
// fault hangAndCut, whose check (checkEverysecBound) relies on the times at which entries are applied. Delayed
// acknowledgements would distort those times.
func (f *faults) stallLater(after time.Duration, from, to *proc, d time.Duration) {
	f.scheduleStall(after, func() {
		if f.w.now >= f.w.hung {
			f.stallFor(from, to, d)
		}
	})
}

const (
	calmMost  = 2 * time.Second
	calmLeast = 500 * time.Millisecond // time without faults that lets elections and catch-up finish
)

// whenCalm ends all faults, and runs the callback once every node has served for calmLeast. It gives up after
// calmMost.
func (f *faults) whenCalm(do func()) {
	f.endAll()
	since, end := f.w.now, f.w.now+calmMost
	f.alone = end
	f.whenTrue(func() bool {
		f.at = f.w.now // keeps the clients at the full request rate
		if !f.w.isWhole() {
			since = f.w.now
		}
		return f.w.now > end || f.w.now > since+calmLeast
	}, func() {
		if !f.stopped && f.w.now <= end && f.changing == 0 {
			do()
		}
	})
}

// isWhole reports whether every node serves, and all groups have leaders.
func (w *world) isWhole() bool {
	return w.led() && !slices.ContainsFunc(w.procs,
		func(p *proc) bool { return p.used && (!p.ready() || p.node.Joining()) })
}

// checkEverysecBound fails the run if a power failure now could lose a longer period of writes than appendfsync
// everysec allows. It assumes the worst case: every entry that no node reports as durable is lost.
func (b *stateChecker) checkEverysecBound() {
	const most = 1500 * time.Millisecond // assumes that no fault delays acknowledgements
	synced := uint64(0)
	for _, p := range b.w.procs {
		switch {
		case !p.used || !p.has(b.group):
		case p.node == nil: // its disk may have more than the others
			return
		default:
			now := p.node.Status()
			synced = max(synced, statusOf(&now, b.group).Durable)
		}
	}
	oldest := never
	for i := synced + 1; i <= b.last; i++ {
		if e, ok := b.entries[i]; ok {
			if oldest = min(oldest, e.turn); e.turn > oldest+most {
				b.w.failf("group %d: entries %d to %d are on no disk for certain, and were applied from %v to %v: "+
					"everysec loses a second", b.group, synced+1, i, oldest, e.turn)
			}
		}
	}
}
