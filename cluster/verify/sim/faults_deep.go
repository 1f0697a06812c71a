package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// This file has the faults and the operator's requests that only deep runs draw (deep.go).

// laggingKinds let a node fall behind in each possible way. Each kind is in half of the deep runs.
var laggingKinds = []fault{
	{"cut a machine off", 0, isolate},
	{"hold up the applying of entries", 0, holdApplies},
	{"let a disk hang", 0, hangDisk},
	{"stall a disk", 0, stallDisk},
	{"kill or destroy a node", 0, func(f *faults, r *rand.Rand) bool {
		return r.IntN(4) == 0 && destroyNode(f, r) || f.kill(r, f.any(r), r.IntN(2) == 0)
	}},
}

// timedKinds have checks that expect a cluster without other faults.
var timedKinds = []string{
	"cut the power of all machines, and of some for ever", "let syncs hang, and then cut the power",
	"kill a node that may fail, as the status says", "put back a disk from before its vote", "misdirect a write",
}

// disklessKinds are the kinds that suit a cluster in which only one node is in memory.
var disklessKinds = []string{
	"kill a process", "cut the power of a machine", "shut a process down", "pause a process", "break connections",
	"part the network in two", "stall one direction between two machines", "slow a path down", faultEach,
}

// deepKinds returns the kinds of faults from which a deep run draws its own.
func deepKinds(w *world) []fault {
	pool := slices.DeleteFunc(slices.Clone(kinds), func(k fault) bool {
		needsAllDisks := !slices.Contains(disklessKinds, k.name)
		return slices.Contains(timedKinds, k.name) || w.memoryNode != 0 && needsAllDisks
	})
	return append(pool, fault{"destroy a node at any time", 0, destroyNode}, fault{"close a node", 0, closeNode},
		fault{"swap the addresses of two nodes", 0, swapAddresses})
}

// isolate stalls all paths between one node and the other nodes.
func isolate(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	d := faultDuration(r)
	for _, o := range f.others(p) {
		f.stallBoth(p, o, d)
		if r.IntN(2) == 0 {
			f.laterUnlessBlocked(d/2, func() { f.w.net.snap(p, o, r) }) // The stalled entries never arrive.
		}
	}
	return true
}

// laterUnlessBlocked runs a later part of a fault after the delay d, unless no fault may begin at that time.
func (f *faults) laterUnlessBlocked(d time.Duration, do func()) {
	f.later(d, func() {
		if f.w.deep.mayInject() {
			do()
		}
	})
}

// holdApplies makes a node's state machines accept no entries, as a full backlog behind a slow command does.
func holdApplies(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if r.IntN(2) == 0 { // A node that is slow to apply entries often misses some, too.
		f.laterUnlessBlocked(faultDuration(r)/4, func() {
			f.victim = p
			isolate(f, r)
		})
	}
	p.heldApplies++
	f.lasts(faultDuration(r), func() {
		p.heldApplies = max(p.heldApplies-1, 0)
		p.kick(f.w.now)
	})
	return true
}

// connectHolds lets holdApplies take effect in the data groups.
func (p *proc) connectHolds(cfg *cluster.Config) {
	usual := cfg.Behind
	cfg.Behind = func(group uint32) (behind, full bool) {
		if usual != nil && group == p.group() {
			behind, full = usual(group)
		}
		return behind, full || group != 0 && p.heldApplies > 0
	}
}

// hangDisk makes a node's disk hang, while its event loop continues.
func hangDisk(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if p.isInMemory() || p.disk.hangs > 0 {
		return false
	}
	d := min(faultDuration(r), 2*time.Second)
	p.disk.hangs, p.disk.hangsTo = f.w.now, f.w.now+d
	f.lasts(d, func() { p.disk.hangs, p.disk.hangsTo = 0, 0 })
	return true
}

func takeAllSnapshots(f *faults, r *rand.Rand) bool {
	group := r.Uint32N(f.w.groups + 1)
	for _, p := range f.others() {
		if p.member() && p.has(group) {
			p.post(func() { p.node.Snapshot(group, func(error) {}) })
		}
	}
	return true
}

// removeAtAnyTime removes a member, whatever state the cluster is in. The node runs until it reports its removal.
func removeAtAnyTime(f *faults, r *rand.Rand) bool {
	return f.removeThrough(f.any(r), f.any(r))
}

