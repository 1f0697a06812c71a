package sim

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
)

// In an audited run, faults come one or two at a time, and hold until package audit has compared the status, PING and
// /readyz with GET and SET, and has followed the advice of the status. Other runs keep their faults short and
// overlapping, so their state rarely settles.

const (
	auditedOneIn  = 5               // one in this many runs with RESP sessions is audited
	timePerAudit  = 3 * time.Second // an audited run has Options.Faulty / timePerAudit audits
	auditPatience = 5 * time.Second
	auditThink    = time.Second // least pause of a client during an audit, which keeps the run cheap
)

// runAudited repeatedly injects faults and audits the nodes' status reports while the faults hold. An audited run
// calls it in place of the usual phase of random, overlapping faults.
func (w *world) runAudited() {
	f := w.faults
	for range max(1, w.opt.Faulty/timePerAudit) {
		f.n++
		r := w.rng("fault", f.n)
		f.at = w.now
		if !w.opt.Skip[f.n] {
			f.injectAudited(r)
		}
		w.runFor(between(r, 300*time.Millisecond, 1500*time.Millisecond))
		f.awaitEnd()
		w.audit(f.any(r))
		w.runFor(500 * time.Millisecond)
	}
	if w.disaster {
		w.auditAbandoned(w.rng("disaster", 1))
	}
}

// placeAuditDatabase moves the database in which the audit and the liveness phase test the second shard.
func (w *world) placeAuditDatabase() {
	if !w.shards {
		return
	}
	askAt := w.now
	w.until("the audit's database is on the second shard", settleLimit, func() bool {
		via := w.leader(0)
		if via == nil || len(via.node.Places().Moves()) > 0 {
			return false
		}
		isPlaced := via.node.Places().ShardOf(otherShard) == otherShard
		if !isPlaced && w.now >= askAt { // repeated, because clients of locks may cut the power meanwhile
			askAt = w.now + time.Second
			via.post(func() {
				via.node.Places().WantMove(otherShard, otherShard, func(_ cluster.Move, err error) {
					w.trace.add(via.i, "move", "the audit's database: %v", err)
				})
			})
		}
		return isPlaced && !slices.ContainsFunc(w.procs, awaitsAuditDatabase)
	})
}

// awaitsAuditDatabase reports whether a node has not learned yet that the audit's database has moved. If a fault
// isolated the node now, the audit's requests for the second shard would depend on the first one.
func awaitsAuditDatabase(p *proc) bool {
	if !p.member() {
		return false
	}
	places := p.node.Places()
	isMoving := slices.ContainsFunc(places.Moves(), func(m cluster.Move) bool { return m.DB == otherShard })
	return isMoving || places.ShardOf(otherShard) != otherShard
}

// awaitEnd advances time until all faults, membership changes and restarts have ended, for at most settleLimit. It
// returns at once if the faults are being held for an audit.
func (f *faults) awaitEnd() {
	for end := f.w.now + settleLimit; !f.holding && f.w.now < end; f.w.runFor(100 * time.Millisecond) {
		isRestarting := slices.ContainsFunc(f.others(), func(p *proc) bool { return p.node == nil || p.leaving })
		haveFaultsEnded := f.under == 0 && f.w.now >= f.alone
		if haveFaultsEnded && f.changing == 0 && !isRestarting {
			return
		}
	}
}

// audit keeps all current faults in effect while it checks the nodes' status reports, and then ends the faults. The
// simulated operator reads the status at the given node.
func (w *world) audit(operator *proc) {
	f := w.faults
	f.holding = true
	w.auditing = true
	nodes := auditedCluster{w, f.others()}
	result, err := audit.Run(nodes, audit.Options{
		Operator: slices.Index(nodes.procs, operator), Patience: auditPatience, ServiceLimit: 2 * healLimit,
	})
	w.trace.add(operator.i, "audit", "%+v", result)
	if err != nil {
		w.failf("audit: %v\n%s", err, w.describe())
	}
	w.stats.Audits.add(result)
	w.excuseIf(adviceForLostMachine, result.SkipsLostMachine)
	w.auditing = false
	f.release()
}

// AuditStats show whether the audits of a run have tested anything.
type AuditStats struct {
	Unstable int // audits that compared nothing, because the outcomes of GET and SET kept changing
	Compared int
	Failing  int // compared audits in which GET or SET failed at a running node
	Steps    int // repair steps that the status advised and the audits carried out
}

func (s *AuditStats) add(r audit.Result) {
	s.Steps += len(r.Steps)
	switch {
	case !r.Compared:
		s.Unstable++
	case r.Failing:
		s.Failing++
		fallthrough
	default:
		s.Compared++
	}
}

// auditedCluster implements audit.Cluster. Its methods advance the virtual time, so only world.run may call them.
type auditedCluster struct {
	w     *world
	procs []*proc
}

func (c auditedCluster) Now() time.Duration    { return c.w.now }
func (c auditedCluster) Sleep(d time.Duration) { c.w.runFor(d) }

func (c auditedCluster) Nodes() (nodes []audit.Node) {
	for _, p := range c.procs {
		nodes = append(nodes, audit.Node{
			Name: "node " + strconv.Itoa(p.i), Address: p.addr.Client(), Shard: int(p.group()), Runs: p.node != nil,
		})
	}
	return nodes
}

func (c auditedCluster) Repair(node int, remedy audit.Remedy) (changed bool, err error) {
	f := c.w.faults
	p := c.procs[node]
	switch remedy {
	case audit.Start:
		if changed = p.node == nil; changed {
			p.start("join")
		}
	case audit.Unblock:
		for changed = p.paused > 0; p.paused > 0; {
			p.resume()
		}
	case audit.RaiseMemory:
		changed = c.w.evicts && c.setMaxmemory(node, 0) == nil // a step that the node refuses changes nothing
	case audit.Rejoin:
		changed = true
		p.wipe()
	case audit.Recover:
		p.crash(false)
		changed = p.recover()
		p.start("")
	default:
		changed = f.repair(p, remedy)
	}

	if changed {
		c.w.trace.add(p.i, "repair", "%s", remedy)
	}
	return changed, nil
}

func (c auditedCluster) setMaxmemory(node, bytes int) error {
	set := &audit.Request{Node: node, Commands: [][]string{{"CONFIG", "SET", "maxmemory", strconv.Itoa(bytes)}}}
	c.Ask(giveUpAfter, []*audit.Request{set})
	if set.Reply.IsError() {
		return errors.New(set.Reply.Str)
	}
	return set.Err
}
