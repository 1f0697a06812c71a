package sim

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

// proc is a simulated machine with its clocks, its disk, and one process that runs the real node code.
//
// A turn is one iteration of the process's event loop. It is a single simulator event, but takes virtual time: each
// fsync and each request adds time, and delays the messages sent afterwards. The process does nothing else until that
// time has passed.
type proc struct {
	w    *world
	i    int
	addr cluster.Addr
	rand *rand.Rand

	fs         *wal.MemFS
	node       *cluster.Node // nil while the process is not running
	core       *node.Core    // the RESP server; nil if clients call cluster.Node directly
	machines   []*machine    // state machines, indexed by group; element 0 is unused
	generation int           // counts starts and ends of the process
	leaving    bool          // a graceful shutdown has begun
	used       bool          // the node has been started, and must be running at the end of the run
	off        bool          // the machine has no power
	list       []string      // the addresses in the node's --join setting
	boots      int           // number of times that the machine has lost power
	disks      int           // number of disks that the machine has had, including copies
	place      int           // number of times that the data directory has got another path
	sync       cluster.SyncMode
	setbacks   []diskRollback
	wentBack   []time.Duration // times of all disk rollbacks, including overlapping rollbacks
	wasDamaged bool            // a fault has damaged a file of this machine
	paused     int             // number of faults that pause the process

	heldApplies int // number of faults that keep the state machines from accepting entries

	skew   time.Duration // offset of the wall clock
	step   time.Duration // additional, temporary offset of the wall clock (see stepLeadersClock)
	drift  float64       // relative rate error of the wall clock and the monotonic clock
	booted time.Duration

	posts []func()
	heard []*socket
	spare struct { // the slices of the last turn, to be used again
		posts []func()
		heard []*socket
	}
	wake      func()        // the method value p.wakeUp, stored for reuse
	turnAt    time.Duration // time of the next event-loop turn, or never
	busyUntil time.Duration
	inTurn    bool
	syncBase  time.Duration // the disk's accumulated fsync time when the current turn began
	cpuTime   time.Duration // the time that the current turn has spent on requests
	turnDelay time.Duration // the extra time that each turn takes on a slow machine
	clockAt   time.Duration // the last result of the clock method

	tasks   tasks
	disk    disk
	ambush  func() // called when the node enters a new term in its data group
	term    uint64
	waiting [][]*op        // for each group, writes that are not proposed yet
	asking  [][]*op        // for each group, reads that are not submitted yet
	reads   []*reading     // submitted reads that wait for the leader's confirmation
	batches []*batch       // proposed batches; finished batches are pruned occasionally
	stats   cluster.Status // cached status, refreshed at intervals of lookEvery
	lookAt  time.Duration
	idle    int    // number of consecutive turns without input or sleep
	moves   int    // number of address changes
	shard   uint32 // otherShard for a node of the second shard; otherwise 0
	zone    string // the availability zone, which most runs leave empty
	level   int    // highest feature level that the node's version supports (upgrade.go)

	ledTerm   uint64        // term in which the node led its data group after its last turn, or 0
	deposedAt time.Duration // when the node last acted as leader after a newer leader had committed entries

	configure func(*cluster.Config) // changes the configuration of each start; may be nil
}

// disk is the state of a disk's faults.
type disk struct {
	slow     time.Duration // upper bound of a random delay added to each fsync
	stall    time.Duration // delay added to the next fsync only
	hangs    time.Duration // when fsync calls began to hang; 0 if they do not hang
	hangsTo  time.Duration // when hanging fsync calls complete
	waitedTo time.Duration // end of the hang that an earlier fsync has already waited for
	failSync bool          // the next sync of a log or snapshot file fails
	failed   bool          // a sync has failed: the process must stop
	cut      bool          // a power cut is scheduled for a future disk operation
	cutKill  bool          // the scheduled cut kills only the process, and the machine keeps power
	quota    bool
}

