package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
)

// Faults after which a group may have an even number of voters.
const (
	faultRemove = "remove a node"
	faultReturn = "start a removed node with its old directory"
	faultVote   = "take or give a vote"
	faultEach   = "restart one node after the other"
)

// kinds lists the faults of the random fault phase, each with its relative frequency.
var kinds = []fault{
	{"kill a process", 6, func(f *faults, r *rand.Rand) bool { return f.kill(r, f.likelyLeader(r), false) }},
	{"cut the power of a machine", 6, func(f *faults, r *rand.Rand) bool { return f.kill(r, f.likelyLeader(r), true) }},
	{"cut the power in the middle of a change of the disk", 8, cutLater},
	{"cut the power in the middle of a start", 3, cutAtStart},
	{"kill every process", 1, killAll},
	{"cut the power of all machines, and of some for ever", 4, loseSomeWithPower},
	{"set all clocks back, take snapshots, and kill every process", 3, snapshotsAndKill},
	{"shut a process down", 2, shutDown},
	{"pause a process", 6, pause},
	{"pause the leader, cut it off, and resume it", 3, pauseAndCut},
	{"kill voters in an election", 4, killVoters},
	{"kill voters between two candidates", 4, twoCandidates},
	{"move leadership away and back behind a stall", 6, awayAndBack},
	{"hold up what a leader tells a follower", 7, holdLeaderUp},
	{"stall one direction between two machines", 6, stallOneWay},
	{"cut a machine off in one direction", 4, isolateOneWay},
	{"part the network in two", 6, partition},
	{"part the network into a chain", 2, chain},
	{"let the network flap", 2, flap},
	{"break connections", 8, breakConnections},
	{"slow a path down", 4, slowPath},
	{"slow a disk down", 4, slowDisk},
	{"stall a disk", 4, stallDisk},
	{"let syncs hang, and then cut the power", 6, hangAndCut},
	{"fail a sync", 3, failSync},
	{"fill a disk", 3, fillDisk},
	{"damage a disk", 3, damageDisk},
	{"damage the log of a write's holder", 3, damageHolder},
	{"misdirect a write", 2, misdirectWrite},
	{"break the connections of clients", 4, breakClients},
	{"stall the connections of clients", 4, stallClients},
	{"set a clock", 4, setClock},
	{"set a leader's clock years ahead or back", 3, wrongByYears},
	{"set a leader's clock seconds ahead or back", 3, wrongBySeconds},
	{faultReturn, 3, removedReturns},
	{"transfer leadership", 5, transferLeader},
	{"take a snapshot", 3, takeSnapshot},
	{"kill scripts", 6, killScripts},
	{"replace a node's disk", 5, replaceNode},
	{"put back an old copy of a disk", 4, oldCopy},
	{"put back a disk from before its vote", 3, oldVote},
	{faultRemove, 3, removeNode},
	{faultVote, 3, vote},
	{"add a node", 3, addNode},
	{"change addresses", 3, changeAddresses},
	{faultEach, 3, restartEach},
}

// cutLater schedules a power failure or a process kill for a randomly chosen future write, fsync or rename of one
// node.
func cutLater(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	if p.node == nil || f.w.mode == Memory || p.disk.cut {
		return false
	}
	p.disk.cut, p.disk.cutKill = true, r.IntN(3) == 0
	p.fs.CutPowerAfter(r.IntN(pick(r, 5, 50, 400)))
	return true
}

// cutAtStart cuts the power of a machine again while it recovers.
func cutAtStart(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if p.node == nil || f.w.mode == Memory {
		return false
	}
	p.crash(true)
	changes := r.IntN(pick(r, 4, 40))
	p.after(between(r, 0, time.Second), func() {
		if !f.stopped {
			p.disk.cut, p.disk.cutKill = true, false
			p.fs.CutPowerAfter(changes)
			p.start("join")
		}
	})
	return true
}

func killAll(f *faults, r *rand.Rand) bool {
	if f.w.mode == Memory {
		return false
	}
	power := r.IntN(2) == 0
	for _, p := range f.w.procs {
		if p.node != nil {
			p.crash(power)
			p.restartAfter(between(r, 0, time.Second))
		}
	}
	return true
}

