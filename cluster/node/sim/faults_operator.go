package sim

import (
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
)

// recoverSurvivor permanently destroys all nodes except one survivor, whose log may be behind. An operator recovers
// the survivor, and new nodes join it.
func recoverSurvivor(f *faults, r *rand.Rand) bool {
	if f.isChanging() || f.w.now < f.alone || !f.w.settled() {
		return false
	}

	all := f.others()
	if f.w.lists { // the survivor must be in the join list, or new nodes would not find it
		all = f.w.procs[:f.w.size]
	}
	p := pick(r, all...)
	if slices.Equal(f.w.votersOf(p.group()), []uint64{p.stats.Number}) {
		return false // A sole voter keeps its quorum, and refuses a recovery.
	}

	f.changing++
	f.striking = true
	// The second factor lets the survivor stay up to date in half of the cases.
	behind := between(r, 0, time.Second) * time.Duration(r.IntN(2))
	for _, o := range f.others(p) {
		if behind > 0 {
			f.stallFor(o, p, behind)
		}
	}

	f.later(behind, func() {
		f.changing--
		f.changedAt = f.w.now
		f.strikeAll(f.others(p))
		for _, o := range f.others(p) {
			o.replaceDisk()
		}

		again := func() {
			f.striking = false
			for _, o := range f.others(p) {
				o.restartAfter(between(r, 0, 2*time.Second))
			}
		}
		if f.w.mode == Memory {
			p.recoverInMemory(again)
			return
		}

		p.crash(r.IntN(2) == 0)
		if p.recover() {
			p.start("")
		}
		again()
	})
	return true
}

// recoverOnDemotedVoter ends the one wait that outlasts all faults, as the log advises, and reports whether there was
// such a wait: a voter may have lost entries that only another voter has, which is a learner in its own view.
func (w *world) recoverOnDemotedVoter() bool {
	if w.allMembersTakeWrites() {
		return false
	}

	all := slices.DeleteFunc(w.faults.others(), func(p *proc) bool { return !p.member() })
	for _, p := range all {
		shard := slices.DeleteFunc(slices.Clone(all), func(o *proc) bool { return !o.has(p.group()) })
		if !p.isAwaitedLearner(shard) {
			continue
		}

		for _, o := range shard {
			o.crash(false)
		}
		p.recover()
		for _, o := range shard {
			if o != p {
				o.replaceDisk()
			}
			o.revive()
		}
		return true
	}
	return false
}

// recoverMetadataAfterLostEntries recovers the metadata group as the manual says, if most voters of a shard have lost
// entries, and so many metadata voters have discarded their newer logs that the other voters form no quorum.
func (w *world) recoverMetadataAfterLostEntries() {
	survivor := w.leader(1)
	if survivor == nil || !w.hasLostCommittedEntries() {
		return
	}

	metadata := survivor.of(0)
	discarded := 0
	for _, m := range metadata.Members {
		hasDiscardedLog := func(p *proc) bool {
			return p.node != nil && p.node.Joining() && len(p.stats.Asides) > 0 && p.addr == m.Addr
		}
		if m.Voter && slices.ContainsFunc(w.procs, hasDiscardedLog) {
			discarded++
		}
	}
	if discarded == 0 || 2*discarded < votersIn(metadata) {
		return
	}

	survivor.crash(false)
	survivor.recover()
	survivor.start("join")
}

// isAwaitedLearner reports whether p is a learner with the newest log of its shard, and a node that has lost entries
// must wait for p. That is so if the voters in that node's view include p, if at most half of them have lost entries,
// and if the intact voters without p are no quorum. In a joint configuration, the old voters can cause the wait too.
func (p *proc) isAwaitedLearner(shard []*proc) bool {
	own := p.of(p.group())
	ownEnd := wal.End{Term: own.LastTerm, Index: own.Last}
	isAsNew := func(o *proc) bool {
		g := o.of(own.Group)
		return o != p && !(wal.End{Term: g.LastTerm, Index: g.Last}).Less(ownEnd)
	}
	if own.Role != "learner" || slices.ContainsFunc(shard, isAsNew) {
		return false
	}

	needsLogOfLearner := func(view *cluster.GroupStatus, isVoter func(cluster.ReplicaStatus) bool) bool {
		votes := slices.DeleteFunc(slices.Clone(view.Members), func(m cluster.ReplicaStatus) bool { return !isVoter(m) })
		voters := slices.DeleteFunc(slices.Clone(shard), func(o *proc) bool {
			return !slices.ContainsFunc(votes, func(m cluster.ReplicaStatus) bool { return m.Number == o.stats.Number })
		})
		intact := slices.DeleteFunc(slices.Clone(voters), func(o *proc) bool { return o.of(own.Group).MayLack })
		half := len(votes) / 2
		return slices.Contains(intact, p) && len(voters)-len(intact) <= half && len(intact)-1 <= half
	}
	isNewVoter := func(m cluster.ReplicaStatus) bool { return m.Voter }
	isOldVoter := func(m cluster.ReplicaStatus) bool { return m.Leaves }
	return slices.ContainsFunc(shard, func(viewer *proc) bool {
		view := viewer.of(own.Group)
		return view.MayLack && (needsLogOfLearner(view, isNewVoter) || needsLogOfLearner(view, isOldVoter))
	})
}

// recover runs the equivalent of the command foxtail recover on the directory of a stopped node.
func (p *proc) recover() bool { return p.recoverWith(cluster.OpenSurvivor) }

// recoverWith makes a stopped node the only voter, as foxtail recover does. The given function, such as
// cluster.OpenSurvivor, opens the node's directory.
func (p *proc) recoverWith(open survivorOpener) bool {
	if err := p.tryRecovery(open); err != nil {
		p.w.failf("node %d can't be recovered: %v", p.i, err)
	}
	return true
}