// partBytes is the size of the fragments into which large batches are split. It is small, so that many batches are
// fragmented.
const partBytes = 256

const never = time.Duration(math.MaxInt64)

func newProc(w *world, i int) *proc {
	p := &proc{
		w: w, i: i, addr: cluster.Addr{Host: fmt.Sprintf("n%d", i), Port: 1, BusPort: 2}, rand: w.rng("process", i), turnAt: never, level: engine.Level,
	}
	p.drift = (p.rand.Float64() - 0.5) * 2 * driftMax
	p.skew = time.Duration(p.rand.Int64N(int64(2*skewAtStartMax))) - skewAtStartMax
	p.wake = p.wakeUp
	p.newDisk()
	return p
}

func (p *proc) isInMemory() bool { return p.w.mode == Memory || p.i == p.w.memoryNode }

func (p *proc) newDisk() { p.use(wal.NewMemFS()) }

// use installs fs as the machine's disk, with simulated fsync delays and failures.
func (p *proc) use(fs *wal.MemFS) {
	p.fs = fs
	p.disks++
	p.fs.CanAllocate = p.w.rng("allocate", p.i).IntN(2) == 0
	p.disk = disk{}
	p.fs.SyncCost = func(bytes int64) time.Duration {
		d := p.w.cfg.syncCost + time.Duration(p.rand.Int64N(int64(p.w.cfg.syncCost)+1)) + p.disk.stall
		// Only the first fsync during a hang pays for the rest of that hang.
		d += max(p.disk.hangsTo-max(p.w.now, p.disk.waitedTo), 0)
		p.disk.stall = 0
		p.disk.waitedTo = p.disk.hangsTo
		if p.disk.slow > 0 {
			d += time.Duration(p.rand.Int64N(int64(p.disk.slow)))
		}
		return d
	}
	p.fs.OnSync = func(name string) error {
		if p.disk.failSync && wal.IsFile(filepath.Base(name)) {
			p.disk.failSync, p.disk.failed = false, true
			return errSync
		}
		return nil
	}
}

var errSync = errors.New("input/output error")

// start starts the process. If join is not empty, a node with an empty directory waits to join a cluster instead of
// creating a new cluster.
func (p *proc) start(join string) {
	if err := p.open(join); err != nil {
		p.openFailed(err)
	}
}

// open is like start, but leaves a failure to the caller.
func (p *proc) open(join string) error {
	w := p.w
	cfg := p.begin(join)
	p.core = nil
	if w.sessions {
		p.core = newCore(p)
		p.core.Connect(&cfg)
	}
	p.connect(&cfg)
	if w.deep != nil {
		p.connectHolds(&cfg)
	}
	n, err := cluster.Open(cfg)
	p.busyUntil = p.localNow()
	p.inTurn = false
	w.trace.add(p.i, "start", "join=%q err=%v", join, err)
	w.stats.Restarts++
	w.net.booted(p)
	if err != nil {
		return err
	}
	if len(n.LostVoters) > 0 && !p.wasDamaged {
		w.failf("node %d reports that its log has lost its end, though no file was damaged", p.i)
	}

	p.node = n
	if p.core != nil {
		p.core.Opened(n)
	}
	p.look()
	p.kick(w.now)
	return nil
}

