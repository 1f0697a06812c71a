package sim

import (
	"math/rand/v2"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
)

// Faults of the network between nodes.

func (f *faults) stallFor(a, b *proc, d time.Duration) *lasting {
	f.w.net.stall(a, b)
	return f.lasts(d, func() { f.w.net.heal(a, b) }).endsBy(audit.FixNetwork, a, b)
}

func (f *faults) stallBoth(a, b *proc, d time.Duration) {
	f.stallFor(a, b, d)
	f.stallFor(b, a, d)
}

// scheduleStall runs the callback, which stalls paths, after the delay d, unless the links must work at that time.
func (f *faults) scheduleStall(d time.Duration, stall func()) {
	f.later(d, func() {
		if f.w.now >= f.keepLinksUntil {
			stall()
		}
	})
}

func (f *faults) two(r *rand.Rand) (a, b *proc) {
	a = f.likelyLeader(r)
	for range 10 {
		if b = f.any(r); a != b {
			return a, b
		}
	}
	return a, nil
}

func stallOneWay(f *faults, r *rand.Rand) bool {
	a, b := f.two(r)
	if b == nil {
		return false
	}
	if r.IntN(2) == 0 {
		a, b = b, a
	}
	f.stallFor(a, b, faultDuration(r))
	return true
}

func isolateOneWay(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	in := r.IntN(2) == 0
	d := faultDuration(r)
	for _, o := range f.others(p) {
		if in {
			f.stallFor(o, p, d)
		} else {
			f.stallFor(p, o, d)
		}
	}
	return true
}

func partition(f *faults, r *rand.Rand) bool {
	d := faultDuration(r)
	side := make([]bool, len(f.w.procs))
	for i := range side {
		side[i] = r.IntN(2) == 0
	}
	f.separate(d, func(i, j int) bool { return side[i] != side[j] })
	return true
}

// chain partitions the network into a line in which each node reaches only its two neighbours. A node in the middle
// may then be the only node that reaches a majority.
func chain(f *faults, r *rand.Rand) bool {
	at := r.Perm(len(f.w.procs))
	f.separate(faultDuration(r), func(i, j int) bool { return at[i]-at[j] > 1 || at[j]-at[i] > 1 })
	return true
}

func (f *faults) separate(d time.Duration, apart func(i, j int) bool) {
	for i, a := range f.w.procs {
		for j, b := range f.w.procs {
			areBothUsed := a.used && b.used
			if i < j && areBothUsed && apart(i, j) {
				f.stallBoth(a, b, d)
			}
		}
	}
}

func flap(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	for t := time.Duration(0); t < 3*time.Second; {
		d := between(r, 20*time.Millisecond, 400*time.Millisecond)
		f.scheduleStall(t, func() {
			for _, o := range f.others(p) {
				f.stallBoth(p, o, d)
			}
		})
		t += d + between(r, 20*time.Millisecond, 400*time.Millisecond)
	}
	return true
}

func breakConnections(f *faults, r *rand.Rand) bool {
	a, b := f.two(r)
	if b == nil {
		return false
	}
	for range 1 + r.IntN(3) {
		f.w.after(between(r, 0, 300*time.Millisecond), func() { f.w.net.snap(a, b, r) })
	}
	return true
}

func slowPath(f *faults, r *rand.Rand) bool {
	a, b := f.two(r)
	if b == nil {
		return false
	}
	p := f.w.net.path(a, b)
	if r.IntN(2) == 0 {
		p.slow = between(r, 5*time.Millisecond, 300*time.Millisecond)
	} else {
		f.w.net.setBandwidth(a, b, int64(20<<10+r.IntN(500<<10)))
	}
	f.lasts(faultDuration(r), func() { f.w.net.fast(a, b) }).endsBy(audit.FixNetwork, a, b)
	return true
}
