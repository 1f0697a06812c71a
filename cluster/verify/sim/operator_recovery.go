package sim

import (
	"io"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// This file has the operator's commands foxtail recover, RAFT RECOVER and foxtail refill.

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
	m.engine.OnLong(scriptSteps+m.p.w.cfg.extraSteps, m.known.Final)
	return m.machine.Apply(run)
}

// refill runs the equivalent of the command foxtail refill: it sets the node's damaged files aside, and restarts the
// node.
func (p *proc) refill() {
	p.stop(false)
	inspect := func() (*cluster.Directory, error) {
		return cluster.Inspect(p.fs, "data", p.addr,
			func(uint32) cluster.StateMachine { return onlyRead{level: p.level} })
	}
	d, err := inspect()
	if p.w.excuseIf(membersFileDeleted, p.deleteCorruptedMembersFile(err)) {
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
		p.node.RecoverInMemory(cluster.RecoveryOptions{}, func(left cluster.SurvivorState, err error) {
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
