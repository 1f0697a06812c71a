package sim

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine/precondition"
)

// Options configure a simulation run. The same options always give the same run.
type Options struct {
	Seed   uint64
	Faulty time.Duration // virtual duration of the fault phase; 0 means 12 s
	Nodes  int           // cluster size; 0 lets the seed choose 1, 3 or 5
	Mode   Mode          // durability mode; Any lets the seed choose

	Disaster bool // forces a fault in which a majority may lose data (faults_disaster.go)
	Audit    bool // forces a check of the nodes' status reports during every fault (audit.go)

	Deep bool // few kinds of faults at a high rate, with tiny limits (deep.go)

	Priorities bool // the nodes have leader priorities, which change at times (priorities.go)

	Only string // the name of the only kind of random fault (faults_table.go); empty: all kinds

	// Skip lists faults to leave out, by their numbers in the trace. The remaining faults do not change, because each
	// has its own random source.
	Skip map[int]bool

	suits func(w *world) bool // if not nil, Seeds skips the seeds for which this test hook returns false
	fail  func(w *world) bool // test hook that fails the run at its end by returning true

	// Trace receives every line of the event trace. If it is nil, only the last lines are kept, in Result.Tail.
	Trace io.Writer
	// Debug adds the nodes' debug-level log messages to the trace.
	Debug bool
}

// Mode is the durability that the cluster is configured with.
type Mode int

const (
	Any      Mode = iota
	Always        // every acknowledged write is on the disks of a majority
	EverySec      // a power failure of a majority may lose the last second of writes
	No            // a power failure of a majority may lose any amount of unsynced writes
	Memory        // appendonly no: a restarted process is a new member
)

var modes = [...]string{"any", "always", "everysec", "no", "memory"}

func (m Mode) String() string { return modes[m] }

// MarshalText returns the mode's name. With UnmarshalText, it lets a Mode be a command-line flag.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

func (m *Mode) UnmarshalText(b []byte) error {
	i := slices.Index(modes[:], string(b))
	if i < 0 {
		return fmt.Errorf("there are %s", strings.Join(modes[:], ", "))
	}
	*m = Mode(i)
	return nil
}

// loses reports whether a power failure may lose acknowledged writes in this mode.
func (m Mode) loses() bool { return m == EverySec || m == No }

// forgets reports whether a majority may lack acknowledged writes at some time.
func (w *world) forgets() bool { return w.mode.loses() || w.disaster }

// Result holds the outcome and the statistics of one run.
type Result struct {
	Seed      uint64
	Nodes     int
	Mode      Mode
	Simulated time.Duration
	Hash      uint64         // hash of all events; equal options give equal hashes
	Faults    int            // number of injected faults
	Kinds     map[string]int // number of injected faults, by name
	FaultsMax int            // the highest number of a fault in the trace
	Stats     Stats
	Err       error    // the failed check, or nil if the run passed
	Tail      []string // the last lines of the trace
}

// Stats show whether a run has tested anything.
type Stats struct {
	Acked, Dropped, Uncertain int // numbers of writes, by outcome
	Killed                    int // number of killed scripts
	Evicted                   int // highest count of evicted keys at any node
	Reads, ReadsFailed        int
	Queries                   int // search queries that an existing index answered
	Entries                   int // number of committed log entries
	Leaders                   int // number of terms that had a leader
	Snapshots, Restores       int
	Moves                     int // number of database moves between shards
	Updates                   int // number of version upgrades and rollbacks of nodes
	Restarts, Joins           int
	Damaged                   int           // damaged disks that a node refused to start with
	Outage                    time.Duration // from the end of the faults to the first write at every node
	unhealed                  int           // number of nodes that the liveness phase did not heal
	disturbed                 time.Duration // time that the healed quorum needed to serve normally
	Audits                    AuditStats
	exceptions                exceptionCounts
}

// failure is the panic with which a check ends the run.
type failure struct{ err error }

