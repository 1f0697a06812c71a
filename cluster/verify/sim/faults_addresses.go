package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

// addresses returns the client addresses of the initial nodes, which every node uses as its join list.
func (w *world) addresses() (list []string) {
	for _, p := range w.procs[:w.size] {
		list = append(list, p.addr.Client())
	}
	return list
}

// startWithJoinList starts the initial nodes in random order, all with the same join list. Some nodes lose their disks
// before the cluster has formed.
func (w *world) startWithJoinList() {
	r := w.rng("start", 0)
	for _, p := range w.procs[:w.size] {
		w.after(between(r, 0, time.Second), func() { p.start("join") })
		if w.size > 1 && r.IntN(4) == 0 {
			w.after(between(r, time.Second, 1500*time.Millisecond), func() {
				if !p.member() && p.node != nil && p.node.Joining() {
					p.replaceDisk()
					p.start("join")
				}
			})
		}
	}
	w.runFor(1500 * time.Millisecond)
}

// ask simulates a request from one node to another node's client port, and passes the reply or error to done.
func (n *network) ask(from *proc, addr string, q cluster.Question, body []byte, done func([]byte, error)) {
	generation := from.generation
	over := false
	finish := func(reply []byte, err error) {
		if !over && from.generation == generation {
			over = true
			from.post(func() { done(reply, err) })
		}
	}
	n.w.after(dialTimeout, func() { finish(nil, errTimeout) })

	for _, to := range n.w.procs {
		if to.addr.Client() != addr {
			continue
		}
		n.w.after(n.delay(from, to), func() {
			switch {
			case to.off || n.path(from, to).stalls > 0:
				return
			case to.node == nil:
				n.w.after(n.delay(to, from), func() { finish(nil, syscall.ECONNREFUSED) })
				return
			}

			asked := to.generation
			to.post(func() {
				to.node.Answer(q, body, func(reply []byte, err error) {
					if to.generation == asked && n.path(to, from).stalls == 0 {
						n.w.after(n.delay(to, from), func() { finish(reply, err) })
					}
				})
			})
		})
		return
	}
	finish(nil, errors.New("no such host"))
}

// changeAddresses restarts one, two or all nodes at new addresses. The nodes that keep running are not told the new
// addresses.
//
// If a power failure can lose entries, an empty node keeps its address until it has replaced its former member. Nothing
// else tells the voters that this member's log is gone, so they would rightly wait for it after the next power failure.
func changeAddresses(f *faults, r *rand.Rand) bool {
	if !f.w.lists || f.w.mode == Memory {
		return false
	}
	moves := f.others()
	r.Shuffle(len(moves), func(i, j int) { moves[i], moves[j] = moves[j], moves[i] })
	moves = moves[:pick(r, 1, min(2, len(moves)), len(moves))]
	moves = slices.DeleteFunc(moves, func(p *proc) bool {
		return f.w.excuseIf(emptyNodeKeepsAddress, f.w.forgets() && p.stats.Number == 0)
	})
	for _, p := range moves {
		p.crash(false)
		p.moves++
		p.addr.Host = fmt.Sprintf("n%d-%d", p.i, p.moves)
	}
	for _, p := range moves {
		p.restartAfter(between(r, 0, time.Second))
	}
	return true
}

// restartEach performs a rolling restart, and waits for each node to serve clients before it stops the next node. The
// cluster must keep its quorum, even in in-memory mode.
func restartEach(f *faults, r *rand.Rand) bool {
	if f.isChanging() {
		return false
	}
	if f.w.mode == Memory && r.IntN(2) == 0 {
		return restartVoters(f, r)
	}

	all := f.others()
	for _, p := range all {
		if len(f.w.votersOf(p.group())) < 3 {
			return false
		}

		isServing := p.member() && !p.leaving && p.node.MayServe()
		if !isServing {
			return false
		}
	}

	f.changing++ // prevents faults that lose data during the restarts
	f.restarting = true
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	f.restartNext(all)
	return true
}

// restartNext gracefully restarts the first node in left, and continues with the rest once that node serves again. An
// empty list ends the rolling restart.
func (f *faults) restartNext(left []*proc) {
	if len(left) == 0 || f.stopped || left[0].node == nil {
		f.changing--
		f.changedAt = f.w.now
		f.restarting = false
		return
	}
	p := left[0]
	p.post(func() { p.node.PrepareStop() })
	f.whenTrue(func() bool { return p.node == nil || p.mayEnd() }, func() {
		if p.node != nil && !p.mayEnd() { // fault injection has stopped, and the cluster still needs p
			p.post(func() { p.node.AbortStop() })
			f.restartNext(nil)
			return
		}
		if p.node != nil {
			p.crash(false)
		}
		p.start("join")
		f.whenTrue(func() bool { return p.node != nil && p.node.MayServe() }, func() { f.restartNext(left[1:]) })
	})
}

// restartVoters demotes nodes of an in-memory cluster until two voters remain, and then performs a rolling restart.
// The quorum needs each of the two voters until that voter has handed over its vote. Other faults are blocked
// meanwhile, because the handover needs both voters.
func restartVoters(f *faults, r *rand.Rand) bool {
	if f.w.shards {
		return false
	}
	f.whenCalm(func() {
		f.changing++
		f.restarting = true
		f.changedAt = f.w.now
		f.blockFaultsWhile(func() bool { return f.restarting })
		all := f.others()
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		f.demote(all)
	})
	return true
}

// demote demotes one voter at a time until at most two remain, and then starts a rolling restart of the given nodes.
func (f *faults) demote(all []*proc) {
	l := f.w.leader(1)
	voters := f.w.voters()
	i := slices.IndexFunc(all, func(p *proc) bool { return slices.Contains(voters, p.stats.Number) })
	if f.stopped || l != nil && len(voters) <= 2 {
		f.restartNext(all)
		return
	}
	if i >= 0 && f.changing == 1 && f.w.now-f.changedAt > 300*time.Millisecond {
		id := all[i].stats.NodeID
		f.change(l, func(done func(error)) { l.node.Demote(id, done) })
	}
	f.w.after(50*time.Millisecond, func() { f.demote(all) })
}

// blockFaultsWhile lets no other fault begin as long as a condition holds.
func (f *faults) blockFaultsWhile(holds func() bool) {
	if f.stopped || !holds() {
		return
	}
	f.alone = max(f.alone, f.w.now+100*time.Millisecond)
	f.w.after(50*time.Millisecond, func() { f.blockFaultsWhile(holds) })
}

// whenTrue polls a condition, and runs the callback once the condition holds or fault injection has stopped.
func (f *faults) whenTrue(holds func() bool, do func()) {
	f.w.after(20*time.Millisecond, func() {
		if holds() || f.stopped {
			do()
		} else {
			f.whenTrue(holds, do)
		}
	})
}
