package sim

import (
	"slices"
	"time"
)

// Without a fault, a priority or an operator's request, the leader never changes, however busy it is (C31).

const (
	busyOneIn = 4 // One in so many eligible runs begins with a busy leader.
	crowdSize = 30
)

// beginWithBusyLeader checks C31 before the first fault of some runs.
func (w *world) beginWithBusyLeader() {
	r := w.rng("busy", 0)
	suitsRun := w.sessions && w.source == nil && !w.opt.Priorities
	if suitsRun && r.IntN(busyOneIn) == 0 {
		w.checkBusyLeader(between(r, 10*time.Millisecond, 350*time.Millisecond), 4*time.Second)
	}
}

// checkBusyLeader saturates the leader of the sessions' group for some time, and fails the run if any group changes its
// term. One request of each client takes the leader the CPU time round.
func (w *world) checkBusyLeader(round, span time.Duration) {
	nodes := w.faults.others()
	usualCost := w.cfg.requestCost
	w.runFor(lookEvery) // The status of each node now names the leaders.
	terms := termsAt(nodes)
	w.trace.add(0, "busy", "rounds of %v", round)
	w.cfg.requestCost = round / crowdSize
	crowd := &probes{}
	for range crowdSize {
		crowd.start(w.leader(sessionsGroup), &probe{}, "database 0")
	}
	w.runFor(span)
	crowd.stop()
	w.cfg.requestCost = usualCost
	w.runFor(time.Second) // The pings of the busy time could still cause a handover.
	if now := termsAt(nodes); !slices.Equal(now, terms) {
		w.failf("C31: the leader has changed without a fault: the terms were %v, and are %v\n%s",
			terms, now, w.describe())
	}
}
