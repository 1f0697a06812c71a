package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

// This file tests the claims of `foxtail status`. When the status says that any one node may fail, a node is killed,
// and stays down until every other node has acknowledged a write. After all faults have ended, the status must soon
// report no problem. At no time may the status report a fault that was not injected.

func init() {
	kinds = append(kinds, fault{"kill a node that may fail, as the status says", 20, killNodeThatMayFail})
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.sessions {
			return nil
		}
		return &claims{w}
	})
}

// claimLimit is how soon the remaining nodes must accept writes after a failure that the status called tolerable.
const claimLimit = healLimit

// judge returns the report and the node list that `foxtail status` would show at p, based on the peers that p can
// reach.
func (w *world) judge(p *proc) (health.Report, []health.Node) {
	var replies [][]string
	for _, o := range w.procs {
		if o != p && o.member() && !w.net.isStalled(p, o) {
			replies = append(replies, o.core.Server().NodeStatus().Fields())
		}
	}

	var v respclient.Value
	for _, member := range p.core.Server().ClusterStatus(replies) {
		var m respclient.Value
		for _, text := range member.Fields() {
			m.Elems = append(m.Elems, respclient.Value{Str: text})
		}
		v.Elems = append(v.Elems, m)
	}
	nodes, err := health.Read(v)
	if err != nil {
		w.failf("node %d: its status can't be read: %v", p.i, err)
	}

	r := health.Judge(nodes)
	r.Troubles = slices.DeleteFunc(r.Troubles, w.isExplained)
	return r, nodes
}

// isExplained reports whether a problem in the status is expected, because the simulation never repairs it. Such
// problems are low memory on the host, directives set by clients, wrong clocks, files that were set aside, and
// reported data losses. A data loss is expected only if some disk was rolled back.
func (w *world) isExplained(t health.Trouble) bool {
	switch t.Kind {
	case "data-lost":
		return slices.ContainsFunc(w.procs, func(p *proc) bool { return len(p.wentBack) > 0 })
	case "directive-differs":
		return w.isSetByClients(t)
	case "memory-full":
		return w.evicts
	case "memory-nearly-full", "database-full", "database-nearly-full":
		return w.applications != nil
	case "machine-full", "set-aside", "time-ahead":
		return true
	}
	return strings.HasPrefix(string(t.Kind), "clock")
}

// isSetByClients reports whether a directive-differs notice is about a directive that the clients of this run set.
func (w *world) isSetByClients(t health.Trouble) bool {
	isAbout := func(name string) bool { return strings.HasPrefix(t.Headline, "The "+name+" of ") }
	if w.evicts && (isAbout("maxmemory") || isAbout("maxmemory-policy")) {
		return true
	}
	isAboutRule := func(db int) bool { return isAbout(engine.DBLimitName(db)) }
	if w.applications != nil && slices.ContainsFunc(ruledDBs, isAboutRule) {
		return true
	}
	return w.popDelivery != "" && isAbout("pop-delivery")
}

// killNodeThatMayFail kills a node if the status says that any one node may fail, and keeps it down until all other
// nodes have acknowledged a write. It first ends stalls and pauses, which the status may not have detected yet. The
// fault is skipped if a node that is down may have lost part of its log.
func killNodeThatMayFail(f *faults, r *rand.Rand) bool {
	by := f.follower(r)
	if !f.w.sessions || by == nil {
		return false
	}
	if f.isChanging() || f.w.now < f.alone || slices.ContainsFunc(f.others(), (*proc).hasLatentFault) {
		return false
	}

	says, nodes := f.w.judge(by)
	// Unlike the real command, judge neither needs a running event loop nor waits for a silent node. The asked node may
	// therefore not have noticed yet that a silent member has lost its disk, which ending the faults cannot undo.
	isGoneUnnoticed := func(n health.Node) bool {
		return n.State == health.Silent &&
			!slices.ContainsFunc(f.others(), func(p *proc) bool { return p.stats.NodeID == n.ID })
	}
	if says.MayFail < 1 || slices.ContainsFunc(nodes, isGoneUnnoticed) {
		return false
	}

	up := slices.DeleteFunc(f.others(), func(p *proc) bool {
		return !p.member() || !slices.ContainsFunc(nodes,
			func(n health.Node) bool { return n.ID == p.stats.NodeID && n.State == health.Up })
	})
	if len(up) == 0 {
		return false
	}
	dies := pick(r, up...)

	f.endAll()
	for _, p := range f.others() {
		p.paused = 0
		p.kick(f.w.now)
	}
	f.alone = f.w.now + claimLimit + time.Second
	f.changing++ // prevents faults that lose data while the node is down

	f.w.trace.add(dies.i, "claim", "node %d says: %s, %s", by.i, says.Headline, says.Votes)
	dies.crash(r.IntN(2) == 0)
	f.w.load.since = f.w.now
	f.w.load.progress = map[*proc]bool{}

	f.awaitOthers(dies, f.w.now+claimLimit, says, func() {
		f.changing--
		f.changedAt = f.w.now
		f.alone = f.w.now
		f.w.load.progress = nil
		if r.IntN(2) == 0 && f.w.mode != Memory {
			dies.wipe()
		} else {
			dies.start("join")
		}
	})
	return true
}

