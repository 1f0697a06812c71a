package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

func init() {
	casts = append(casts, func(w *world) actor {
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
	priorityTop = 3 // only the last change gives it to nodes

	// stableTicks is short, so that many handovers meet faults.
	stableTicks = 8
	stableTime  = stableTicks * 50 * time.Millisecond

	preferLimit = 20 * time.Second // a disk that was slow must be measured again first
)

// priorities is an operator who gives the nodes leader priorities, and changes them during the faults. All checks
// then cover the handovers.
type priorities struct {
	w       *world
	rand    *rand.Rand
	of      map[*proc]int
	isEnded bool
}

// priorities returns the actor, or nil if the run has no priorities.
func (w *world) priorities() *priorities {
	for _, a := range w.actors {
		if x, ok := a.(*priorities); ok {
			return x
		}
	}
	return nil
}

// prefer connects a process to its priority, if the run has priorities.
func (p *proc) prefer(cfg *cluster.Config) {
	if x := p.w.priorities(); x != nil {
		cfg.Priority, cfg.StableTicks = func() int { return x.of[p] }, stableTicks
	}
}

func (x *priorities) start() {
	x.serve()
	x.change()
}

// serve asks nodes without sessions whether they may serve, as node.Core does. Only such a node is preferred.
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

// check has nothing to do, because checkPriorities lets time pass, and so must come before the last reads.
func (x *priorities) check() {}

// checkPriorities checks C24 once the members have settled. It gives two members the top priority, which cancels the
// operator's last transfer, and the backoff after faults.
func (w *world) checkPriorities() {
	x := w.priorities()
	if x == nil {
		return
	}
	members := slices.DeleteFunc(slices.Clone(w.procs), func(p *proc) bool { return !p.member() })
	for range 2 {
		x.set(pick(x.rand, members...), priorityTop)
	}
	w.runFor(2 * stableTime) // a handover for the former priorities may be under way
	w.until("C24: the highest priority leads each group", preferLimit, x.areObeyed)
	terms := x.terms()
	w.runFor(4 * stableTime)
	if now := x.terms(); !slices.Equal(now, terms) {
		w.failf("C24: leadership moves without a reason: the terms were %v, and are %v\n%s", terms, now, w.describe())
	}
}

// areObeyed reports whether each group has a leader, and no voter with a higher priority.
func (x *priorities) areObeyed() bool {
	for group := range x.w.groups + 1 {
		leader, voters := x.w.leader(group), x.w.votersOf(group)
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
