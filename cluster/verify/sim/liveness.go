package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/liveness"
)

// The liveness phase (C28) comes between the random faults and their end. It heals a quorum (quorum.go), keeps and adds
// faults at all other nodes (faults_permanent.go), and requires normal service for clients of the quorum (probe.go).

// livenessLimit is how long a healthy quorum may take to hold elections, transfer leadership, catch up, and then serve
// normally for one measurement window.
const livenessLimit = 20 * time.Second

// calmTime is how long a healthy quorum must stay without an election. A leadership that circles leaves pauses of up to
// six seconds, in which the service is normal.
const calmTime = 8 * time.Second

// handoverTime is how long the liveness phase waits for normal service before it corrects wrong clocks, or heals a
// leader outside the chosen quorum.
const handoverTime = 4 * time.Second

// normalService returns the latency bounds that count as normal service, given this run's network and disk delays. A
// request takes several round trips and fsyncs, and waits behind the long scripts of other clients.
func (w *world) normalService() liveness.Bounds {
	mean := 100*time.Millisecond + 20*(w.cfg.netDelay+w.cfg.syncCost)
	return liveness.Bounds{Window: 2 * time.Second, Mean: mean, Worst: 4 * mean}
}

// checkLiveness heals only a quorum, gives other nodes permanent faults, and requires normal service from that quorum
// (C28).
func (w *world) checkLiveness() {
	f := w.faults
	r := w.rng("liveness", 0)
	f.stopped, f.holding = true, true
	w.promote() // The operator's promotions must be known before the phase decides which nodes it can spare.
	for _, l := range f.lasting {
		if len(l.at) == 0 { // the fault belongs to no particular node
			f.end(l)
		}
	}

	if r.IntN(3) == 0 && f.injectNext([]fault{farBehindKind}) { // the quorum may then need a snapshot
		w.runFor(between(r, 200*time.Millisecond, 800*time.Millisecond))
	}

	q := newQuorum(w, r)
	q.maintain()
	w.runFor(between(r, 0, 200*time.Millisecond))
	q.maintain()

	for _, p := range w.procs {
		if slices.Contains(q.rest, p) {
			f.injectNext(q.permanentFaults(p))
		} else {
			f.n++ // each node's fault keeps its number when Shrink leaves other faults out
		}
	}

	if w.deep.testsRemoval() {
		q.checkRemoval(r)
	}

	w.load.isQuiet = true
	w.stats.disturbed = q.awaitService()
	w.stats.unhealed = len(f.others(q.healed...))
	w.load.isQuiet = false
	f.release()
}

// awaitService fails the run unless the voters of the quorum soon give normal service, and the elections end. It returns
// how long the service was disturbed.
func (q *quorum) awaitService() time.Duration {
	w := q.w
	var served, demoted []*proc
	var terms []uint64
	elections := electionWatch{lastAt: w.now}
	servedAt := time.Duration(-1) // when the service was first normal since the last intervention
	probes := w.startProbes(nil)
	defer func() { probes.stop() }()

	for began := w.now; ; w.runFor(lookEvery) {
		q.watchPaths()
		isHandoverLate := w.now-began > handoverTime
		hasIntervened := q.maintain()
		if !hasIntervened && isHandoverLate {
			hasIntervened = w.excuseIf(leaderHealed, q.adopt(q.rightfulLeaders()))
		}
		if hasIntervened {
			began = w.now
		}

		// A stand-in can lose and regain its vote whenever a faulty voter comes and goes. Each change of the probed
		// nodes restarts the measurement, so a node that has lost its vote is probed again only if no other remains.
		voters := slices.DeleteFunc(q.voters(), func(p *proc) bool { return slices.Contains(demoted, p) })
		if len(voters) == 0 {
			voters = q.voters()
		}
		if !slices.Equal(voters, served) {
			for _, p := range served {
				if p.of(p.group()).Role == "learner" {
					demoted = append(demoted, p)
				}
			}
			probes.stop()
			served = voters
			probes = w.startProbes(voters)
		}
		if now := termsAt(served); !slices.Equal(now, terms) || slices.Contains(now, 0) {
			probes.Disturb(w.now, "elections do not end: the terms with a leader were %v, and are %v", terms, now)
			terms = now
		}

		elections.observe(q)

		err := probes.Check(w.now)
		if err == nil && servedAt < began {
			servedAt = w.now
		}
		if err == nil && w.now-elections.lastAt >= calmTime {
			w.excuseIf(demotedNodeUnprobed, len(served) < len(q.voters()))
			return servedAt - began - probes.Window
		}
		limit := livenessLimit
		if servedAt >= began { // The time that proves the calm is no delay.
			limit += calmTime
		}
		if w.now-began <= limit {
			continue
		}
		if err == nil {
			err = fmt.Errorf("the leadership circles: there were %d elections, and the last one %v ago", elections.count,
				w.now-elections.lastAt)
		}
		// Even all nodes together are no healthy quorum if too many voters have lost entries. The rest of the run
		// then requires leaders and writes, after the recoveries that the manual prescribes, but checks no latency.
		if w.excuseIf(noHealthyQuorum, q.missing() != nil) {
			return w.now - began
		}
		w.failf("liveness: C28: nodes %v are a healthy quorum, and gave no normal service in %v: %v\n%s",
			numbersOf(q.healed), limit, err, w.describe())
	}
}

// electionWatch notices the elections of all groups, whichever nodes are probed.
type electionWatch struct {
	terms  []uint64 // by group: the highest term at a node of the quorum
	count  int
	lastAt time.Duration
}

func (e *electionWatch) observe(q *quorum) {
	terms := make([]uint64, q.w.groups+1)
	for _, p := range q.healed {
		for _, g := range p.stats.Groups {
			terms[g.Group] = max(terms[g.Group], g.Term)
		}
	}
	if e.terms != nil && !slices.Equal(terms, e.terms) {
		e.count++
		e.lastAt = q.w.now
	}
	e.terms = terms
}

// termsAt returns the term of each group at each node, or 0 where the node knows no leader.
func termsAt(nodes []*proc) (terms []uint64) {
	for _, p := range nodes {
		for _, g := range p.stats.Groups {
			if g.Leader == 0 {
				g.Term = 0
			}
			terms = append(terms, g.Term)
		}
	}
	return terms
}

func numbersOf(nodes []*proc) (numbers []int) {
	for _, p := range nodes {
		numbers = append(numbers, p.i)
	}
	return numbers
}
