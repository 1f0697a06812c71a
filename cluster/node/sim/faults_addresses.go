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

// addresses returns the list that all nodes have in their configuration.
func (w *world) addresses() (list []string) {
	for _, p := range w.procs[:w.size] {
		list = append(list, p.addr.Client())
	}
	return list
}

// startAlike starts all nodes in any order, with the same list. Some lose their disks before
// there is a cluster.
func (w *world) startAlike() {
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

// ask brings a question to the clients' port of a node, and its reply back.
func (n *network) ask(from *proc, addr string, q cluster.Question, body []byte, done func([]byte, error)) {
	generation, over := from.generation, false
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

// changeAddresses restarts one node, some, or all, at new addresses. Only the nodes that
// restart know them.
func changeAddresses(f *faults, r *rand.Rand) bool {
	if !f.w.lists || f.w.mode == Memory {
		return false
	}
	moves := f.others()
	r.Shuffle(len(moves), func(i, j int) { moves[i], moves[j] = moves[j], moves[i] })
	moves = moves[:pick(r, 1, min(2, len(moves)), len(moves))]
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

// restartEach restarts all nodes, as a script does that waits until each says that it serves
// clients. No majority may get lost, also in memory.
func restartEach(f *faults, r *rand.Rand) bool {
	if f.changing > 0 || f.w.now-f.changedAt < time.Second {
		return false
	}
	if f.w.mode == Memory && r.IntN(2) == 0 {
		return restartVoters(f, r)
	}
	all := f.others()
	for _, p := range all {
		if len(f.w.votersOf(p.group())) < 3 || !p.member() || p.leaving || !p.node.MayServe() {
			return false
		}
	}
	f.changing++ // nothing that can't be undone happens meanwhile
	f.restarting = true
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	f.restartNext(all)
	return true
}

func (f *faults) restartNext(left []*proc) {
	if len(left) == 0 || f.stopped || left[0].node == nil {
		f.changing--
		f.changedAt, f.restarting = f.w.now, false
		return
	}
	p := left[0]
	p.post(func() { p.node.PrepareStop() })
	f.whenTrue(func() bool { return p.node == nil || p.node.MayStop() }, func() {
		if p.node != nil && !p.node.MayStop() { // the faults have ended meanwhile, and the others need it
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

// restartVoters takes votes away until two are left, and then restarts all nodes in the same way, in memory. Each of
// the two is needed, until it has handed its vote over. No other fault comes meanwhile: without the other voter, nobody
// could take the vote.
func restartVoters(f *faults, r *rand.Rand) bool {
	if f.w.shards {
		return false
	}
	f.whenCalm(func() {
		f.changing++
		f.restarting, f.changedAt = true, f.w.now
		f.beAlone(func() bool { return f.restarting })
		all := f.others()
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		f.demote(all)
	})
	return true
}

// demote takes votes away, and goes on with the restarts.
func (f *faults) demote(all []*proc) {
	l, voters := f.w.leader(1), f.w.voters()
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

// beAlone lets no other fault begin as long as a condition holds.
func (f *faults) beAlone(holds func() bool) {
	if f.stopped || !holds() {
		return
	}
	f.alone = max(f.alone, f.w.now+100*time.Millisecond)
	f.w.after(50*time.Millisecond, func() { f.beAlone(holds) })
}

// whenTrue calls do as soon as a condition holds that is looked at now and then.
func (f *faults) whenTrue(holds func() bool, do func()) {
	f.w.after(20*time.Millisecond, func() {
		if holds() || f.stopped {
			do()
		} else {
			f.whenTrue(holds, do)
		}
	})
}