// begin resets the per-process state for a new start, and returns the configuration with which to open the node.
func (p *proc) begin(join string) cluster.Config {
	w := p.w
	p.generation++
	p.used = true
	p.off = false
	p.inTurn = true
	p.leaving = false
	p.cpuTime = 0

	p.posts = nil
	p.heard = nil
	p.reads = nil
	p.waiting = make([][]*op, w.groups+1)
	p.asking = make([][]*op, w.groups+1)
	p.machines = make([]*machine, w.groups+1)

	p.booted = w.now
	p.syncBase = p.fs.SyncTime()
	p.turnAt = never
	p.clockAt = 0

	// The other modes get the map's zero value, which is cluster.Always.
	p.sync = map[Mode]cluster.SyncMode{EverySec: cluster.EverySec, No: cluster.No}[w.mode]
	if w.mixed {
		p.sync = pick(p.rand, cluster.Always, cluster.EverySec, cluster.No)
	}

	cfg := cluster.Config{
		Dir: "data", FS: p.fs, Boot: fmt.Sprint(p.boots), InMemory: p.isInMemory(), Sync: p.sync,
		Groups: w.created(), Announce: p.addr, Join: strings.Fields(join),
		PartBytes: w.cfg.partBytes, PartsWaitMs: 2000, StateCheck: 2 * time.Second,
		SnapshotBytes: w.cfg.snapshotBytes, TailEntries: w.cfg.tailEntries, UncommittedBytes: w.cfg.uncommittedBytes,
		WAL: wal.Options{
			SegmentBytes: w.cfg.segmentBytes, ExtendBytes: 16 << 10, ReserveBytes: 8 << 10, TailBytes: 64 << 10,
			GraceBytes: w.cfg.graceBytes,
		},
		Rand: w.rng("node", p.i<<20+p.generation), Log: w.trace.logger(p.i),
		Background: p.background,
		Dial:       func(addr string, done func(cluster.Socket, error) *cluster.Link) { w.net.dial(p, addr, done) },
		Clock:      p.clock,
		Inline:     p.inline,
		Level:      p.level, Shard: p.shard, Zone: p.zone,
	}

	cfg.VoteTimeout = func() time.Duration { return w.cfg.voteTimeout }
	cfg.Home = func() cluster.Home {
		return cluster.Home{Files: fmt.Sprint(p.i, p.disks), Place: fmt.Sprint(p.i, p.place), Boot: cfg.Boot}
	}
	if join != "" { // The first node of a run need not wait before it bootstraps.
		cfg.AloneWait = time.Second
	}
	p.prefer(&cfg)
	if w.lists {
		p.list = w.addresses()
		cfg.Join = p.list
		cfg.Ask = func(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
			w.net.ask(p, addr, q, body, done)
		}
	}
	if p.configure != nil {
		p.configure(&cfg)
	}
	return cfg
}

// openFailed checks that only a fault of the disk keeps the process from starting.
func (p *proc) openFailed(err error) {
	switch {
	case errors.Is(err, wal.ErrPowerCut):
		p.powerCut()
	case p.disk.quota && errors.Is(err, wal.ErrNoSpace):
		p.fs.Kill()
		p.restartAfter(500 * time.Millisecond)
	case p.disk.failed && errors.Is(err, errSync):
		p.stop(true)
		p.restartAfter(500 * time.Millisecond)
	default:
		p.w.failf("node %d does not start: %v", p.i, err)
	}
}

// stop ends the process. If power is true, the machine also loses power, and a random part of its unsynced writes is
// lost.
func (p *proc) stop(power bool) {
	if p.node != nil && p.w.deep != nil { // The voters may have changed since the last look.
		for _, g := range p.node.Status().Groups {
			p.w.noteVoters(&g)
		}
	}
	if p.node != nil && p.isInMemory() {
		p.w.faults.keepVotesIfUnnoticed(p)
	}
	p.generation++
	p.closeCore()
	p.node, p.core = nil, nil
	p.inTurn = false
	p.turnAt = never
	p.off = power
	p.step = 0
	p.ledTerm = 0
	p.w.net.gone(p)

	if power {
		p.boots++
		p.losesPower()
		p.fs.Crash(p.rand)
	} else {
		p.fs.Kill()
	}
	p.disk.failed = false
	p.disk.failSync = false
	p.disk.cut = false

	for g := range p.waiting {
		for _, o := range p.waiting[g] {
			o.never()
		}
		for _, o := range p.asking[g] {
			o.never()
		}
	}
	for _, r := range p.reads {
		for _, o := range r.ops {
			o.never()
		}
	}

	p.w.load.died(p)
	p.waiting = nil
	p.asking = nil
	p.reads = nil
}

