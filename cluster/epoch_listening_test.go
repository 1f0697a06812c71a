package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// recoverUnasked recovers a stopped node whose questions reach no other member.
func (d *testNode) recoverUnasked() SurvivorState {
	d.c.t.Helper()
	cfg := d.stoppedConfig()
	cfg.Ask = nil
	n, report, err := OpenSurvivor(cfg)
	if err == nil {
		err = errors.Join(n.Recover(), n.Close())
	}
	if err != nil {
		d.c.t.Fatal(err)
	}
	return report
}

// The recovery could not reach the other members, but they reach the node at its start. They must not notice it.
func TestRecoveredNodeYieldsToARunningQuorum(t *testing.T) {
	for _, wasLeader := range []bool{false, true} {
		c := newTestCluster(t, 409, 3, withEpochs)
		c.commit("at all nodes")
		d := c.leader()
		if !wasLeader {
			d = c.node(d.i%3 + 1)
		}
		c.kill(d.i)
		c.commit("only at the quorum")
		d.recoverUnasked()

		c.restart(d.i)
		d.allowStopForResync()
		c.until("the node gives up its files", 2*time.Second, func() bool { return d.err != nil })
		c.commit("later")
		c.rejoinEmpty(c.leader().i, d.i)
		c.requireEntries("at all nodes", "only at the quorum", "later")
	}
}

// The leader stops before it hears that a write is committed, and its successor acknowledges the write. The other two
// nodes then return from old copies, so the recovered node has the only copy of that write.
func TestRecoveredLeaderKeepsAWriteThatItsSuccessorHasAcknowledged(t *testing.T) {
	c := newTestCluster(t, 414, 3, withEpochs)
	c.commit("early")
	d := c.leader()
	follower := c.node(d.i%3 + 1)
	copies := map[int]*wal.MemFS{}
	for _, o := range c.nodes {
		copies[o.i] = o.fs.Clone()
	}

	c.net.delay = 10 * time.Millisecond
	index := d.dataGroup().lastWrittenIndex() + 1
	write := follower.propose("precious")
	c.until("the follower has the write", time.Second, func() bool {
		return follower.dataGroup().lastWrittenIndex() == index
	})
	if g := d.dataGroup(); g.lastWrittenIndex() != index || g.commit == index {
		t.Fatalf("the leader must have the write without knowing that it is committed:\n%s", c)
	}
	c.kill(d.i)
	c.until("the write is acknowledged", 10*time.Second, func() bool { return write.appliedCount == 1 })
	d.recoverUnasked()

	others := []*testNode{follower, c.node(follower.i%3 + 1)}
	for _, o := range others {
		c.kill(o.i)
	}
	for _, o := range others {
		o.fs = copies[o.i]
		c.restart(o.i)
	}
	c.commit("other")
	c.restart(d.i)
	c.until("the recovered node stands by", 2*time.Second, func() bool { return d.n.contestedBy() != "" })
}

// recoverBesideOldCopies recovers node 3, which has the write "precious", and starts the other nodes from copies that
// lack that write. They commit the given number of other writes before node 3 starts.
func recoverBesideOldCopies(t *testing.T, writes int) (*testCluster, *testNode) {
	c := newTestCluster(t, 410, 3, withEpochs)
	c.commit("early")
	copies := []*wal.MemFS{c.node(1).fs.Clone(), c.node(2).fs.Clone()}
	for _, data := range []string{"a", "b", "precious"} {
		c.commit(data)
	}
	for _, d := range c.nodes {
		c.kill(d.i)
	}
	c.node(3).recoverUnasked()

	for i, fs := range copies {
		c.node(i + 1).fs = fs
		c.restart(i + 1)
	}
	c.until("a leader", 10*time.Second, func() bool { return c.leader() != nil })
	for range writes {
		c.commit("other")
	}
	c.restart(3)
	return c, c.node(3)
}

