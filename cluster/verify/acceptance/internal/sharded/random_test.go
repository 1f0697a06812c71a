package sharded

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// place is a database, and a hash tag that is used in no other database.
type place struct {
	db  int
	tag string
}

func (p place) key(name any) string { return fmt.Sprintf("{%s}%v", p.tag, name) }

// layout is a distribution of data over three shards.
type layout struct {
	name          string
	isPartitioned bool
	places        []place
	units         []unit // units[i] contains places[i], and begins on shard i%3+1.
}

var layouts = []layout{
	{"databases", false, []place{{0, "b"}, {1, "a"}, {2, "c"}}, []unit{database(0), database(1), database(2)}},
	{"slots", true, []place{{0, "b"}, {0, "a"}, {0, "c"}, {1, "d"}},
		[]unit{{"SLOTS", "3072-3327"}, {"SLOTS", "15360-15615"}, {"SLOTS", "7168-7423"}, database(1)}},
}

// motion says what happens to the data during a script.
type motion string

const (
	still   motion = "still"
	moving  motion = "moving"
	growing motion = "growing" // The cluster begins with one shard, gets two more, and then moves its data.
)

const stepCount = 90

// Random steps of several clients must have the same results on three shards as on one.
func TestRandomScripts(t *testing.T) {
	t.Parallel()
	for _, l := range layouts {
		for _, m := range []motion{still, moving, growing} {
			t.Run(l.name+"/"+string(m), func(t *testing.T) {
				// The default tier covers each layout once, and leaves data that is still to TestSessionScripts.
				if *seedCount == 0 && (m == still || l.isPartitioned != (m == moving)) {
					tier.Medium(t)
				}
				t.Parallel()
				count := cmp.Or(*seedCount, tier.Size[uint64](1, 3, 100))
				if m == growing { // Each of these seeds needs a new cluster.
					count = (count + 3) / 4
				}
				for next, end := *firstSeed, *firstSeed+count; next < end; {
					first := next
					t.Run(fmt.Sprint("from seed ", first), func(t *testing.T) { runSeeds(t, l, m, &next, end) })
					next = max(next, first+1)
				}
			})
		}
	}
}

// runSeeds runs seeds on new clusters, and advances next past each seed that it begins. It stops after a failure or
// after the cluster has grown, because the next seed then needs new clusters.
func runSeeds(t *testing.T, l layout, m motion, next *uint64, end uint64) {
	single, sharded := startCluster(t), startCluster(t)
	if m != growing {
		sharded.growTo(3)
		if l.isPartitioned {
			sharded.startPartitioning()
			sharded.awaitMoves()
		}
		for i, u := range l.units {
			sharded.startMove(u, i%3+1)
		}
	}

	for *next < end {
		seed := *next
		*next++
		sharded.settle(l.places...)
		newRun(t, l, m, seed, single, sharded).play()
		if m == growing {
			return
		}
	}
}

// run is the execution of one seed's script on both clusters.
type run struct {
	t *testing.T
	layout
	motion          motion
	seed            uint64
	script          *script
	single, sharded *side
	// timing makes the choices whose number depends on the speed of the cluster, so that they do not change the script.
	timing      *rand.Rand
	waiters     []waiter         // the blocked calls, oldest first
	tokens      map[string]int64 // the last fencing token of each lock
	onceNumbers map[string]bool  // the numbers that have been sent with ONCE
	history     []string
	// hasDiverged means that a call has had an unknown outcome, so that the clusters cannot be compared any further.
	hasDiverged bool
}

func newRun(t *testing.T, l layout, m motion, seed uint64, single, sharded *cluster) *run {
	r := &run{t: t, layout: l, motion: m, seed: seed, script: newScript(seed, l.places, m),
		timing: rand.New(rand.NewPCG(seed, 1)), tokens: map[string]int64{}, onceNumbers: map[string]bool{}}
	r.single = newSide(single, r.script)
	r.sharded = newSide(sharded, r.script)
	return r
}

func (r *run) sides() []*side { return []*side{r.sharded, r.single} }

// note adds a line to the history, which a failure prints.
func (r *run) note(format string, args ...any) {
	r.history = append(r.history, fmt.Sprintf(format, args...))
}

func (r *run) play() {
	defer func() {
		if r.t.Failed() {
			r.t.Logf("seed %d has failed after these steps:\n%s", r.seed, strings.Join(r.history, "\n"))
		}
	}()

	r.subscribeReceiver()
	r.startMonitors()
	for i := 0; i < stepCount && !r.hasDiverged; i++ {
		r.changeCluster(i)
		r.take(draw(r.script, steps))
	}
	for len(r.waiters) > 0 && !r.hasDiverged {
		r.take(serve)
	}
	if !r.hasDiverged {
		r.compareData()
	}
	for _, s := range r.sides() {
		s.close()
	}
}

// take runs a step for a client that is not blocked, and checks the pushes that the step causes.
func (r *run) take(step func(*run, *actor)) { r.takeAs(pick(r.script, r.idleActors()...), step) }

func (r *run) takeAs(a *actor, step func(*run, *actor)) {
	if r.hasDiverged {
		return
	}
	step(r, a)
	if !r.hasDiverged {
		r.checkCaches()
		r.compareMessages()
	}
}

func (r *run) idleActors() []*actor {
	return slices.DeleteFunc(slices.Clone(r.script.actors), func(a *actor) bool {
		return slices.ContainsFunc(r.waiters, func(w waiter) bool { return w.actor == a })
	})
}

// changeCluster adds shards and starts moves before a step, as the motion demands.
func (r *run) changeCluster(step int) {
	const growthStep, firstMoveStep = stepCount / 5, stepCount / 3
	c := r.sharded.cluster
	switch {
	case r.motion == still, r.motion == growing && step < firstMoveStep && step != growthStep:
	case r.motion == growing && step == growthStep:
		r.leaveState()
		r.note("shards 2 and 3 join")
		c.growTo(3)
	case r.isPartitioned && !c.isPartitioned:
		r.note("database 0 is partitioned")
		c.startPartitioning()
	case !c.isMoving():
		r.startMove(r.units[r.timing.IntN(len(r.units))])
	}
}

// startMove sends a unit to another shard, and sometimes tries to cancel the move at once.
func (r *run) startMove(u unit) {
	c := r.sharded.cluster
	source := cmp.Or(c.owners[u], 1)
	target := (source+r.timing.IntN(2))%3 + 1
	r.note("%s %s begins to move to shard %d", u.kind, u.name, target)
	c.startMove(u, target)
	if r.timing.IntN(5) == 0 {
		r.note("the cancellation of the move gets %v", c.cancelMove(u, source))
	}
}

// leaveState gives the connections more of the state that must outlast the arrival of the second shard.
func (r *run) leaveState() {
	for _, a := range r.idleActors() {
		r.takeAs(a, pick(r.script, fillCache, subscribe, runPipeline))
		r.takeAs(a, pick(r.script, block, block, openTransaction, runPipeline))
	}
}