// hasLatentFault reports whether a fault may still strike the node, or may show only when the node starts again.
func (p *proc) hasLatentFault() bool {
	hasDiskFault := p.disk.cut || p.disk.failSync || p.disk.quota
	if hasDiskFault || p.ambush != nil {
		return true
	}
	return p.node == nil && p.lacks()
}

// awaitOthers waits until each other node has taken a write, and fails the run if that takes too long.
func (f *faults) awaitOthers(dead *proc, end time.Duration, says health.Report, then func()) {
	f.w.after(20*time.Millisecond, func() {
		waits := slices.IndexFunc(f.w.procs, func(p *proc) bool {
			mustTakeWrite := p != dead && p.used && p.member()
			return mustTakeWrite && !f.w.load.progress[p]
		})
		switch {
		case f.stopped: // all nodes run again
			f.changing--
		case waits < 0:
			then()
		case f.w.now > end:
			f.w.failf("claim: %q (%s), and without node %d, node %d takes no write for %v\n%s", says.Headline,
				says.Votes, dead.i, f.w.procs[waits].i, claimLimit, f.w.describe())
		default:
			f.awaitOthers(dead, end, says, then)
		}
	})
}

// claims is the actor that checks the output of `foxtail status` at the end of a run.
type claims struct{ w *world }

// findingsEvery is the interval at which the status of a node is checked for faults that were not injected.
const findingsEvery = 500 * time.Millisecond

func (c *claims) start() { c.watch(c.w.rng("findings", 0)) }

func (c *claims) watch(r *rand.Rand) {
	if p := pick(r, c.w.procs...); p.member() {
		said, nodes := c.w.judge(p)
		c.w.checkFindings(p, said, nodes)
	}
	if !c.w.faults.stopped {
		c.w.after(findingsEvery, func() { c.watch(r) })
	}
}

// checkFindings fails the run if the status at p lists a node that it cannot name, or reports a fault that the run has
// not injected (C33).
func (w *world) checkFindings(p *proc, said health.Report, nodes []health.Node) {
	isExempt := w.hasCopies || w.disaster
	for _, n := range nodes {
		isNameless := n.Former != "" && n.ID == ""
		if isNameless && p.node.Level() >= engine.Level && !isExempt {
			w.failf("C33: the status of node %d lists a former member without an ID: %+v", p.i, n)
		}
	}

	for _, t := range said.Troubles {
		if !w.mayCause(t.Kind) {
			w.failf("C33: node %d reports a fault that was not injected: %+v\n%s", p.i, t, w.describe())
		}
	}
}

// mayCause reports whether the faults of the run so far can cause a kind of finding. Most faults make nodes look
// absent or late, so only the findings that name a specific fault need that fault.
func (w *world) mayCause(kind health.Kind) bool {
	switch kind {
	case "state-differs", "files-gone", "recovery-conflict":
		return false
	case "disk-full":
		return w.faults.hasFilled
	case "level-waits":
		return w.updates
	}
	return true
}

// wellLimit is how soon after the last fault the status says that nothing is wrong.
const wellLimit = 10 * time.Second

// end fails the run unless every member's status becomes free of troubles within wellLimit.
func (c *claims) end() {
	said := health.Report{}
	isWell := func() bool {
		for _, p := range c.w.procs {
			if !p.member() {
				continue
			}
			if said, _ = c.w.judge(p); len(said.Troubles) > 0 || said.MayFail < 0 {
				return false
			}
		}
		return true
	}
	for end := c.w.now + wellLimit; !isWell(); c.w.runFor(100 * time.Millisecond) {
		if c.w.now > end {
			c.w.failf("claim: %v after the last fault, the status says %q (%s) %s: %+v\n%s", wellLimit, said.Headline,
				said.Votes, said.Detail, said.Troubles, c.w.describe())
		}
	}
}

// check fails the run if the cluster has lost committed entries, and a member does not report a loss. The separate
// cluster that auditAbandoned creates is exempt, because that cluster has no record of its origin.
func (c *claims) check() {
	mayBeSeparateCluster := c.w.audited && c.w.disaster
	if !c.w.hasLostCommittedEntries() || mayBeSeparateCluster {
		return
	}

	for _, p := range c.w.procs {
		if p.member() && len(p.node.Status().Losses) == 0 && !c.w.mayMissLoss() {
			c.w.failf("claim: committed entries were lost, and node %d reports no loss", p.i)
		}
	}
}