// world holds the whole state of one simulation run. One queue of events drives everything, on one goroutine and in
// virtual time.
type world struct {
	opt       Options
	mode      Mode
	size      int // initial number of nodes in a shard
	now       time.Duration
	skewMax   time.Duration // the highest offset that setClock has given to a wall clock
	queue     eventQueue
	net       *network
	procs     []*proc
	checkers  []*stateChecker // one for each data group, indexed by group minus 1
	load      *load
	lockers   *lockers
	faults    *faults
	hasCopies bool // some disk was restored from an earlier copy
	trace     trace
	stats     Stats
	groups    uint32
	cfg       knobs

	lists      bool           // nodes discover the cluster through a shared join list
	updates    bool           // nodes start with an older version, and are upgraded one at a time
	sessions   bool           // the clients of group 1 speak RESP to node.Core
	cleared    bool           // an operator has removed a member that is gone for good
	evicts     bool           // clients keep changing maxmemory, to cause evictions and refused writes
	healedAt   time.Duration  // when all faults were ended; 0 before that
	calm       time.Duration  // when the final fault-free phase began; 0 before that
	shards     bool           // there are nodes of a second shard, and the database of all clients moves between the two
	partitions bool           // database 0 is partitioned during the run, and then its parts move
	source     *source        // the simulated Redis primary; nil if unused, or after REPLICAOF NO ONE
	consumer   *consumer      // the change-stream consumer, or nil
	vectors    *vectorClients // the vector-set workload, or nil
	cache      *fullCache     // the last phase of some runs; nil before that phase
	actors     []actor
	disaster   bool          // the run has a fault that rolls back or destroys a majority of the disks
	audited    bool          // the nodes' status reports are checked during every fault (audit.go)
	auditing   bool          // an audit is under way
	mixed      bool          // each process has an appendfsync of its own
	hung       time.Duration // end of the fault hangAndCut, which hangs fsync and then cuts the power
	outside    *proc         // the machine of the RESP clients, which runs no node

	applications *applications // the workload of databases with rules, or nil

	awaitsShard bool // the second shard is yet to be added under load (shard_growth.go)
	flushes     bool // a client keeps flushing the databases (flushes.go)
	handovers   handovers
	outages     outages

	popDelivery  string // the value that a client gives pop-delivery (queues.go); empty for the default
	popsAreFinal bool   // all nodes have been seen to use at-most-once, and no entry was lost since

	deep       *deepRun // nil in an ordinary run
	memoryNode int      // the only node that is in memory; 0: all nodes have the run's mode

	beginsWithLearner bool     // the spare machine joins before the faults begin
	retired           []string // the IDs of dead members that the operator leaves in the cluster (faults_replacement.go)
}

// knobs are settings that the seed chooses for all nodes.
type knobs struct {
	snapshotBytes int64
	tailEntries   uint64
	lacksRoom     bool  // nodes lack the memory to keep their old state while receiving a snapshot
	reserve       int64 // bytes of memory for catch-up and snapshots; 0 selects the production value
	graceBytes    int64 // bytes that the log can still write after the disk fills up
	partBytes     int
	segmentBytes  int64
	syncCost      time.Duration
	requestCost   time.Duration // CPU time for one request of a client, and for applying one entry
	netDelay      time.Duration
	neverPauses   bool // entries are not suspended at random, which would distort the times that a scenario measures
	extraSteps    int  // added to scriptSteps, which alone makes a script long before its first command
	think         time.Duration
	sendBuffer    int
	voteTimeout   time.Duration // 0: no learner stands in for an absent voter

	pipeWindowBytes int // the flow control window of forwarded sessions; 0 selects the production value

	// These limits of raft have their production values if they are 0.
	appendBytes, uncommittedBytes uint64
	inflightMessages              int
}

// Run runs one simulation with the given options, and returns its result.
func Run(opt Options) Result {
	if opt.Faulty == 0 {
		opt.Faulty = 12 * time.Second
	}
	w := newWorld(opt)
	w.drawScriptBudget()
	return w.perform(w.run)
}

