package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
)

// permanentFaults returns the faults that the liveness phase can give to a node outside the quorum. The phase holds
// all faults (faults.holding), so these last although their duration is 0.
func (q *quorum) permanentFaults(p *proc) []fault {
	always := func(name string, weight int, inject func(f *faults, r *rand.Rand)) fault {
		return fault{name, weight, func(f *faults, r *rand.Rand) bool {
			q.w.trace.add(p.i, "permanent", "%s", name)
			inject(f, r)
			return true
		}}
	}

	kinds := []fault{
		always("keep a node as it is", 1, func(*faults, *rand.Rand) {}),
		always("keep a node frozen", 2, func(*faults, *rand.Rand) { p.pause(0) }),
		always("keep a node cut off", 1, func(f *faults, _ *rand.Rand) { f.cutPaths(p, true, true, f.others(p)...) }),
		always("keep a node cut off in one direction", 2, func(f *faults, r *rand.Rand) {
			in := r.IntN(2) == 0
			f.cutPaths(p, in, !in, f.others(p)...)
		}),
		always("keep a node cut off from some nodes", 2, func(f *faults, r *rand.Rand) {
			for _, o := range f.others(p) {
				f.cutPaths(p, r.IntN(3) == 0, r.IntN(3) == 0, o)
			}
		}),
		always("keep the links of a node narrow", 3, func(f *faults, r *rand.Rand) {
			f.slowLinks(p, 0, pick[int64](r, 8<<10, 30<<10, 250<<10))
		}),
		always("keep the links of a node slow", 2, func(f *faults, r *rand.Rand) {
			f.slowLinks(p, between(r, 50*time.Millisecond, 600*time.Millisecond), 0)
		}),
	}

	if learner := q.learnerBeside(p); learner != nil {
		kinds = append(kinds, always("keep a node cut off from all but a learner", 8, func(f *faults, _ *rand.Rand) {
			if slices.Contains(q.rest, learner) {
				q.adopt([]uint64{learner.stats.Number})
			}
			f.endFaultsOf(p)
			f.cutPaths(p, true, true, f.others(p, learner)...)
		}))
	}

	if q.canSpare(p) {
		kinds = append(kinds,
			always("keep a node down", 3, func(_ *faults, r *rand.Rand) { p.crash(r.IntN(2) == 0) }),
			always("keep a node in a crash loop", 2, func(_ *faults, r *rand.Rand) { q.crashLoop(p, r) }))
	}

	if !p.isInMemory() && p.node != nil {
		fullWeight := 3
		if q.w.deep.testsRemoval() { // Unlike the other failed nodes, a node with a full disk keeps replying.
			fullWeight = 20
		}
		kinds = append(kinds,
			always("keep a disk full", fullWeight, func(f *faults, _ *rand.Rand) { f.fill(p, 0, 0) }),
			always("keep a disk stalled", 1, func(f *faults, _ *rand.Rand) { f.stallUntilRepaired(p) }),
			always("keep a disk slow", 2, func(f *faults, r *rand.Rand) {
				f.slowSyncs(p, between(r, 100*time.Millisecond, time.Second), 0)
			}))
	}
	return kinds
}

// learnerBeside returns another node of p's shard that is a learner, or nil. Such a learner can take the vote of p, and
// may then be the only voter that reaches all members.
func (q *quorum) learnerBeside(p *proc) *proc {
	for _, o := range q.w.faults.others(p) {
		if o.member() && o.of(p.group()).Role == "learner" {
			return o
		}
	}
	return nil
}

// endFaultsOf ends the lasting faults that concern the node p.
func (f *faults) endFaultsOf(p *proc) {
	for _, l := range f.lasting {
		if slices.Contains(l.at, p) {
			f.end(l)
		}
	}
}

// cutPaths stalls the paths from some nodes to p (in), and from p to these nodes (out).
func (f *faults) cutPaths(p *proc, in, out bool, nodes ...*proc) {
	for _, o := range nodes {
		if in {
			f.stallFor(o, p, 0)
		}
		if out {
			f.stallFor(p, o, 0)
		}
	}
}

// slowLinks adds a random delay and a limit of bandwidth to all paths between p and the other nodes.
func (f *faults) slowLinks(p *proc, delayMax time.Duration, bytesPerS int64) {
	for _, o := range f.others(p) {
		for _, ends := range [][2]*proc{{p, o}, {o, p}} {
			path := f.w.net.path(ends[0], ends[1])
			path.slow = delayMax
			path.segments = bytesPerS > 0
			f.w.net.setBandwidth(ends[0], ends[1], bytesPerS)
			f.lasts(0, func() { f.w.net.fast(ends[0], ends[1]) }).endsBy(audit.FixNetwork, p)
		}
	}
}

// crashLoop kills and starts a process again and again.
func (q *quorum) crashLoop(p *proc, r *rand.Rand) {
	loop := q.w.faults.lasts(0, func() {}).endsBy(audit.Start, p)
	var next func()
	next = func() {
		switch {
		case loop.ended:
			return
		case p.node == nil:
			p.start("join")
		case q.canSpare(p):
			p.crash(false)
		}
		q.w.after(between(r, 10*time.Millisecond, 800*time.Millisecond), next)
	}
	next()
}