// removeThrough asks the node via to remove the member p, unless the run could not continue without that member.
func (f *faults) removeThrough(p, via *proc) bool {
	d := f.w.deep
	shard := slices.DeleteFunc(f.others(), func(o *proc) bool { return o.shard != p.shard })
	wasRemovedLast := func(o *proc) bool {
		return len(d.removedIDs) > 0 && o.stats.NodeID == d.removedIDs[len(d.removedIDs)-1]
	}
	isBusy := func(o *proc) bool { return o.stats.Number == 0 || wasRemovedLast(o) && o != p }
	if !via.member() || len(shard) < 3 || p.stats.Number == 0 || f.mustKeepVotes() {
		return false
	}
	// If all nodes of a join list were empty at the same time, they would begin a second cluster.
	// Nor may the only remaining member be a destroyed one.
	if (!d.shrinks || len(f.w.retired) > 0) && slices.ContainsFunc(f.others(), isBusy) {
		return false
	}
	// An added shard without databases ends with its last member, but the checkers expect one log for each group.
	stays := func(o *proc) bool { return o != p && o.member() && !slices.Contains(d.removedIDs, o.stats.NodeID) }
	if p.shard != 0 && !slices.ContainsFunc(shard, stays) {
		return false
	}
	id := p.stats.NodeID
	d.removedIDs = append(d.removedIDs, id)
	f.change(via, func(done func(error)) { via.node.RemoveMember(id, done) })
	return true
}

// closeNode ends a process as a graceful shutdown does in its last step. The machine may then lose power.
func closeNode(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if !f.mayDie(p) || p.hasLatentFault() || p.disk.failed {
		return false
	}
	if err := p.node.Close(); err != nil {
		f.w.failf("node %d does not close: %v", p.i, err)
	}
	p.w.trace.add(p.i, "close", "")
	p.stop(!p.isInMemory() && r.IntN(2) == 0)
	p.restartAfter(between(r, 0, time.Second))
	return true
}

// readBackup reads a snapshot and the entries after it, as foxtail backup does. A backup may fail at any step.
func readBackup(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if !p.member() {
		return false
	}
	p.post(func() {
		p.node.OpenSnapshot(p.group(), func(info wal.SnapInfo, _ int64, err error) {
			at := wal.End{Term: info.Term, Index: info.Index}
			if err != nil {
				return
			}
			p.node.ReadSnapshot(p.group(), at, 0, int(info.FileBytes), func([]byte, error) {
				_, _ = p.node.EntriesAfter(p.group(), at, 1<<20)
			})
		})
	})
	return true
}

func destroyNode(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if !f.toleratesLoss() {
		return false
	}
	p.wipe()
	return true
}

// toleratesLoss reports whether any one node of a deep run may be destroyed now. Unlike mayLose, it does not require
// that the other nodes have caught up: no data is missing, and every node knows three living voters in each group.
func (f *faults) toleratesLoss() bool {
	w := f.w
	if w.deep == nil || w.mode.loses() || w.disaster || f.isChanging() {
		return false
	}
	var living []uint64
	for _, p := range f.others() {
		if p.node == nil {
			return false
		}
		p.look()
		if p.stats.Number == 0 || p.stats.Removed || p.leaving || p.lacks() || p.hasLatentFault() {
			return false
		}
		living = append(living, p.stats.Number)
	}

	isUnsure := func(m nodestatus.Member) bool { return m.Leaves || !slices.Contains(living, m.Number) }
	for _, p := range f.others() {
		isDemoted := func(m nodestatus.Member) bool { return m.NonVoter }
		if len(p.stats.Leaving) > 0 || len(p.node.Lost) > 0 || slices.ContainsFunc(p.stats.Members, isDemoted) {
			return false
		}
		for i := range p.stats.Groups {
			g := &p.stats.Groups[i]
			if len(g.Members) > 0 && votersIn(g) < 3 || slices.ContainsFunc(g.Members, isUnsure) {
				return false
			}
		}
	}
	return true
}

// swapAddresses kills two members, and restarts each at the address of the other, as a container runtime does that
// assigns the lowest free address. One of the two nodes returns seconds later.
func swapAddresses(f *faults, r *rand.Rand) bool {
	early := f.any(r)
	late := f.follower(r, early)
	if late == nil || !f.maySwapAddresses(early, late) {
		return false
	}
	late.crash(false)
	late.restartAfter(between(r, time.Second, 4*time.Second))
	f.restartAtAddressOf(early, late, r)
	return true
}

// maySwapAddresses reports whether two nodes may restart at each other's addresses. Both must be in the join list,
// because a node announces its former address until it finds itself in that list. All nodes must be members with a
// disk, because an empty node without a name would replace the member whose address it has got.
func (f *faults) maySwapAddresses(a, b *proc) bool {
	areListed := f.w.lists && a.i <= f.w.size && b.i <= f.w.size
	mayBeEmpty := func(p *proc) bool { return p.isInMemory() || p.stats.Number == 0 || p.stats.Removed }
	return areListed && !slices.ContainsFunc(f.others(), mayBeEmpty)
}

// restartAtAddressOf kills p, and soon starts it at the address of a stopped node, which gets the address of p.
func (f *faults) restartAtAddressOf(p, stopped *proc, r *rand.Rand) {
	p.crash(false)
	p.addr, stopped.addr = stopped.addr, p.addr
	f.w.trace.add(p.i, "swap", "addresses with node %d", stopped.i)
	p.restartAfter(between(r, 0, 100*time.Millisecond))
}