// requireOthersYieldTo waits until all other nodes give up their files, and checks that d serves "precious".
func (c *testCluster) requireOthersYieldTo(d *testNode) {
	c.t.Helper()
	for _, o := range c.nodes {
		if o != d {
			o.allowStopForResync()
		}
	}
	c.until("the other nodes give up their files", 5*time.Second, func() bool {
		return !slices.ContainsFunc(c.nodes, func(o *testNode) bool { return o != d && o.err == nil })
	})
	if !d.acknowledgesWrite() || !slices.Contains(d.sm.entries, "precious") {
		c.t.Errorf("the recovered node has %q, and must serve its writes:\n%s", d.sm.entries, c)
	}
}

func TestRecoveredNodePrevailsOverMembersThatAreBehind(t *testing.T) {
	c, d := recoverBesideOldCopies(t, 0)
	c.requireOthersYieldTo(d)
}

// The quorum's log is longer, and lacks writes of the recovered node. Neither side may lose its data until the operator
// has chosen one.
func TestRecoveredNodeKeepsWritesThatALongerLogLacks(t *testing.T) {
	c, d := recoverBesideOldCopies(t, 10)
	c.run(5 * time.Second)
	if by := d.n.Status().ContestedBy; by != c.leader().addr.Client() {
		t.Fatalf("the recovery is contested by %q, want the leader\n%s", by, c)
	}
	if recovered, quorum := d.acknowledgesWrite(), c.node(1).acknowledgesWrite(); recovered || !quorum {
		t.Fatalf("the recovered node serves: %v, the quorum: %v; want only the quorum", recovered, quorum)
	}

	c.kill(3)
	if err := d.recover(); !errors.Is(err, ErrRefused) {
		t.Fatalf("a choice beside the running quorum returns %v, want a refusal", err)
	}
	c.kill(1)
	c.kill(2)
	c.restart(3)
	if d.acknowledgesWrite() {
		t.Fatal("a restart has ended the wait for the operator")
	}

	c.kill(3)
	if err := d.recover(); err != nil {
		t.Fatal(err)
	}
	c.restart(1)
	c.restart(2)
	c.commit("after the choice")
	c.restart(3)
	c.requireOthersYieldTo(d)
}

// The recovered node has served behind a partition, so a quorum that has all its earlier writes must not displace it.
func TestRecoveredNodeThatHasLedDoesNotYield(t *testing.T) {
	c := newTestCluster(t, 411, 3, withEpochs)
	c.commit("early")
	c.recoverBehindPartition(3)
	c.writeTo(1, "precious", 3)

	c.kill(3)
	c.isolate(c.net.heal, 3)
	c.restart(3)
	c.requireOthersYieldTo(c.node(3))
}

// Old members that start while the recovered node listens elect no leader, which could acknowledge writes just before
// the recovered node serves.
func TestRestartedMembersWaitForAListeningNode(t *testing.T) {
	c := newTestCluster(t, 412, 3, withEpochs)
	c.commit("precious")
	for _, d := range c.nodes {
		c.kill(d.i)
	}
	c.node(3).recoverUnasked()
	for _, d := range c.nodes {
		c.restart(d.i)
	}

	c.run(1400 * time.Millisecond)
	if !c.node(3).n.epochs.isListening() || !c.node(1).n.epochs.barsElection(1, false) {
		t.Fatalf("the old members do not wait for the listening node:\n%s", c)
	}
	c.requireOthersYieldTo(c.node(3))
}

func TestCompactedEntryIsProvenOnlyByItsTerm(t *testing.T) {
	c := newTestCluster(t, 413, 1, func(cfg *Config) { cfg.TailEntries = 1 })
	d := c.node(1)
	c.commit("first")
	g := d.n.groups.byID(1)
	early := g.logEnd()
	for range 5 {
		c.commit("later")
	}
	d.takeSnapshot(1)
	c.until("the log is compacted", 5*time.Second, func() bool {
		first, _ := g.storage.FirstIndex()
		return first > early.Index+1
	})

	end := g.logEnd()
	for entry, want := range map[wal.End]bool{
		early: true, {Term: early.Term - 1, Index: early.Index}: false,
		end: true, {Term: end.Term + 1, Index: end.Index}: false, {Term: end.Term, Index: end.Index + 1}: false,
	} {
		if got := g.hasEntry(entry); got != want {
			t.Errorf("the log has the entry %+v: %v, want %v", entry, got, want)
		}
	}
}