// loseSomeWithPower cuts the power of all machines during writes. A minority loses its disks permanently. The
// remaining nodes have all acknowledged writes, and must elect leaders without that minority.
func loseSomeWithPower(f *faults, r *rand.Rand) bool {
	// A shard may have only one node. With mixed fsync modes, a survivor may lose entries that only a destroyed node
	// had.
	suitsRun := f.w.mode != Memory && !(f.w.shards && f.w.size == 1) && !f.w.mixed
	if !suitsRun || len(f.others()) < 3 {
		return false
	}
	if f.striking {
		return false // Old copies can cost a survivor its vote, and the destroyed nodes would then leave no quorum.
	}

	const calm, limit = 2 * time.Second, 5 * time.Second
	f.endAll()
	f.alone = f.w.now + calm + limit
	end := f.w.now + calm
	f.whenTrue(func() bool {
		f.at = f.w.now // keeps the clients at the full request rate
		return f.w.now > end || f.mayLose(f.any(r)) && len(f.w.voters()) >= 3
	}, func() {
		if f.stopped || f.w.now > end {
			return
		}

		all := f.others()
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		lost := (len(f.w.voters()) - 1) / 2
		f.w.load.rush(all[lost], r, 100*time.Millisecond)
		f.w.load.large = f.w.now + 100*time.Millisecond

		// Each machine loses power at one of its next few disk operations, while large writes are under way.
		f.later(70*time.Millisecond, func() {
			for _, p := range all {
				p.disk.cut, p.disk.cutKill = true, false
				p.fs.CutPowerAfter(r.IntN(6))
			}
		})
		f.later(100*time.Millisecond, func() { f.restartSurvivors(r, all[:lost], all[lost:], limit) })
	})
	return true
}

// restartSurvivors cuts the power of both sets of nodes, and restarts only the survivors (left). The run fails unless
// they elect leaders within the limit. The lost nodes then rejoin with empty disks.
func (f *faults) restartSurvivors(r *rand.Rand, lost, left []*proc, limit time.Duration) {
	for _, p := range lost {
		p.crash(true)
	}
	for _, p := range left {
		if p.node != nil || !p.off { // also a machine whose process was being updated
			p.crash(true)
		}
		p.restartAfter(between(r, 0, time.Second))
	}
	led := false
	f.later(limit, func() {
		if !led {
			f.w.failf("liveness: no leader without node %d\n%s", lost[0].i, f.w.describe())
		}
	})
	f.whenTrue(f.w.led, func() {
		led = true
		if !f.stopped {
			for _, p := range lost {
				p.wipe()
			}
		}
	})
}

// snapshotsAndKill sets all clocks back, takes snapshots, and kills every process. Usually no client writes after the
// snapshot, so the next leader can learn the log's latest timestamp only from its snapshot.
func snapshotsAndKill(f *faults, r *rand.Rand) bool {
	if f.w.mode == Memory || f.w.disaster {
		return false
	}
	back := between(r, 0, time.Minute)
	silence := time.Duration(r.IntN(4)) * 50 * time.Millisecond
	if silence > 0 {
		f.w.load.hush = f.w.now + silence + 50*time.Millisecond
	}
	f.later(silence, func() {
		for _, p := range f.w.procs {
			p.skew -= back
			if p.member() {
				p.post(func() { p.node.Snapshot(1, func(error) {}) })
			}
		}
		f.later(between(r, time.Millisecond, 30*time.Millisecond), func() { killAll(f, r) })
	})
	return true
}

func shutDown(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	if !f.mayDie(p) {
		return false
	}
	p.leaving = true
	if f.w.deep != nil { // A real process always announces its shutdown first.
		p.post(func() { p.node.PrepareStop() })
	}
	p.post(func() { p.node.Shutdown() })
	f.replace(p, between(r, 0, 2*time.Second))
	return true
}

// replace kills and restarts a process that is shutting down, which would otherwise never serve clients again. It
// waits for the delay d, and then until the cluster can tolerate the kill.
func (f *faults) replace(p *proc, d time.Duration) {
	p.after(d, func() {
		// A node that has handed over its vote is never settled, so the node's own verdict counts too.
		if p.staysForReceipts() || !f.mayDie(p) && (f.w.deep == nil || !p.mayEnd()) {
			f.replace(p, 100*time.Millisecond)
			return
		}
		p.crash(false)
		p.restartAfter(between(p.rand, 0, time.Second))
	})
}

// staysForReceipts reports whether a stopping process must first record the delivery of its pops, as a graceful
// shutdown does. A kill before that repeats a job, so it is a fault, and must not happen in the calm phase. The wait
// ends at the latest when the last pop is too old for a receipt.
func (p *proc) staysForReceipts() bool {
	return p.w.calm != 0 && p.core != nil && p.core.Server().OwesReceipts() && p.core.Server().HasRecentPops()
}

