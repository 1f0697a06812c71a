package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
)

// faults injects faults while the workload runs. Faults start one at a time, but often overlap.
type faults struct {
	w        *world
	rand     *rand.Rand
	gap      time.Duration
	n        int            // number of faults drawn so far, including skipped and inapplicable faults
	injected map[string]int // number of injected faults, by name

	hasFilled bool // some disk was limited
	stopped   bool
	begun     int // number of calls of start
	lasting   []*lasting
	at, soon  time.Duration // when the last fault began or ended, and when the next fault begins
	under     int           // number of faults that are in effect
	alone     time.Duration // no new fault may begin before this time
	holding   bool          // faults stay in effect beyond their durations (faults_held.go)
	held      []func()      // functions that end faults, deferred while holding is set

	victim *proc // if not nil, the next random choice of a node gives this node
	// Until keepVotesUntil, the operator takes no vote away, because a machine is being destroyed or restored. A leader
	// needs an election timeout to notice that, and could meanwhile make the quorum depend on that member.
	keepVotesUntil time.Duration
	// Until keepLinksUntil, the stalls that earlier faults have scheduled do not begin.
	keepLinksUntil time.Duration

	restarting bool          // a rolling restart is under way
	striking   bool          // a disaster is under way
	changing   int           // number of membership changes that await a reply
	changedAt  time.Duration // when a membership change last finished, or the operator last requested a promotion
}

// lasting is an injected fault that stays in effect until its undo function is called.
type lasting struct {
	undo   func()
	ended  bool
	remedy audit.Remedy // the repair that ends the fault, if made at one of the nodes listed below
	at     []*proc
}

// fault is one kind of fault. Its run function injects the fault, or returns false if the fault is not applicable in
// the cluster's current state.
type fault struct {
	name   string
	weight int
	run    func(f *faults, r *rand.Rand) bool
}

func newFaults(w *world) *faults {
	f := &faults{w: w, rand: w.rng("faults", 0), injected: map[string]int{}}
	f.gap = pick(f.rand, 300*time.Millisecond, 700*time.Millisecond, 2*time.Second)
	return f
}

func (f *faults) start() {
	f.begun++
	f.stopped = false
	f.planDisaster()
	if f.w.deep != nil {
		f.w.deep.start()
	}
	f.next()
}

func (f *faults) next() {
	f.soon = max(f.w.now, f.alone) + between(f.rand, f.gap/2, f.gap*3/2)
	begun := f.begun
	f.w.at(f.soon, func() {
		if f.stopped || f.begun != begun {
			return
		}
		if f.w.now < f.alone { // the period without new faults was extended after this event was scheduled
			f.next()
			return
		}
		f.injectNext(f.allowed())
		f.next()
	})
}

// injectNext takes the next fault number, and injects a fault chosen at random from kinds. It returns false, and
// injects nothing, if Options.Skip contains that number.
func (f *faults) injectNext(kinds []fault) bool {
	f.n++
	f.at = f.w.now
	if f.w.opt.Skip[f.n] {
		return false
	}
	f.inject(f.n, f.w.rng("fault", f.n), kinds)
	return true
}

// allowed returns the kinds of faults that Options.Only allows.
func (f *faults) allowed() []fault {
	only := f.w.opt.Only
	if only == "" && f.w.deep != nil {
		return f.w.deep.kinds
	}
	if only == "" {
		return kinds
	}
	i := slices.IndexFunc(kinds, func(k fault) bool { return k.name == only })
	if i < 0 {
		f.w.failf("no fault has the name %q", only)
		return kinds
	}
	return kinds[i : i+1]
}

// inject draws one kind of fault by weight, and runs it. A fault that is not applicable now is not counted.
func (f *faults) inject(id int, r *rand.Rand, kinds []fault) {
	total := 0
	for _, k := range kinds {
		total += k.weight
	}
	at := r.IntN(total)
	for _, k := range kinds {
		at -= k.weight
		if at < 0 {
			f.w.trace.add(0, "fault", "%d: %s", id, k.name)
			if k.run(f, r) {
				f.injected[k.name]++
			}
			return
		}
	}
}

// later runs the callback after the delay d, unless fault injection has stopped by then.
func (f *faults) later(d time.Duration, do func()) {
	f.w.after(d, func() {
		if !f.stopped {
			do()
		}
	})
}

// lasts registers an active fault. It calls undo after the duration d, or earlier if all faults are ended.
func (f *faults) lasts(d time.Duration, undo func()) *lasting {
	l := &lasting{undo: undo}
	f.lasting = append(f.lasting, l)
	f.under++
	f.w.after(d, func() { f.unlessHeld(func() { f.end(l) }) })
	return l
}

func (f *faults) end(l *lasting) {
	if !l.ended {
		l.ended = true
		f.at = f.w.now
		f.under--
		l.undo()
	}
}

// rest slows clients down between faults, so that most requests are sent close to a fault. It returns a factor for a
// client's pause, and a limit that ends the pause shortly before the next fault. The factor is smaller while a fault
// is in effect.
func (f *faults) rest() (factor, atMost time.Duration) {
	const before, after = 50 * time.Millisecond, 300 * time.Millisecond
	if f.w.now < f.at+after {
		return 1, 0
	}
	factor = 10
	if f.under > 0 {
		factor = 3
	}
	for _, p := range f.w.procs {
		if p.used && p.node == nil {
			factor = 3
		}
	}
	return factor, max(f.soon-before-f.w.now, 0)
}

// stop ends all faults, and starts all nodes that are down.
func (f *faults) stop() {
	f.stopped = true
	f.soon = 0
	f.endAll()
	for _, p := range f.w.procs {
		p.revive()
	}
}

