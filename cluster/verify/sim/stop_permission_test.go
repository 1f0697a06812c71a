package sim

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

var stops = flag.Int("stops", 0, "how many seeds TestStopPermissions runs, from -seed on; 0: the tier decides")

// TestStopPermissions lets all nodes ask for permission to stop at once, and restarts each node that gets it (C27 in
// doc.go). Any eight consecutive seeds cover the four modes with three and five nodes.
func TestStopPermissions(t *testing.T) {
	const holderLooksLikeStarting = 182 // in this seed, a node gets the permission before it has announced readiness
	if r := runStops(holderLooksLikeStarting); r.Err != nil {
		t.Errorf("seed %d: %v", holderLooksLikeStarting, r.Err)
	}
	for s := *seed; s < *seed+uint64(cmp.Or(*stops, tier.Sample(1, 8))); s++ {
		if r := runStops(s); r.Err != nil {
			t.Fatalf("the end of the trace:\n%s\nseed %d: %v\nrepeat it with: go test ./cluster/verify/sim "+
				"-run TestStopPermissions -stops 1 -seed %[2]d -follow", strings.Join(r.Tail, "\n"), s, r.Err)
		}
	}
}

// stopRun is a rolling restart that nobody coordinates.
type stopRun struct {
	w      *world
	r      *rand.Rand
	nodes  []*proc
	asking []*proc
	holder *proc // the node that has permission to stop, and has not stopped yet
	away   int   // the number of nodes that got permission, and have not restarted yet
}

func runStops(seed uint64) Result {
	opt := Options{Seed: seed, Nodes: 3 + 2*int(seed/4%2), Mode: []Mode{Always, EverySec, No, Memory}[seed%4]}
	opt.Disaster, opt.Audit = true, true // These options exclude a second shard and nodes of older versions.
	if *follow {
		opt.Trace, opt.Debug = os.Stdout, true
	}
	w := newWorld(opt)
	w.sessions, w.audited, w.lists, w.mixed = false, false, true, false
	x := &stopRun{w: w, r: w.rng("stops", 0), nodes: w.procs[:w.size]}
	return w.perform(x.run)
}

func (x *stopRun) run() {
	w := x.w
	w.startWithJoinList()
	x.ask()
	for range 2 {
		w.until("all are members with their votes", settleLimit, w.settled)
		x.asking = slices.Clone(x.nodes)
		x.disturb()
		w.until("C27: every node has had its permission", 2*time.Minute,
			func() bool { return len(x.asking) == 0 && x.away == 0 })
	}
	w.until("all are members with their votes", settleLimit, w.settled)
}

// ask lets each node in x.asking request permission to stop again and again, as foxtail control does.
func (x *stopRun) ask() {
	for _, p := range x.nodes {
		if p.node != nil {
			p.post(func() {
				p.node.MayServe()
				if slices.Contains(x.asking, p) && p.node.Serving().AskToStop(false) == nil {
					x.restart(p)
				}
			})
		}
	}
	x.w.after(askEvery, x.ask)
}

// disturb delays messages and transfers leadership, so that nodes decide on outdated information, and the leader
// changes while proposals are pending.
func (x *stopRun) disturb() {
	if len(x.asking) == 0 {
		return
	}
	if from, to := pick(x.r, x.nodes...), pick(x.r, x.nodes...); from != to {
		x.w.faults.stallFor(from, to, between(x.r, 0, 300*time.Millisecond))
	} else {
		transferLeader(x.w.faults, x.r)
	}
	x.w.after(between(x.r, 100*time.Millisecond, 500*time.Millisecond), x.disturb)
}

// restart checks that it was safe to permit p to stop, and then kills and restarts p. It kills the node because a
// graceful shutdown could hide a wrong permission.
func (x *stopRun) restart(p *proc) {
	x.w.trace.add(p.i, "stop", "is permitted")
	if x.holder != nil {
		x.w.failf("C27: nodes %d and %d have permission to stop at the same time", x.holder.i, p.i)
	}
	x.away++
	if x.away > len(x.nodes)/2 {
		x.w.failf("C27: the quorum depends on node %d, which has permission to stop\n%s", p.i, x.w.describe())
	}
	x.holder, x.asking = p, slices.DeleteFunc(x.asking, func(o *proc) bool { return o == p })
	x.w.after(between(x.r, 0, time.Second), func() {
		p.crash(false)
		x.holder = nil
		x.w.after(between(x.r, 0, 4*time.Second), func() {
			x.away--
			p.start("join")
		})
	})
}