// perform calls run, turns a failed check or a panic into the result's error, and shuts all processes down.
func (w *world) perform(run func()) (res Result) {
	defer func() { // ends the nodes' coroutines, which would otherwise leak
		for _, p := range w.procs {
			p.closeCore()
		}
	}()
	defer func() {
		if r := recover(); r != nil {
			f, ok := r.(failure)
			if !ok {
				f.err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
			}
			res = w.result(f.err)
		}
	}()
	run()
	return w.result(nil)
}

// newWorld draws the size, the settings and the workloads of a run from its seed.
func newWorld(opt Options) *world {
	precondition.Enable()
	w := &world{opt: opt}
	r := w.rng("world", 0)
	w.size = opt.Nodes
	if w.size == 0 {
		w.size = pick(r, 1, 3, 3, 3, 3, 3, 5, 5, 5, 5)
	}
	if w.mode = opt.Mode; w.mode == Any {
		w.mode = pick(r, Always, Always, Always, Always, Always, EverySec, No, Memory)
	}
	if w.size == 1 && w.mode == Memory {
		w.mode = Always // a single node in memory promises nothing
	}
	w.mixed = w.mode.loses() && w.rng("mixed", 0).IntN(4) == 0
	w.groups = pick[uint32](r, 1, 1, 2)

	w.cfg = knobs{
		snapshotBytes: pick[int64](r, 8<<10, 32<<10, 128<<10),
		tailEntries:   pick[uint64](r, 8, 32, 200, 1000),
		reserve:       pick[int64](w.rng("reserve", 0), 0, 0, 0, 32<<10, 128<<10),
		graceBytes:    pick[int64](w.rng("grace", 0), 0, 16<<10, 16<<10, 64<<10),
		partBytes:     partBytes,
		lacksRoom:     w.rng("room", 0).IntN(2) == 0,
		segmentBytes:  pick[int64](r, 32<<10, 128<<10, 1<<20),
		syncCost:      pick(r, 50*time.Microsecond, time.Millisecond, 4*time.Millisecond),
		requestCost:   pick(w.rng("cpu", 0), 2*time.Microsecond, 20*time.Microsecond, 200*time.Microsecond),
		netDelay:      pick(r, 50*time.Microsecond, 500*time.Microsecond, 5*time.Millisecond),
		think:         pick(r, 10*time.Millisecond, 40*time.Millisecond, 100*time.Millisecond),
		sendBuffer:    pick(r, 16<<10, 64<<10, 1<<20),
	}

	w.sessions = w.rng("sessions", 0).IntN(3) > 0 || opt.Audit
	w.audited = opt.Audit
	if !opt.Audit && w.sessions && !opt.Disaster {
		w.audited = w.rng("audited", 0).IntN(auditedOneIn) == 0
	}
	w.lists = w.rng("lists", 0).IntN(2) == 0
	if opt.Deep {
		w.drawDepth()
	}
	w.addMachines()
	if !opt.Audit || !opt.Disaster { // the disaster of an audited run needs a single shard
		w.drawShard()
	}

	w.drawLoans()

	mayHaveDisaster := w.disasters() > 0 && w.size > 1 && (!opt.Deep || opt.Disaster)
	w.disaster = mayHaveDisaster && (opt.Disaster || w.rng("disaster", 0).IntN(100) < disasterPercent)
	for _, p := range w.procs {
		// Histories that restart after a disaster are told apart by their timestamps, so the clock skew must be
		// smaller than the time between disk copies.
		if w.disaster {
			p.skew /= 100
		}
	}

	if opt.Deep {
		w.deep.drawWorkloads()
		w.addFlushes()
		return w
	}

	// A run has at most one of upgrades, evictions and a Redis primary.
	isOrdinary := !w.shards && !w.disaster && !w.audited
	w.updates = isOrdinary && w.rng("updates", 0).IntN(4) == 0
	hasCurrentServers := w.sessions && !w.updates
	w.evicts = hasCurrentServers && w.rng("evicts", 0).IntN(3) == 0
	mayFollow := isOrdinary && hasCurrentServers && !w.evicts
	if mayFollow && w.rng("source", 0).IntN(4) == 0 {
		w.source = newSource(w)
	}

	w.load = newLoad(w)
	w.lockers = newLockers(w)
	if w.disaster {
		w.lockers = &lockers{w: w, seen: make([]uint64, len(w.checkers))}
	}
	for _, cast := range actorFactories {
		if a := cast(w); a != nil {
			w.actors = append(w.actors, a)
		}
	}
	w.addFlushes()
	w.faults = newFaults(w)
	return w
}

