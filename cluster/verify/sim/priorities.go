package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.opt.Priorities {
			return nil
		}
		x := &priorities{w: w, rand: w.rng("priorities", 0), of: map[*proc]int{}}
		for _, p := range w.procs {
			x.of[p] = x.rand.IntN(priorityTop)
		}
		return x
	})
}

const (
	priorityTop = 3 // highest leader priority, which only the final check assigns

	// stableTicks is the simulator's cluster.Config.StableTicks. It is small, so that many leadership handovers
	// coincide with faults.
	stableTicks = 8
	stableTime  = stableTicks * 50 * time.Millisecond

	// preferLimit is the time within which the preferred nodes must become leaders. It is long, because a disk that
	// was slow must be measured again first.
	preferLimit = 20 * time.Second
)

// priorities is an operator who gives the nodes leader priorities, and changes them during the faults. All checks
// then cover the handovers.
type priorities struct {
	w       *world
	rand    *rand.Rand
	of      map[*proc]int
	isEnded bool
}

// priorities returns the actor that assigns leader priorities, or nil if the run uses none.
func (w *world) priorities() *priorities {
	for _, a := range w.actors {
		if x, ok := a.(*priorities); ok {
			return x
		}
	}
	return nil
}

// prefer configures the node's leader priority in cfg, if the run uses priorities.
func (p *proc) prefer(cfg *cluster.Config) {
	if x := p.w.priorities(); x != nil {
		cfg.Priority = func() int { return x.of[p] }
		cfg.StableTicks = stableTicks
	}
}

func (x *priorities) start() {
	x.serve()
	x.change()
}

// serve periodically calls MayServe on nodes that have no node.Core to do so. A node can become the preferred leader
// only after that call has succeeded.
func (x *priorities) serve() {
	for _, p := range x.w.procs {
		if p.node != nil && p.core == nil && p.paused == 0 {
			p.post(func() { p.node.MayServe() })
		}
	}
	x.w.after(lookEvery, x.serve)
}

func (x *priorities) change() {
	if !x.isEnded {
		if !x.w.load.isQuiet { // the liveness phase requires that elections end
			x.set(pick(x.rand, x.w.procs...), x.rand.IntN(priorityTop))
		}
		x.w.after(between(x.rand, 0, 2*time.Second), x.change)
	}
}

func (x *priorities) set(p *proc, priority int) {
	x.w.trace.add(p.i, "priority", "%d", priority)
	x.of[p] = priority
}

func (x *priorities) end() { x.isEnded = true }

// check does nothing. The real check, checkPriorities, advances time, and so must run before the final reads.
func (x *priorities) check() {}

// checkPriorities verifies that the voters with the highest priority become leaders and stay leaders (C24). It first
// gives up to two members the top priority, which cancels any manual transfer and any backoff after faults.
func (w *world) checkPriorities() {
	x := w.priorities()
	if x == nil {
		return
	}
	members := slices.DeleteFunc(slices.Clone(w.procs), func(p *proc) bool { return !p.member() })
	for range 2 {
		preferred := pick(x.rand, members...)
		w.correctClock(preferred)
		x.set(preferred, priorityTop)
	}
	w.runFor(2 * stableTime) // a handover for the former priorities may be under way
	w.until("C24: the highest priority leads each group", preferLimit, x.areObeyed)
	terms := x.terms()
	w.runFor(4 * stableTime)
	if now := x.terms(); !slices.Equal(now, terms) {
		w.failf("C24: leadership moves without a reason: the terms were %v, and are %v\n%s", terms, now, w.describe())
	}
}

// correctClock resets the clock of p if that clock is far from the median, because priorities decide only among equally
// healthy voters.
func (w *world) correctClock(p *proc) {
	all := w.faults.others()
	slices.SortFunc(all, func(a, b *proc) int { return cmp.Compare(a.skew, b.skew) })
	if median := all[len(all)/2].skew; len(all) > 2 && (p.skew-median).Abs() > 50*time.Second {
		p.skew = median
	}
}

// areObeyed reports whether each group has a leader, and no voter with a higher priority.
func (x *priorities) areObeyed() bool {
	for group := range x.w.groups + 1 {
		leader := x.w.leader(group)
		voters := x.w.votersOf(group)
		if leader == nil || slices.ContainsFunc(x.w.procs, func(p *proc) bool {
			return p.member() && slices.Contains(voters, p.stats.Number) && x.of[p] > x.of[leader]
		}) {
			return false
		}
	}
	return true
}

// terms returns the term of each group's leader, or 0 for a group without a leader.
func (x *priorities) terms() []uint64 {
	terms := make([]uint64, x.w.groups+1)
	for group := range x.w.groups + 1 {
		if leader := x.w.leader(group); leader != nil {
			terms[group] = leader.of(group).Term
		}
	}
	return terms
}