// mayEnd reports whether the process of a node that has prepared to stop may end now.
func (p *proc) mayEnd() bool {
	return p.node.MayStop() && !p.w.excuseIf(lastVotersSpared, p.hasIrreplaceableVote() || p.hasNoSuccessor())
}

// hasNoSuccessor reports whether p is the only in-memory voter, another voter has lost its data, and the nodes that
// could take the vote of p are stopping too. The end of p would then be a second loss.
func (p *proc) hasNoSuccessor() bool {
	others := p.w.faults.others(p)
	isStopping := func(o *proc) bool { return o.node != nil && o.leaving }
	keepsRunning := func(o *proc) bool { return o.node != nil && !o.leaving }
	if p.i != p.w.memoryNode || !slices.ContainsFunc(others, isStopping) || slices.ContainsFunc(others, keepsRunning) {
		return false
	}

	p.look()
	isOwnVote := func(m nodestatus.Member) bool { return m.Voter && m.Number == p.stats.Number }
	isLostVote := func(m nodestatus.Member) bool {
		return m.Voter && !slices.ContainsFunc(p.w.procs, func(o *proc) bool { return o.stats.Number == m.Number })
	}
	return slices.ContainsFunc(p.stats.Groups, func(g nodestatus.Group) bool {
		return slices.ContainsFunc(g.Members, isOwnVote) && slices.ContainsFunc(g.Members, isLostVote)
	})
}

// hasIrreplaceableVote reports whether p is in memory and one of at most two voters, in the view of p or of a node that
// p cannot reach. Such a node does not wait if it is cut off from the other voter, and its end is then beyond the
// cluster's fault tolerance.
func (p *proc) hasIrreplaceableVote() bool {
	needsVote := func(g nodestatus.Group) bool {
		voters := slices.DeleteFunc(slices.Clone(g.Members), func(m nodestatus.Member) bool { return !m.Voter })
		isOwn := func(m nodestatus.Member) bool { return m.Number == p.stats.Number }
		return len(voters) <= 2 && slices.ContainsFunc(voters, isOwn) || p.isNeededOutgoingVoter(g)
	}
	return p.isInMemory() && slices.ContainsFunc(p.w.faults.others(), func(o *proc) bool {
		if o.node != nil {
			o.look()
		}
		isUnreachable := o.node == nil || o.paused > 0 || p.w.net.isStalled(p, o)
		return (o == p || isUnreachable) && slices.ContainsFunc(o.stats.Groups, needsVote)
	})
}

func pause(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	if p.node == nil {
		return false
	}
	p.pause(faultDuration(r))
	return true
}

// pauseAndCut pauses and isolates the leader, so that the other nodes elect a new leader. When the old leader resumes,
// clients are still connected to it. With five voters, a follower may be paused and isolated along with the old
// leader, and then asks the old leader to confirm reads.
func pauseAndCut(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	if l == nil {
		return false
	}
	d := between(r, time.Second, 3*time.Second)
	minority := []*proc{l}
	if len(f.w.voters()) >= 5 && r.IntN(2) == 0 {
		if p := f.follower(r, l); p != nil {
			minority = append(minority, p)
			f.w.load.rush(p, r, d)
		}
	}
	for _, cut := range minority {
		cut.pause(d)
		for _, p := range f.others(minority...) {
			f.stallBoth(p, cut, d+between(r, 0, time.Second))
		}
	}
	return true
}

// killVoters isolates the leader to force an election. Each other node crashes just after it enters the new term and
// votes, and restarts at once. Some vote requests are delayed until much later.
func killVoters(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	if l == nil || f.w.mode == Memory {
		return false
	}
	d := between(r, time.Second, 3*time.Second)
	for _, p := range f.others(l) {
		f.stallBoth(p, l, d)
		f.ambush(p, d, func() { f.dieWithVote(r, p) })
		for _, o := range f.others(l, p) {
			if r.IntN(2) == 0 {
				from := between(r, 300*time.Millisecond, d)
				late := between(r, 300*time.Millisecond, 1200*time.Millisecond)
				f.stallLater(from, o, p, late)
			}
		}
	}
	return true
}

// twoCandidates tries to make voters vote twice in one term. It isolates the leader, and crashes some voters just
// after they have voted. After their restart, these voters hear only the old leader, which asks for votes in the same
// term.
func twoCandidates(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	if l == nil || f.w.mode == Memory {
		return false
	}

	others := slices.DeleteFunc(f.others(l), func(p *proc) bool { return !p.member() })
	f.maybeBlockFaults(r, 2500*time.Millisecond)
	d := between(r, 3*time.Second, 5*time.Second)

	candidate := false
	die := len(others) / 2
	for _, p := range others {
		in, out := f.stallFor(l, p, d), f.stallFor(p, l, d)
		f.ambush(p, d, func() {
			if !candidate { // the first node that enters the new term is the candidate
				candidate = true
				return
			}
			die--
			if die < 0 {
				return
			}

			for _, o := range others {
				if o != p {
					f.stallFor(o, p, 2*time.Second)
				}
			}
			f.dieWithVote(r, p)
			f.w.after(between(r, 0, 300*time.Millisecond), func() { f.end(in); f.end(out) })
		})
	}
	return die > 0
}