// addMachines makes the network, the checkers and the machines of the first shard.
func (w *world) addMachines() {
	w.trace.init(w)
	w.net = newNetwork(w)
	w.outside = newProc(w, 0)
	for g := range w.groups {
		w.checkers = append(w.checkers, newChecker(w, g+1))
	}
	for i := 1; i <= w.size+1; i++ { // one spare machine, for the fault that adds a node
		w.procs = append(w.procs, newProc(w, i))
	}
}

// rng returns a separate random source for each use, so that more or fewer draws in one
// place do not change the others.
func (w *world) rng(use string, id int) *rand.Rand {
	h := uint64(14695981039346656037)
	for i := range len(use) {
		h = (h ^ uint64(use[i])) * 1099511628211
	}
	return rand.New(rand.NewPCG(w.opt.Seed, h+uint64(id)))
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func between(r *rand.Rand, lo, hi time.Duration) time.Duration {
	return lo + time.Duration(r.Int64N(int64(hi-lo)+1))
}

// Limits of liveness, all in virtual time.
const (
	formLimit    = 20 * time.Second // time for a new cluster to form and promote its voters
	healLimit    = 8 * time.Second  // time for each member to acknowledge a write after the last fault
	settleLimit  = 60 * time.Second // time for all members to regain their votes and catch up
	readLimit    = 10 * time.Second // time for the final read of every key
	durableLimit = 5 * time.Second  // time for all entries to reach the disk, even with slow fsyncs
)

// form starts all nodes, and waits until they are one cluster.
func (w *world) form() {
	w.trace.add(0, "begin", "%d nodes, %v, %d groups, sessions %v, %+v", w.size, w.mode, w.groups, w.sessions, w.cfg)
	w.operate()
	if w.lists {
		w.startWithJoinList()
	} else {
		w.procs[0].start("")
		w.until("the first node leads", formLimit, func() bool { return w.procs[0].ready() })
		for _, p := range w.procs[1:w.size] {
			p.start("join")
		}
	}
	w.startShard()
	w.until("all are members with their votes", formLimit, w.settled)
}

// run takes the cluster through all phases: formation, load with faults, healing, and the final checks.
func (w *world) run() {
	w.formWithLoss()
	if w.beginsWithLearner {
		w.startLearner()
	}
	if w.deep == nil {
		w.beginWithBusyLeader()
	}
	if w.source != nil {
		w.follow()
	}

	w.load.start()
	if w.hasConsumer() {
		w.startConsumer()
	}
	w.lockers.start()
	w.startMoves()
	for _, a := range w.actors {
		a.start()
	}
	w.grow()

	if w.audited || !w.disaster {
		w.placeAuditDatabase()
	}
	if w.audited {
		w.runAudited()
	} else {
		w.runFaults()
	}

	if w.deep != nil {
		w.deep.checkLiveness()
	} else {
		w.checkLiveness()
	}
	w.heal()
	w.checkStandIns()
	w.beCalm()
	w.recoverMetadataAfterRestoredDisks()

	w.load.stop()
	w.lockers.stopped = true
	for _, a := range w.actors {
		a.end()
	}
	w.lockers.end() // last, because locks take seconds to expire, and the other actors would work all that time
	w.endMoves()

	w.until("all members have caught up", settleLimit, w.settled)
	w.checkPriorities()
	w.endConsumer()
	w.load.lastReads()
	w.until("replies to the last reads, and all is applied", readLimit, func() bool { return w.load.idle() && w.level() && w.replied() })
	w.compareRanges()
	syncs := (w.mode == Always || w.mode == EverySec) && !w.mixed && w.memoryNode == 0
	w.until("all that is written is durable", durableLimit, func() bool {
		if syncs && !w.durable() {
			return false
		}
		return w.level() && w.replied()
	})

	w.check()
	for _, a := range w.actors {
		a.check()
	}
	w.endWithFullCache()
	w.endWithReturningShard()
	if w.opt.fail != nil && w.opt.fail(w) {
		w.failf("a test asked for this failure")
	}
}

// runFaults injects random faults, which overlap.
func (w *world) runFaults() {
	w.faults.start()
	w.runFor(w.opt.Faulty)
	if w.disaster {
		isOver := func() bool { return !w.faults.striking }
		w.until("the disaster is over", settleLimit, isOver)
		w.runFor(w.opt.Faulty / 2)
		w.until("a late disaster is over", settleLimit, isOver)
	}
}

// heal ends all faults and checks that every member soon takes writes again.
func (w *world) heal() {
	w.trace.add(0, "heal", "")
	w.faults.stop()
	w.healedAt = w.now
	w.load.since = w.now
	w.load.progress = map[*proc]bool{}
	deadline := w.now + healLimit
	w.until("the limit for healing", healLimit, func() bool { return w.allMembersTakeWrites() || w.now >= deadline })
	if w.recoverOnDemotedVoter() ||
		w.excuseIf(handoverAwaitsReceipt, !w.allMembersTakeWrites() && w.isHandoverAwaitingReceipt()) {
		deadline = w.now + healLimit
	}
	w.until("every member takes a write again", deadline-w.now, w.allMembersTakeWrites)
	w.load.progress = nil
	w.stats.Outage = w.now - w.load.since
}

// allMembersTakeWrites reports whether enough members run, and each has acknowledged a write since the healing.
func (w *world) allMembersTakeWrites() bool {
	members := 0
	hasIdleMember := false
	for _, p := range w.procs {
		switch {
		case !p.used || !p.member():
		case p.isRetiredFromService():
			hasIdleMember = hasIdleMember || !w.load.progress[p]
		case !w.load.progress[p]:
			return false
		default:
			members++
		}
	}
	if members <= w.size/2 {
		return false
	}
	w.excuseIf(leavingMemberIdle, hasIdleMember)
	return true
}

// beCalm runs the workload without faults, but with one leadership transfer. Every request must get a reply.
func (w *world) beCalm() {
	w.calm = w.now
	w.faults.soon = w.now + 100*time.Millisecond
	w.runFor(100 * time.Millisecond)
	w.faults.at = w.now
	w.faults.soon = w.now + 700*time.Millisecond
	if l := w.leader(1); l != nil {
		l.post(func() { l.node.Transfer(1, "", func(error) {}) })
	}
	w.runFor(700 * time.Millisecond)
}

// callsWait reports whether a leader has blocked calls, and its next deadline is more than the given duration away.
// After a leader whose clock was ahead, a group's time stands still until the next leader's clock has caught up, so a
// call may wait longer than its timeout.
func (w *world) callsWait(least time.Duration) bool {
	for _, b := range w.withSessions() {
		l := w.leader(b.group)
		if l == nil {
			continue
		}
		e := l.machines[b.group].state()
		if at, ok := e.Deadline(); e.Blocked() > 0 && ok && at > l.clusterMs()+least.Milliseconds() {
			return true
		}
	}
	return false
}

// replied reports whether the outcome of every proposal was reported.
func (w *world) replied() bool {
	for _, p := range w.procs {
		for _, t := range p.batches {
			if !t.done {
				return false
			}
		}
	}
	return true
}

// level reports whether the cluster is idle: all nodes have applied all entries, and no leader has an expiry due or
// vectors left to link.
func (w *world) level() bool {
	for _, b := range w.checkers {
		for _, p := range w.procs {
			if !p.used || !p.has(b.group) {
				continue
			}
			if !p.runs(b.group) || p.machines[b.group].state().Applied() != b.last {
				return false
			}
		}

		if l := w.leader(b.group); l != nil {
			if ms, ok := l.machines[b.group].state().Deadline(); ok && ms <= w.earliest() {
				return false // a key or a blocked call must expire
			}
			if l.machines[b.group].state().Links.NeedWork() {
				return false
			}
		}
	}
	return true
}

// earliest returns the time of the slowest wall clock, in Unix milliseconds. Only deadlines before that time are
// certainly due, because a leader whose clock is far ahead does not advance the log's time.
func (w *world) earliest() int64 {
	ms := int64(math.MaxInt64)
	for _, p := range w.procs {
		if p.used {
			ms = min(ms, p.instant().UnixMs)
		}
	}
	return ms
}

// durable reports whether all nodes say that their last entry is on their disk, as WAITAOF waits for.
func (w *world) durable() bool {
	for _, p := range w.procs {
		if p.used && p.node == nil {
			return false
		} else if p.used {
			for _, g := range p.node.Status().Groups {
				if g.Durable < g.Last {
					return false
				}
			}
		}
	}
	return true
}

func (w *world) runFor(d time.Duration) {
	for end := w.now + d; w.step(end); {
	}
}

func (w *world) until(what string, limit time.Duration, ok func() bool) {
	// The condition is looked at every millisecond rather than after each event.
	for end := w.now + limit; !ok(); {
		if w.now >= end {
			w.failf("liveness: waited %v in vain: %s\n%s", limit, what, w.describe())
		}
		next := w.now + time.Millisecond
		for w.step(next) {
		}
	}
}

// step runs the next event that is due by the given time. If there is none, it advances the clock to that time and
// returns false.
func (w *world) step(end time.Duration) bool {
	if e := w.queue.peek(); e == nil || e.at > end {
		w.now = end
		return false
	}
	e := w.queue.pop()
	w.now = max(w.now, e.at)
	e.run()
	return true
}

func (w *world) at(t time.Duration, f func())    { w.queue.push(t, f) }
func (w *world) after(d time.Duration, f func()) { w.queue.push(w.now+d, f) }

func (w *world) failf(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

func (w *world) result(err error) Result {
	for _, b := range w.checkers {
		w.stats.Entries += len(b.entries)
		w.stats.Leaders += len(b.leaders)
	}
	faults := 0
	for _, n := range w.faults.injected {
		faults += n
	}
	for _, p := range w.procs {
		if p.core != nil {
			w.stats.Evicted = max(w.stats.Evicted, int(p.core.State().Stats().EvictedKeys))
		}
	}
	return Result{
		Seed: w.opt.Seed, Nodes: w.size, Mode: w.mode, Simulated: w.now, Hash: w.trace.hash, Faults: faults, Kinds: w.faults.injected, FaultsMax: w.faults.n,
		Stats: w.stats, Err: err, Tail: w.trace.tail(),
	}
}

// String says in one line what a run did.
func (r Result) String() string {
	s := r.Stats
	return fmt.Sprintf("seed %d: %d nodes, %v, %v simulated, %d faults; %d entries, %d terms with leaders, %d restarts, %d updates, %d joins, %d snapshots, %d restored, %d damaged disks; "+
		"writes %d acknowledged, %d dropped, %d uncertain, %d killed, %d keys evicted; reads %d, %d failed; "+
		"%v to normal service without %d nodes; %v from healing to a write at every node; hash %016x",
		r.Seed, r.Nodes, r.Mode, r.Simulated.Round(time.Millisecond), r.Faults, s.Entries, s.Leaders, s.Restarts, s.Updates, s.Joins, s.Snapshots, s.Restores, s.Damaged,
		s.Acked, s.Dropped, s.Uncertain, s.Killed, s.Evicted,
		s.Reads, s.ReadsFailed, s.disturbed.Round(time.Millisecond), s.unhealed,
		s.Outage.Round(time.Millisecond), r.Hash)
}

var errTimeout = errors.New("i/o timeout")