// revive resumes a paused process or restarts a stopped process, and clears any scheduled power failure.
func (p *proc) revive() {
	p.paused = 0
	if p.disk.cut && p.node != nil { // the disk may have lost power already
		p.crash(!p.disk.cutKill)
	}
	if p.used && p.node == nil {
		p.start("join")
	}
	p.kick(p.w.now)
}

// endAll ends all active faults, and cancels pending delays and failures of fsync.
func (f *faults) endAll() {
	for _, l := range f.lasting {
		f.end(l)
	}
	for _, p := range f.w.procs {
		p.disk.slow = 0
		p.disk.stall = 0
		p.disk.failSync = false
	}
}

// maybeBlockFaults blocks new faults for the duration d, with a probability of one half.
func (f *faults) maybeBlockFaults(r *rand.Rand, d time.Duration) {
	if r.IntN(2) == 0 {
		f.alone = f.w.now + d
	}
}

// any returns a random process, a running one if there is any.
func (f *faults) any(r *rand.Rand) *proc {
	if p := f.victim; p != nil {
		f.victim = nil
		return p
	}
	var running, all []*proc
	for _, p := range f.w.procs {
		if p.used {
			all = append(all, p)
			if p.node != nil {
				running = append(running, p)
			}
		}
	}
	if len(running) == 0 {
		return all[r.IntN(len(all))]
	}
	return running[r.IntN(len(running))]
}

// likelyLeader returns the leader of group 1 in half of the cases, else any process.
func (f *faults) likelyLeader(r *rand.Rand) *proc {
	if l := f.w.leader(1); l != nil && f.victim == nil && r.IntN(2) == 0 {
		return l
	}
	return f.any(r)
}

// mayDie reports whether p is running and can be killed within Foxtail's fault tolerance. In in-memory mode a kill
// loses the node's data, so the other nodes must be able to continue without that data.
func (f *faults) mayDie(p *proc) bool {
	return p.node != nil && (!p.isInMemory() || f.mayLose(p) || f.toleratesLoss())
}

// mayLose reports whether the node's disk may be lost for ever: the others must be a
// majority, and have all entries.
func (f *faults) mayLose(p *proc) bool {
	if f.isChanging() {
		return false // soon other nodes may be the majority
	}
	for _, o := range f.w.procs {
		if o.node != nil {
			o.look()
		}
		if o != p && o.node != nil && o.leaving {
			return false // a node that is shutting down still votes, but does not stand for election
		}
	}
	if !f.w.settled() {
		return false
	}

	votes := false
	for _, g := range f.w.leader(p.group()).stats.Groups {
		if p.isNeededOutgoingVoter(g) {
			return false
		}
		isOwnVote := func(m nodestatus.Member) bool { return m.Number == p.stats.Number && m.Voter }
		votes = votes || slices.ContainsFunc(g.Members, isOwnVote)
	}
	return !votes || len(f.w.votersOf(p.group())) >= 3
}

// isNeededOutgoingVoter reports whether g is in a joint configuration whose outgoing voters have no majority without p.
func (p *proc) isNeededOutgoingVoter(g nodestatus.Group) bool {
	outgoing := slices.DeleteFunc(slices.Clone(g.Members), func(m nodestatus.Member) bool { return !m.Leaves })
	isOwn := func(m nodestatus.Member) bool { return m.Number == p.stats.Number }
	return len(outgoing) <= 2 && slices.ContainsFunc(outgoing, isOwn)
}

// isChanging reports whether an operator's change of members may still be under way.
func (f *faults) isChanging() bool { return f.changing > 0 || f.w.now-f.changedAt < time.Second }

// mustKeepVotes reports whether the loss of a machine is under way, which the quorum must survive.
func (f *faults) mustKeepVotes() bool { return f.w.excuseIf(votesKept, f.w.now < f.keepVotesUntil) }

// keepVotesIfUnnoticed is called when a node loses its log. If the node is one of at most three voters and is cut off
// from their leader, only its silence reveals the loss, so the operator takes no vote away until that is evident.
func (f *faults) keepVotesIfUnnoticed(lost *proc) {
	w := f.w
	for group := range w.groups + 1 {
		voters := w.votersOf(group)
		if len(voters) <= 3 && slices.Contains(voters, lost.stats.Number) && w.net.isStalled(lost, w.leader(group)) {
			f.keepVotesUntil = max(f.keepVotesUntil, w.now+evidentAfter)
		}
	}
}

// change runs ask, which requests a membership change, on the given node. The change counts as pending until it
// completes.
func (f *faults) change(via *proc, ask func(done func(error))) {
	f.changing++
	generation := via.generation
	over := false
	done := func(error) {
		if !over {
			over = true
			f.changing--
			f.changedAt = f.w.now
		}
	}
	via.post(func() { ask(done) })
	// A dead process never replies. After this delay, its change has either taken effect or never will.
	f.w.after(10*time.Second, func() {
		if via.generation != generation {
			done(nil)
		}
	})
}

func (f *faults) kill(r *rand.Rand, p *proc, power bool) bool {
	if !f.mayDie(p) {
		return false
	}
	p.crash(power)
	p.restartAfter(between(r, 0, pick(r, 100*time.Millisecond, time.Second, 4*time.Second)))
	return true
}

// faultDuration returns how long a fault lasts: mostly about as long as an election, at times much
// longer.
func faultDuration(r *rand.Rand) time.Duration {
	return between(r, 10*time.Millisecond, pick(r, 200*time.Millisecond, time.Second, 3*time.Second, 8*time.Second))
}
