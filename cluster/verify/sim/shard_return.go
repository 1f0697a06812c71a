package sim

import (
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/cluster/wal"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// Some runs with durable shards end with the loss of all nodes of the second shard, whose disks return later. Nobody
// abandons the shard, so the cluster must keep the members that have the only copies, and serve all data again (C46).

// absence is what happens while the disks of a shard are away.
type absence int

const (
	startEmpty  absence = iota // the nodes start with empty volumes
	removeNodes                // empty nodes start at other addresses, and an operator removes the unreachable members
	absenceCount
)

// absentMachine is what a node had before its absence.
type absentMachine struct {
	p      *proc
	disk   *wal.MemFS
	addr   cluster.Addr
	nodeID string
}

// endWithReturningShard checks C46 at the end of a third of the suitable runs.
func (w *world) endWithReturningShard() {
	r := w.rng("returning shard", 0)
	isDurable := w.mode != Memory && w.memoryNode == 0
	if w.shards && isDurable && !w.evicts && r.IntN(3) == 0 {
		w.placeAuditDatabase()
		w.checkReturningShard(absence(r.IntN(int(absenceCount))), between(r, time.Second, 12*time.Second))
	}
}

// checkReturningShard stops the second shard, and starts its nodes with their own disks after the given time. It
// does nothing, and returns false, if the metadata group would lose its quorum.
func (w *world) checkReturningShard(meanwhile absence, away time.Duration) bool {
	lost := slices.DeleteFunc(w.faults.others(), func(p *proc) bool { return p.group() != otherShard })
	if !w.outlives(lost) {
		return false
	}
	w.trace.add(0, "absence", "kind %d for %v", meanwhile, away)
	via := w.leader(sessionsGroup)
	w.awaitReply(via, history.OK, "SET", "returned", "kept")

	var machines []absentMachine
	for _, p := range lost {
		machines = append(machines, absentMachine{p, p.fs, p.addr, p.stats.NodeID})
		p.crash(false)
		p.newDisk()
		if meanwhile == removeNodes {
			p.addr.Host += "-empty"
		}
		p.start("join")
	}
	w.runFor(away / 2)
	if meanwhile == removeNodes {
		for _, m := range machines {
			via.post(func() { via.node.RemoveMember(m.nodeID, func(error) {}) })
		}
	}
	w.runFor(away / 2)

	for _, m := range machines {
		m.p.crash(false)
		m.p.use(m.disk)
		m.p.addr = m.addr
		m.p.start("join")
	}
	w.awaitReply(via, "kept", "GET", "returned")
	return true
}

// awaitReply repeats a command in the second shard's database until p replies without an error, and fails the run
// unless that reply is want.
func (w *world) awaitReply(p *proc, want string, command ...string) {
	got := ""
	var c *handlerConn
	ask := func() {
		if c.sock == nil {
			c.onDrop()
			return
		}
		c.ask(c.require(nil), "SELECT", strconv.Itoa(otherShard))
		c.ask(c.require(func(v respclient.Value) { got = history.ReplyText(v) }), command...)
		c.flush()
	}
	c = newHandlerConn(w, w.rng("returning shard", 1), func() {
		c.reset()
		c.then(200*time.Millisecond, func() { c.connectTo(p, ask) })
	})

	c.onDrop()
	w.until("C46: the shard serves the data on its disks", settleLimit, func() bool { return got != "" })
	c.reset()
	if got != want {
		w.failf("C46: node %d replies %q to %q, want %q", p.i, got, command, want)
	}
}