// ambush runs the callback once if p enters a new Raft term within the duration d.
func (f *faults) ambush(p *proc, d time.Duration, do func()) {
	p.ambush = func() {
		p.ambush = nil
		do()
	}
	f.lasts(d, func() { p.ambush = nil })
}

// dieWithVote ends a process that has just entered a term, and starts it again soon.
func (f *faults) dieWithVote(r *rand.Rand, p *proc) {
	p.after(between(r, 0, 3*time.Millisecond), func() {
		if !f.stopped {
			p.crash(true)
			p.restartAfter(between(r, 0, 20*time.Millisecond))
		}
	})
}

// awayAndBack transfers leadership to another node and back. Meanwhile it delays one follower's messages to the
// original leader, so that they arrive when that node leads in a later term.
func awayAndBack(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	p := f.follower(r, l)
	to := f.follower(r, l, p)
	if to == nil || !slices.Contains(f.w.voters(), to.stats.Number) {
		return false
	}
	away := between(r, 50*time.Millisecond, 400*time.Millisecond)
	back := away + between(r, 100*time.Millisecond, time.Second)
	over := back + between(r, 10*time.Millisecond, time.Second)
	f.maybeBlockFaults(r, over)
	f.w.load.rush(p, r, 600*time.Millisecond)
	f.stallFor(p, l, over)
	f.transferAfter(away, l, to)
	f.transferAfter(back, to, l)
	return true
}

// others returns all nodes that were ever started, except the given nodes.
func (f *faults) others(but ...*proc) (ps []*proc) {
	for _, p := range f.w.procs {
		if p.used && !slices.Contains(but, p) {
			ps = append(ps, p)
		}
	}
	return ps
}

// follower returns a random member other than the given nodes, which usually include the leader. It returns nil if
// there is no such member, or if one of the given nodes is nil.
func (f *faults) follower(r *rand.Rand, but ...*proc) *proc {
	members := slices.DeleteFunc(f.others(but...), func(p *proc) bool { return !p.member() })
	if slices.Contains(but, nil) || len(members) == 0 {
		return nil
	}
	return pick(r, members...)
}

// holdLeaderUp stalls the leader's messages to one follower up to four times, each time too briefly to cause an
// election. Meanwhile many clients pipeline requests to that follower.
func holdLeaderUp(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	p := f.follower(r, l)
	if p == nil {
		return false
	}
	f.maybeBlockFaults(r, time.Second)
	f.w.load.rush(p, r, time.Second)
	at := time.Duration(0)
	for range 1 + r.IntN(4) {
		at += between(r, 50*time.Millisecond, 300*time.Millisecond)
		d := between(r, 10*time.Millisecond, 250*time.Millisecond)
		f.stallLater(at, l, p, d)
	}
	return true
}

func (f *faults) transferAfter(d time.Duration, from, to *proc) {
	f.w.after(d, func() {
		if from.member() && to.member() {
			id := to.stats.NodeID
			from.post(func() {
				from.node.Transfer(1, id, func(err error) {
					f.w.trace.add(to.i, "transfer", "from node %d: %v", from.i,
						err)
				})
			})
		}
	})
}

func slowDisk(f *faults, r *rand.Rand) bool {
	f.slowSyncs(f.likelyLeader(r), between(r, 5*time.Millisecond, 150*time.Millisecond), faultDuration(r))
	return true
}

// slowSyncs adds a random delay to each sync of a node for the duration d.
func (f *faults) slowSyncs(p *proc, delayMax, d time.Duration) {
	p.disk.slow = delayMax
	f.lasts(d, func() { p.disk.slow = 0 }).endsBy(audit.FixDisk, p)
}

// stallDisk makes one fsync of a node take up to four seconds, which blocks the node's event loop.
func stallDisk(f *faults, r *rand.Rand) bool {
	f.likelyLeader(r).disk.stall = between(r, 100*time.Millisecond, 4*time.Second)
	return true
}

func failSync(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	if f.w.mode == Memory || p.node == nil {
		return false
	}
	p.disk.failSync = true
	return true
}