func (p *proc) closeCore() {
	if p.core != nil {
		p.core.Close()
		p.endTasks()
	}
}

// crash kills the process. If power is true, the machine also loses power, except in in-memory mode.
func (p *proc) crash(power bool) {
	power = power && !p.isInMemory()
	p.w.trace.add(p.i, "crash", "power=%v", power)
	if p.node != nil {
		p.stats = p.node.Status() // lacksSince needs the end of the log
	}
	p.stop(power)
}

// powerCut crashes the process and schedules its restart, after a scheduled power cut has made a disk operation fail.
func (p *proc) powerCut() {
	if p.disk.cut {
		p.crash(!p.disk.cutKill)
		p.restartAfter(between(p.rand, 0, 2*time.Second))
	}
}

func (p *proc) restartAfter(d time.Duration) {
	generation := p.generation
	p.w.after(d, func() {
		p.w.faults.unlessHeld(func() {
			if p.generation == generation && p.node == nil {
				p.start("join")
			}
		})
	})
}

// after runs the callback after the delay d, unless the process has started or ended meanwhile.
func (p *proc) after(d time.Duration, do func()) {
	generation := p.generation
	p.w.after(d, func() {
		if p.generation == generation {
			do()
		}
	})
}

// wipe replaces the disk with an empty disk, and starts a new node. The node runs the latest version, because the
// cluster may no longer admit an older version.
func (p *proc) wipe() {
	p.replaceDisk()
	p.level = engine.Level
	p.start("join")
}

func (p *proc) replaceDisk() {
	p.w.faults.keepVotesIfUnnoticed(p)
	p.stop(true)
	p.recordRollback(diskLoss, always)
	p.w.trace.add(p.i, "wipe", "")
	for _, b := range p.w.checkers {
		delete(b.replaced.strays, p)
	}
	p.newDisk()
}

// localNow returns the virtual time, plus the time that the current event-loop turn has spent in fsync and on requests.
func (p *proc) localNow() time.Duration {
	if p.inTurn {
		return p.w.now + p.fs.SyncTime() - p.syncBase + p.cpuTime
	}
	return p.w.now
}

// chargeRequests adds the CPU time of a number of requests, or of applied entries, to the current turn.
func (p *proc) chargeRequests(count int) { p.cpuTime += time.Duration(count) * p.w.cfg.requestCost }

// inline implements cluster.Config.Inline: the loop waits for the disk unless the disk hangs.
func (p *proc) inline(work, done func()) bool {
	if p.w.now < p.disk.hangsTo || p.w.deep != nil && p.disk.stall > 0 {
		p.background(work, done)
		return false
	}
	work()
	return true
}

// clock returns the virtual time with which the node measures durations. Unlike localNow, it never goes back, although
// background work may finish before the end of the turn that started the work.
func (p *proc) clock() time.Duration {
	p.clockAt = max(p.clockAt, p.localNow())
	return p.clockAt
}

func (p *proc) instant() cluster.Instant {
	mono := time.Duration(float64(p.w.now) * (1 + p.drift))
	return cluster.Instant{Mono: mono, UnixMs: epochMs + int64((mono+p.skew+p.step)/time.Millisecond)}
}

// clusterMs returns the Unix time that the running node would give to a new entry.
func (p *proc) clusterMs() int64 { return p.node.Corrected(p.instant()).UnixMs }

const epochMs = 1_700_000_000_000

// turnCost is the virtual time that one iteration of the event loop takes, excluding fsync and requests.
const turnCost = 20 * time.Microsecond

// idleMax is the number of consecutive event-loop turns without input or sleep after which a node counts as spinning.
// The largest values need 2400 turns, two for each fragment.
const idleMax = 5000

func (p *proc) post(f func()) {
	if p == p.w.outside {
		p.w.at(p.w.now, f)
		return
	}
	p.posts = append(p.posts, f)
	p.kick(p.w.now)
}