type survivorOpener func(cluster.Config) (*cluster.Node, cluster.SurvivorState, error)

// tryRecovery is like recoverWith, but returns a refusal or another error instead of failing the run.
func (p *proc) tryRecovery(open survivorOpener) error {
	cfg := p.begin("")
	cfg.Background = func(work, done func()) { work(); done() }
	cfg.Ask = p.askNow
	cfg.UnixMs = p.instant().UnixMs
	cfg.NewStateMachine = func(group uint32) cluster.StateMachine {
		opt := p.engineOptions()
		opt.NoDatabases = group > 1 && p.w.shards
		p.machines[group] = &machine{p: p, group: group, checker: p.w.checkers[group-1], engine: engine.New(opt)}
		return &stopped{machine: p.machines[group]}
	}

	p.beginRecovery()
	n, left, err := open(cfg)
	if err == nil {
		if err = n.Recover(); err == nil {
			err = n.Close()
		}
	}

	p.busyUntil = p.localNow()
	p.inTurn = false
	p.endRecovery(left, err)
	p.fs.Kill()
	return err
}

// askNow passes a question directly to the node at addr, without the simulated network's delays and faults.
func (p *proc) askNow(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
	for _, o := range p.w.procs {
		if o != p && o.node != nil && o.addr.Client() == addr {
			o.node.Answer(q, body, done)
			return
		}
	}
	done(nil, syscall.ECONNREFUSED)
}

// stopped is the state machine of a node during an offline recovery. As in package node, it reads ahead in the log to
// learn whether each long script was kept or killed.
type stopped struct {
	*machine
	known engine.Verdicts
}

// Foresee is called with all entries before they are applied.
func (m *stopped) Foresee(data []byte) {
	m.known.Note(data[min(proposalIDBytes, len(data)):])
}

// Apply implements cluster.StateMachine.
func (m *stopped) Apply(run []cluster.Entry) error {
	m.engine.OnLong(scriptSteps, m.known.Final)
	return m.machine.Apply(run)
}

// deleteCorruptedMembersFile deletes the members file that err names as corrupted, and reports whether there was one.
// Without a readable log, that file is the only source of the node's identity, so the inspection refuses to continue.
func (p *proc) deleteCorruptedMembersFile(err error) bool {
	if err == nil {
		return false
	}
	name := corruptedMembersFile.FindStringSubmatch(err.Error())
	return name != nil && p.fs.Remove(name[1]) == nil
}

var corruptedMembersFile = regexp.MustCompile(`(data/members-\S+): corrupted`)

// refill runs the equivalent of the command foxtail refill: it sets the node's damaged files aside, and restarts the
// node.
func (p *proc) refill() {
	p.stop(false)
	inspect := func() (*cluster.Directory, error) {
		return cluster.Inspect(p.fs, "data", p.addr,
			func(uint32) cluster.StateMachine { return onlyRead{level: p.level} })
	}
	d, err := inspect()
	if p.deleteCorruptedMembersFile(err) {
		d, err = inspect()
	}
	if err != nil {
		p.w.failf("node %d: a damaged directory can't be inspected: %v", p.i, err)
	}
	var others []cluster.Addr
	for _, o := range p.w.faults.others(p) {
		others = append(others, o.addr)
	}
	names, err := d.SetAside(others)
	p.w.trace.add(p.i, "refill", "%d files: %v", len(names), err)
	if err != nil {
		p.w.failf("node %d neither starts nor can be refilled: %v", p.i, err)
	}
	p.recordRollback(diskLoss, always)
	p.level = engine.Level
	p.start("join")
}

// onlyRead is a state machine that checks whether a snapshot can be decoded, and discards the result.
type onlyRead struct {
	cluster.StateMachine
	level int
}

// Restore implements cluster.StateMachine.
func (m onlyRead) Restore(r io.Reader) (commit func(), err error) {
	_, err = engine.Restore(engine.Options{Level: m.level}, r)
	return func() {}, err
}

// recoverInMemory asks a running in-memory node to become the only voter. It retries until the node accepts that its
// peers are gone, and then runs the callback.
func (p *proc) recoverInMemory(then func()) {
	if p.node == nil || p.paused > 0 {
		p.w.after(100*time.Millisecond, func() { p.recoverInMemory(then) })
		return
	}
	p.tryRecoveryInMemory(func(err error) {
		if err != nil {
			p.after(100*time.Millisecond, func() { p.recoverInMemory(then) })
			return
		}
		p.look()
		then()
	})
}

// tryRecoveryInMemory runs the equivalent of RAFT RECOVER once.
func (p *proc) tryRecoveryInMemory(done func(error)) {
	p.post(func() {
		p.beginRecovery()
		p.node.RecoverInMemory(func(left cluster.SurvivorState, err error) {
			p.endRecovery(left, err)
			done(err)
		})
	})
}

// beginRecovery tells the checkers that this node's log is authoritative until endRecovery: all its entries survive.
func (p *proc) beginRecovery() {
	for _, b := range p.w.checkers {
		if p.has(b.group) {
			b.replaced.kept = p
		}
	}
}

// endRecovery tells the checkers the result of a recovery. If the node's data was recovered, the entries that only
// other nodes had are lost.
func (p *proc) endRecovery(left cluster.SurvivorState, err error) {
	p.w.trace.add(p.i, "recover", "last %d, %d uncertain: %v", left.Last, left.Uncertain, err)
	isDataRecovered := err == nil && (left.Shard != 0 || !left.Meta)
	for _, b := range p.w.checkers {
		if !p.has(b.group) {
			continue
		}

		b.replaced.kept = nil
		if isDataRecovered && p.machines[b.group].given < b.last {
			b.replace(p, p.machines[b.group].given)
		}
	}
}
