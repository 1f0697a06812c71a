package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

var (
	cutFromLeaderKind = fault{"cut a follower from the leader only", 3, cutFromLeader}
	farBehindKind     = fault{"let a follower fall far behind", 3, fallBehind}
)

func init() { kinds = append(kinds, cutFromLeaderKind, farBehindKind) }

// heldKinds are the faults that can hold for as long as an audit takes. The other kinds consist of several timed acts.
var heldKinds = []fault{
	{"kill a process", 3, func(f *faults, r *rand.Rand) bool { return f.kill(r, f.likelyLeader(r), false) }},
	{"cut the power of a machine", 2, func(f *faults, r *rand.Rand) bool { return f.kill(r, f.likelyLeader(r), true) }},
	{"kill all processes but one", 2, killAllButOne},
	{"pause a process", 3, pause},
	{"pause the leader, cut it off, and resume it", 1, pauseAndCut},
	{"stall one direction between two machines", 2, stallOneWay},
	{"cut a machine off in one direction", 2, isolateOneWay},
	{"part the network in two", 4, partition},
	{"part the network into a chain", 1, chain},
	{"slow a path down", 1, slowPath},
	{"slow a disk down", 1, slowDisk},
	{"stall a disk until it is repaired", 4, stallDiskUntilRepaired},
	{"fill a disk", 3, fillDisk},
	{"fill the memory", 3, fillMemory},
	cutFromLeaderKind,
	farBehindKind,
}

// injectAudited injects the faults for one audit. Three times in four, it injects one or two faults that stay in
// effect throughout the audit. Otherwise it injects one fault of any kind.
func (f *faults) injectAudited(r *rand.Rand) {
	if f.holding = r.IntN(4) > 0; !f.holding {
		f.inject(f.n, r, kinds)
		return
	}
	for range pick(r, 1, 1, 2) {
		f.inject(f.n, r, heldKinds)
	}
}

// unlessHeld calls end, which ends a fault, now or after the audit that holds the fault.
func (f *faults) unlessHeld(end func()) {
	if f.holding {
		f.held = append(f.held, end)
		return
	}
	end()
}

// release ends the faults that an audit has held and not repaired.
func (f *faults) release() {
	held := f.held
	f.holding, f.held = false, nil
	f.endAll()
	for _, end := range held {
		end()
	}
}

// endsBy records that the given repair, made at any of the given nodes, ends the fault. It returns l.
func (l *lasting) endsBy(remedy audit.Remedy, at ...*proc) *lasting {
	l.remedy, l.at = remedy, at
	return l
}

// repair ends the faults of a node that a remedy helps against, and reports whether there were any.
func (f *faults) repair(p *proc, remedy audit.Remedy) (changed bool) {
	for _, l := range f.lasting {
		if !l.ended && l.remedy == remedy && slices.Contains(l.at, p) {
			changed = true
			f.end(l)
		}
	}
	if remedy == audit.FixNetwork && p.off { // to its peers, a machine without power looks like a network fault
		changed = true
		p.start("join")
	}
	return changed
}

func killAllButOne(f *faults, r *rand.Rand) (killed bool) {
	for _, p := range f.others(f.any(r)) {
		killed = f.kill(r, p, false) || killed
	}
	return killed
}

func cutFromLeader(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	p := f.follower(r, l)
	if p != nil {
		f.stallBoth(p, l, faultDuration(r))
	}
	return p != nil
}

// fallBehind makes a follower lag: it limits the bandwidth from the leader while clients write large values.
func fallBehind(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	p := f.follower(r, l)
	if p == nil {
		return false
	}
	path := f.w.net.path(l, p)
	path.bytesPerS = int64(8<<10 + r.IntN(8<<10))
	path.segments = true
	f.w.load.large = f.w.now + time.Second
	f.lasts(faultDuration(r), func() { f.w.net.fast(l, p) }).endsBy(audit.FixNetwork, l, p)
	return true
}

// stallTime is the longest time for which a disk stalls. The stall must be finite, because the simulator fixes the
// duration of a blocking fsync when the fsync begins.
const stallTime = 40 * time.Second

func stallDiskUntilRepaired(f *faults, r *rand.Rand) bool {
	return f.stallUntilRepaired(f.likelyLeader(r))
}

func (f *faults) stallUntilRepaired(p *proc) bool {
	if f.w.mode == Memory || p.node == nil || p.disk.hangs > 0 {
		return false
	}
	p.disk.hangs, p.disk.hangsTo = f.w.now, f.w.now+stallTime
	f.lasts(stallTime, func() {
		p.disk.hangsTo = 0
		f.w.runFor(max(p.busyUntil-f.w.now, 0) + 100*time.Millisecond) // until the waiting fsync has ended
		p.disk.hangs = 0
	}).endsBy(audit.FixDisk, p)
	return true
}

// fillMemory sets a maxmemory that no eviction can satisfy.
func fillMemory(f *faults, r *rand.Rand) bool {
	if !f.w.evicts || !f.w.isWhole() {
		return false
	}
	// A fault that has just begun may make the request fail. The audit then finds whatever state results.
	return auditedCluster{f.w, []*proc{f.any(r)}}.setMaxmemory(0, 1) == nil
}

// auditAbandoned stops all nodes, makes one a separate cluster, as every recovery of version 0.5 did, and starts one
// other node with its old directory. That node's status must not advise a start of the other old members, because they
// would form a second cluster.
func (w *world) auditAbandoned(r *rand.Rand) {
	f := w.faults
	f.awaitEnd()
	w.runFor(time.Second)
	for end := w.now + healLimit; w.now < end && !w.settled(); { // under load, followers catch up only briefly
		w.runFor(10 * time.Millisecond)
	}

	all := slices.Clone(w.procs[:w.size])
	if w.mode == Memory || w.shards {
		return
	}
	if !w.isWhole() || !w.settled() || len(w.voters()) < 3 {
		return
	}

	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	survivor, returned := all[0], all[1]
	w.trace.add(survivor.i, "disaster", "recover one node, and start node %d with its old directory", returned.i)
	f.injected["recover one node, and start an old member"]++

	f.strikeAll(f.others())
	disks := map[*proc]*wal.MemFS{}
	for _, p := range f.others(survivor) {
		p.recordRollback(diskLoss, always)
		p.off = false
		disks[p] = p.fs
	}

	survivor.recoverWith(cluster.OpenCopy)
	survivor.start("")
	w.until("the recovered node serves", healLimit, survivor.ready)

	returned.start("join")
	w.audit(returned)

	// An old member that still has its old disk after the audit must rejoin as a new node.
	for _, p := range f.others(survivor) {
		if p.fs == disks[p] {
			p.wipe()
		}
	}
	w.runFor(w.opt.Faulty / 2)
}