// background simulates a background goroutine. It runs work later, without blocking the event loop, and then posts
// done to the loop.
func (p *proc) background(work, done func()) {
	if p.w.cache != nil { // The work may write a slowState.
		p.inTask(work, done)
		return
	}

	p.after(between(p.rand, 10*time.Microsecond, 3*time.Millisecond)+p.w.deep.lag(), func() {
		if p.w.now < p.disk.hangsTo { // a repair may end the stall earlier
			p.after(20*time.Millisecond, func() { p.background(work, done) })
			return
		}
		base := p.fs.SyncTime()
		work()
		took := p.fs.SyncTime() - base
		// The background work's fsync time must not count as time of the event loop.
		p.syncBase += took
		if !p.disk.failed { // The node must stop in its next turn.
			took += p.w.deep.lag()
		}
		p.after(took, func() { p.post(done) })
	})
}

// kick schedules a turn of the event loop at the given time, or as soon afterwards as the process is free.
func (p *proc) kick(at time.Duration) {
	at = max(at, p.busyUntil, p.w.now)
	if at >= p.turnAt || p.node == nil {
		return
	}
	p.turnAt = at
	p.w.at(at, p.wake)
}

// wakeUp runs the scheduled turn of the event loop, unless that turn has already run.
func (p *proc) wakeUp() {
	if p.turnAt <= p.w.now {
		p.turnAt = never
		p.turn()
	}
}

func (p *proc) pause(d time.Duration) {
	p.paused++
	p.w.after(d, func() { p.w.faults.unlessHeld(p.resume) })
}

func (p *proc) resume() {
	if p.paused > 0 {
		p.paused--
		p.kick(p.w.now)
		p.wakeTasks()
	}
}

// turn runs one iteration of the event loop, as cluster/node.Serve does. It handles posted functions, socket events
// and client requests, and then calls the node's Turn method.
func (p *proc) turn() {
	if p.paused > 0 || p.node == nil {
		return
	}

	w := p.w
	generation := p.generation
	p.inTurn = true
	p.syncBase = p.fs.SyncTime()
	p.cpuTime = 0
	news := len(p.posts) + len(p.heard)
	w.trace.mix(uint64(w.now)<<8 + uint64(p.i))

	if p.core != nil {
		p.core.Begin(p.instant())
	}
	p.forget()
	p.runPosts()
	// A posted function may have stopped or restarted the process.
	if p.generation != generation {
		return
	}

	p.hear()
	p.gather()
	turn := p.node.Turn
	if p.core != nil {
		turn = p.core.Turn
	}
	wake, err := turn(p.instant())
	if err == nil && p.disk.failed {
		w.failf("node %d goes on after a failed sync of its log", p.i)
	}
	if err != nil {
		p.turnFailed(err)
		return
	}

	p.node.Flush()
	p.busyUntil = p.localNow() + turnCost + p.turnDelay
	p.inTurn = false

	p.idle++
	if news > 0 || wake > p.instant().Mono {
		p.idle = 0
	} else if p.idle > idleMax {
		w.failf("node %d asks for turns again and again, and has nothing to do", p.i)
	}

	// The node gives the time by its own drifting clock, and kick expects the time of the simulation.
	p.kick(time.Duration(float64(wake) / (1 + p.drift)))
	if p.waits() {
		p.kick(w.now)
	}
	p.wakeTasks()
	p.observe()
}

// waits reports whether the process has pending work that needs another turn of the event loop without a new event.
func (p *proc) waits() bool {
	for g := uint32(1); g <= p.w.groups; g++ {
		if len(p.waiting[g]) > 0 && p.node.InFlight(g) < inFlightMax {
			return true
		}
	}
	return len(p.posts) > 0 || len(p.heard) > 0
}

// runPosts runs the functions that were posted to the loop, until the process ends.
func (p *proc) runPosts() {
	posts := p.posts
	generation := p.generation
	p.posts = p.spare.posts[:0]
	p.spare.posts = nil
	for i, f := range posts {
		f()
		if p.generation != generation {
			return
		}
		posts[i] = nil
	}
	p.spare.posts = posts
}