func fillDisk(f *faults, r *rand.Rand) bool {
	return f.fill(f.likelyLeader(r), int64(r.IntN(64<<10)), faultDuration(r))
}

// fill limits the free space on a node's disk to the given number of bytes for the duration d.
func (f *faults) fill(p *proc, free int64, d time.Duration) bool {
	if f.w.mode == Memory || p.disk.quota {
		return false
	}
	fs := p.fs
	fs.SetQuota(fs.UsedBytes() + free)
	p.disk.quota = true
	f.hasFilled = true
	f.lasts(d, func() {
		fs.SetQuota(0)
		if p.fs == fs {
			p.disk.quota = false
		}
	}).endsBy(audit.FreeDisk, p)
	return true
}

// breakClients resets the connections between a node and its clients.
func breakClients(f *faults, r *rand.Rand) bool {
	if f.w.sessions {
		f.w.net.snap(f.likelyLeader(r), f.w.outside, r)
	}
	return f.w.sessions
}

// stallClients stalls one direction between a node and its clients, which delays either requests or replies.
func stallClients(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	if f.w.sessions && r.IntN(2) == 0 {
		f.stallFor(p, f.w.outside, faultDuration(r))
	} else if f.w.sessions {
		f.stallFor(f.w.outside, p, faultDuration(r))
	}
	return f.w.sessions
}

// setClock makes one node's wall clock jump. Runs with a disaster are exempt, because they tell histories apart by
// their timestamps.
func setClock(f *faults, r *rand.Rand) bool {
	if f.w.disaster {
		return false
	}
	p := f.likelyLeader(r)
	d := between(r, 0, pick(r, 100*time.Millisecond, 5*time.Second, time.Hour))
	isWrong := func(o *proc) bool { return o != p && o.skew.Abs() > 5*time.Second }
	if f.w.shards && f.w.size == 1 || slices.ContainsFunc(f.w.procs, isWrong) {
		// Keep the jump small if the node may be cut off, or if correct clocks may lack a majority. A large jump could
		// then reach the log, and an operator would have to set the time back.
		d = min(d, 5*time.Second)
	}
	if r.IntN(2) == 0 {
		d = -d
	}
	p.skew += d
	f.w.skewMax = max(f.w.skewMax, p.skew)
	return true
}

func transferLeader(f *faults, r *rand.Rand) bool {
	p, to := f.any(r), f.any(r)
	if !p.member() || !to.member() {
		return false
	}
	g := uint32(r.IntN(int(f.w.groups) + 1))
	id := to.stats.NodeID
	if r.IntN(3) == 0 {
		id = ""
	}
	p.post(func() { p.node.Transfer(g, id, func(error) {}) })
	return true
}

func takeSnapshot(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if !p.member() {
		return false
	}
	g := uint32(r.IntN(int(f.w.groups) + 1))
	p.post(func() { p.node.Snapshot(g, func(error) {}) })
	return true
}

// killScripts kills whatever script a node is running, again and again. The kills are not forced, so none may leave a
// script half done.
func killScripts(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	end := f.w.now + faultDuration(r)
	var kill func()
	kill = func() {
		if p.core != nil && p.core.KillScript(false) {
			p.kick(f.w.now)
		}
		if f.w.now < end && !f.stopped {
			f.w.after(between(r, 0, time.Millisecond), kill)
		}
	}
	kill()
	return f.w.sessions
}

func replaceNode(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if !f.mayLose(p) {
		return false
	}
	p.wipe()
	return true
}

func removeNode(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if !f.mayLose(p) {
		return false
	}
	via := f.any(r)
	id := p.stats.NodeID
	f.change(via, func(done func(error)) { via.node.RemoveMember(id, done) })
	return true
}

// vote asks a random member to promote or demote a random member, and reports whether the request was made.
func vote(f *faults, r *rand.Rand) bool {
	p, via := f.any(r), f.any(r)
	if !p.member() || !via.member() {
		return false
	}
	id := p.stats.NodeID
	give := r.IntN(2) == 0
	if !give && (len(f.w.votersOf(p.group())) < 3 || f.mustKeepVotes()) { // the next restart could lose the quorum
		return false
	}
	f.change(via, func(done func(error)) {
		if give {
			via.node.Promote(id, done)
		} else {
			via.node.Demote(id, done)
		}
	})
	return true
}

func addNode(f *faults, r *rand.Rand) bool {
	if f.w.deep.testsRemoval() { // A learner would take the vote of the removed node.
		return false
	}
	for _, p := range f.w.procs {
		if !p.used {
			p.start("join")
			return true
		}
	}
	return false
}