// hear handles pending socket events, for peer connections before client connections.
func (p *proc) hear() {
	heard := p.heard
	p.heard = p.spare.heard[:0]
	p.spare.heard = nil
	for _, peers := range [2]bool{true, false} {
		for _, s := range heard {
			if (s.other.p != p.w.outside) == peers {
				s.tell()
			}
		}
	}
	clear(heard)
	p.spare.heard = heard
}

func (p *proc) acceptPeer(s *socket) socketHandler {
	if link := p.node.Accept(s); link != nil {
		return link
	}
	return nil
}

// acceptClient passes a new client connection to node.Core, and returns its handler, or nil if it is rejected.
func (p *proc) acceptClient(s *socket) socketHandler {
	if conn := p.core.Accept(s, resp.Standalone); conn != nil {
		return conn
	}
	return nil
}

// turnFailed checks that a node stops only for a fault of its disk.
func (p *proc) turnFailed(err error) {
	switch {
	case p.w.forgets() && node.MustRestart(err):
		p.stop(false)
		p.start("join")
	case errors.Is(err, wal.ErrPowerCut) && p.disk.cut:
		p.powerCut()
	// A failed fsync may stop any node. A full disk may stop only a new node, which must not join without storing its
	// membership.
	case errors.Is(err, errSync), errors.Is(err, wal.ErrNoSpace) && p.disk.quota && p.stats.Number == 0:
		p.w.trace.add(p.i, "stopped", "%v", err)
		p.stop(p.rand.IntN(2) == 0)
		p.restartAfter(between(p.rand, 0, time.Second))
	default:
		p.w.failf("node %d stopped: %v", p.i, err)
	}
}

// observe runs after each event-loop turn, and reports the node's leaderships to the checkers. It refreshes the node's
// full status only at intervals, because that is slow.
func (p *proc) observe() {
	for g := uint32(1); g <= p.w.groups; g++ {
		if !p.has(g) {
			continue
		}
		term, leads := p.node.Leads(g)
		if leads {
			p.w.checkers[g-1].leads(p, term, p.node.Number)
		}
		if g == p.group() {
			p.noteLeadership(term, leads)
		}
		if g == p.group() && term > p.term {
			p.term = term
			if p.ambush != nil {
				p.ambush()
			}
		}
	}
	if p.w.now >= p.lookAt {
		p.look()
	}
}

func (p *proc) noteLeadership(term uint64, leads bool) {
	if p.ledTerm != 0 && p.ledTerm < p.w.checkers[p.group()-1].lastTerm {
		p.deposedAt = p.w.now
	}
	p.ledTerm = 0
	if leads {
		p.ledTerm = term
	}
}

const lookEvery = 100 * time.Millisecond

func (p *proc) look() {
	p.lookAt = p.w.now + lookEvery
	p.stats = p.node.Status()
	if p.ready() && len(p.node.Lost) == 0 {
		p.recordCaughtUp()
	}
	for i := range p.stats.Groups {
		g := &p.stats.Groups[i]
		p.w.noteVoters(g)
		if p.w.deep != nil {
			p.w.deep.members.check(p, g)
		}
		if g.Applied > g.Commit {
			p.w.failf("node %d group %d: applied %d beyond the commit index %d", p.i, g.Group, g.Applied, g.Commit)
		}
	}
}

// member reports whether the node is running, is not paused, and considers itself a member of the cluster.
func (p *proc) member() bool {
	isActive := p.node != nil && p.paused == 0
	isMember := p.stats.Number != 0 && !p.stats.Removed && !p.stats.Joining
	return isActive && isMember
}

// runs reports whether the process is running, and has a state machine for the given group.
func (p *proc) runs(group uint32) bool { return p.node != nil && p.machines[group] != nil }

func (p *proc) ready() bool { return p.member() && p.stats.Ready }
