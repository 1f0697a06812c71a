package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// openSurvivor opens a stopped node's directory as foxtail recover does.
func (d *testNode) openSurvivor() (*Node, SurvivorState, error) {
	return OpenSurvivor(d.stoppedConfig())
}

// askNow implements Config.Ask without a network: the live node at addr answers immediately.
func (c *testCluster) askNow(addr string, q Question, body []byte, done func([]byte, error)) {
	for _, d := range c.nodes {
		if d.addr.Client() == addr && d.live() {
			d.n.Answer(q, body, done)
			return
		}
	}
	done(nil, errors.New("connection refused"))
}

func (d *testNode) recover() error {
	n, _, err := d.openSurvivor()
	if err != nil {
		return err
	}
	return errors.Join(n.Recover(), n.Close())
}

// loseMajority returns a cluster with one node left, whose log has ten entries that the others
// never got.
func loseMajority(t *testing.T, seed uint64, edit func(*Config)) (*testCluster, *testNode) {
	c := newTestCluster(t, seed, 3, edit)
	c.commitCopies(40, strings.Repeat("x", 200))
	d := c.leader()
	for _, o := range c.nodes {
		if o != d {
			c.kill(o.i)
		}
	}
	for i := range 10 {
		d.propose(fmt.Sprint("alone ", i))
	}
	c.run(100 * time.Millisecond)
	return c, d
}

// At feature level 1, the members do not support recovery epochs, so the survivor must start a cluster with a new ID.
func TestRecoveryAtLevel1StartsNewCluster(t *testing.T) {
	c, d := loseMajority(t, 201, nil)
	former, number := d.n.ClusterID, d.n.Number
	c.kill(d.i)
	n, r, err := d.openSurvivor()
	if err != nil {
		t.Fatal(err)
	}
	if r.Uncertain < 10 || len(r.Others) != 2 || !r.Voter || r.LastMs == 0 || len(d.sm.entries) != 50 {
		t.Errorf("%+v, %d entries, want at least 10 uncertain ones of 50, and 2 others", r, len(d.sm.entries))
	}
	if err := errors.Join(n.Recover(), n.Close()); err != nil {
		t.Fatal(err)
	}
	if err := d.recover(); !errors.Is(err, ErrNothingToRecover) {
		t.Errorf("a second time: %v", err)
	}
	c.restart(d.i)
	after := d.propose("after")
	c.until("a write", 5*time.Second, func() bool { return after.appliedCount > 0 })
	if d.n.ClusterID == former || d.n.Number <= number {
		t.Errorf("cluster %s, number %d: as before", d.n.ClusterID, d.n.Number)
	}
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(o *testNode) bool { return o == d })
	c.restart(others[0].i) // The former member returns with its old directory.
	c.run(5 * time.Second)
	if others[0].n.Status().Ready || len(d.n.Status().Members) != 1 {
		t.Errorf("a former member is back with its old directory:\n%s", c)
	}
	for _, o := range others {
		if o.n != nil {
			c.kill(o.i)
		}
		o.fs = wipedDisk()
		c.join(o.i, d.i)
	}
	c.until("three members", 20*time.Second, c.settled)
	if got := len(others[1].sm.entries); got < 51 {
		t.Errorf("a new member has %d entries", got)
	}
}

// The power fails at each step of a recovery in turn. The directory must then open with all data, in its state before
// or after the recovery, and another attempt must succeed.
func TestRecoverySurvivesACrash(t *testing.T) {
	t.Run("new cluster", func(t *testing.T) { testRecoverySurvivesACrash(t, nil) })
	t.Run("new epoch", func(t *testing.T) { testRecoverySurvivesACrash(t, withEpochs) })
}

func testRecoverySurvivesACrash(t *testing.T, edit func(*Config)) {
	c, d := loseMajority(t, 202, edit)
	c.kill(d.i)
	whole := d.fs
	before, after := 0, 0
	for k := 1; ; k++ {
		d.fs = whole.Clone()
		d.fs.CutPowerAfter(k)
		err := d.recover()
		d.fs.Crash(c.rand)
		n, r, again := d.openSurvivor()
		switch {
		case errors.Is(again, ErrNothingToRecover):
			after++
		case again != nil:
			t.Fatalf("power cut after %d changes: %v", k, again)
		default:
			before++
			if r.Uncertain < 10 {
				t.Fatalf("power cut after %d changes: %+v", k, r)
			}
			if err := errors.Join(n.Recover(), n.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if len(d.sm.entries) != 50 {
			t.Fatalf("power cut after %d changes: %d entries, want 50", k, len(d.sm.entries))
		}
		if err == nil {
			break
		}
	}
	if before == 0 || after < 2 {
		t.Errorf("%d cuts left the old cluster, %d the new one: want some of both", before, after)
	}
}

// A node that was quarantined for divergence may be the only survivor. OpenSurvivor reports the quarantine, and the
// recovery lifts it.
func TestQuarantinedSurvivorCanBeRecovered(t *testing.T) {
	c, d := loseMajority(t, 206, nil)
	d.n.Quarantined = &DivergedError{Group: 1, Index: 9}
	if err := d.n.store.saveIdentity(); err != nil {
		t.Fatal(err)
	}
	c.kill(d.i)
	n, r, err := d.openSurvivor()
	if err != nil || r.Quarantined == nil {
		t.Fatalf("%+v, %v", r, err)
	}
	if err := n.Close(); err != nil { // Closing without calling Recover must change nothing.
		t.Fatal(err)
	}
	if dir := d.inspect(); dir.Quarantined == nil {
		t.Error("looking at it has ended the quarantine")
	}
	if err := d.recover(); err != nil {
		t.Fatal(err)
	}
	if dir := d.inspect(); dir.Damaged() || len(dir.Others) != 0 {
		t.Errorf("after that:\n%s", dir)
	}
}

// The survivor's log ends in the middle of a large batch, and with an uncommitted membership change. Neither may take
// effect.
func TestRecoveryHandlesIncompleteLogTail(t *testing.T) {
	c, d := loseMajority(t, 207, withSmallFragments)
	d.proposeLarge(strings.Repeat("y", 30*testFragmentBytes))
	c.run(100 * time.Millisecond)
	g := d.n.groups.all[1]
	if g.isLeader() {
		g.reconciler.proposeConfChange(singleConfChange(pb.ConfChangeAddLearnerNode, 9))
	}
	c.run(100 * time.Millisecond)
	c.kill(d.i)
	if err := d.recover(); err != nil {
		t.Fatal(err)
	}
	c.restart(d.i)
	after := d.propose("after")
	c.until("a write", 5*time.Second, func() bool { return after.appliedCount > 0 })
	if got := len(d.sm.entries); got != 51 || len(d.n.groups.all[1].members()) != 1 {
		t.Errorf("%d entries, want 51; members %v", got, d.n.groups.all[1].members())
	}
}

func TestRecoveryFailsOnFullDiskAndCanBeRetried(t *testing.T) {
	c, d := loseMajority(t, 203, nil)
	c.kill(d.i)
	d.fs.SetQuota(d.fs.UsedBytes() + 2000)
	if err := d.recover(); !errors.Is(err, wal.ErrNoSpace) {
		t.Fatalf("with a full disk: %v", err)
	}
	d.fs.SetQuota(0)
	if _, r, err := d.openSurvivor(); err != nil || r.Uncertain < 10 {
		t.Fatalf("after that: %+v, %v", r, err)
	}
}

func TestRecoveryRejectsSingleNodeAndEmptyDirectory(t *testing.T) {
	c := newTestCluster(t, 204, 1, nil)
	c.kill(1)
	d := c.node(1)
	if err := d.recover(); !errors.Is(err, ErrNothingToRecover) {
		t.Errorf("a single node: %v", err)
	}
	d.fs = wipedDisk()
	if err := d.recover(); !errors.Is(err, ErrNotMember) {
		t.Errorf("an empty directory: %v", err)
	}
}

func (d *testNode) recoverInMemory() error { return d.recoverInMemoryWith(RecoveryOptions{}) }

func (d *testNode) recoverInMemoryWith(opt RecoveryOptions) (err error) {
	done := false
	d.n.RecoverInMemory(opt, func(_ SurvivorState, e error) { err, done = e, true })
	d.needsTurn = true
	d.c.until("recovered", time.Second, func() bool { return done })
	return err
}

// An in-memory survivor is recovered while it runs, and the pending reads and writes of its clients then succeed.
func TestInMemorySurvivorRecoversWithoutRestart(t *testing.T) {
	c := newTestCluster(t, 205, 3, func(cfg *Config) { cfg.InMemory = true })
	c.commitCopies(40, "x")
	d := c.leader()
	if err := d.recoverInMemory(); !errors.Is(err, ErrRefused) {
		t.Fatalf("with all others: %v", err)
	}
	for _, o := range c.nodes {
		if o != d {
			c.kill(o.i)
		}
	}
	waiting := d.propose("waiting")
	read := d.read()
	c.run(1200 * time.Millisecond)
	if err := d.recoverInMemory(); err != nil {
		t.Fatal(err)
	}
	c.until("the write", time.Second, func() bool { return waiting.appliedCount > 0 && read.done })
	if waiting.err != nil || read.err != nil || len(d.sm.entries) != 41 {
		t.Errorf("%v, %v, %d entries, want 41", waiting.err, read.err, len(d.sm.entries))
	}
	if err := d.recoverInMemory(); !errors.Is(err, ErrNothingToRecover) {
		t.Errorf("a second time: %v", err)
	}
	for _, o := range c.nodes {
		if o != d {
			c.join(o.i, d.i)
		}
	}
	c.until("three members", 20*time.Second, c.settled)
}

// A long script waits for a log entry with its verdict (keep or kill). That entry can be committed only after the
// recovery, so the recovery must not wait for the script to end.
func TestInMemorySurvivorRecoversDuringLongScript(t *testing.T) {
	behind := false
	c := newTestCluster(t, 206, 3, func(cfg *Config) {
		cfg.InMemory = true
		cfg.Behind = func(group uint32) (bool, bool) { return behind && group != 0, false }
	})
	c.commitCopies(10, "x")
	d := c.leader()
	for _, o := range c.nodes {
		if o != d {
			c.kill(o.i)
		}
	}
	behind = true
	c.run(1200 * time.Millisecond)
	if err := d.recoverInMemory(); err != nil {
		t.Fatal(err)
	}
	verdict := d.propose("keep")
	c.until("the verdict", time.Second, func() bool { return verdict.appliedCount > 0 })
}

// Two nodes of a shard are permanently lost. The third is recovered with all its data and keeps its Raft ID, and new
// nodes join it. The other shard is not affected.
func TestShardRecoversFromOneSurvivor(t *testing.T) {
	for _, survivor := range []int{2, 4} {
		c := newTwoShardCluster(t, uint64(survivor))
		group, others := uint32(1+survivor/4), []int{1, 3}
		if group == 2 {
			others = []int{5, 6}
		}
		c.writeTo(1, "one", 1, 2, 3)
		c.writeTo(2, "two", 4, 5, 6)
		c.run(time.Second)
		ids := []string{c.node(others[0]).n.NodeID, c.node(others[1]).n.NodeID}
		for _, i := range others {
			c.kill(i)
		}
		d := c.node(survivor)
		d.n.Propose(group, &Proposal{Data: []byte("alone"), Proposer: &proposalOutcome{}})
		d.needsTurn = true
		c.run(time.Second)
		c.kill(survivor)
		if _, _, err := d.openSurvivor(); !errors.Is(err, ErrRefused) {
			t.Fatalf("before the others are removed: %v", err)
		}
		c.restart(survivor)
		for _, id := range ids {
			if err := c.removeMember(survivor, id); !errors.Is(err, ErrStillVotes) {
				t.Fatalf("the removal from a shard without a quorum: %v, want ErrStillVotes", err)
			}
		}
		c.run(time.Second)
		number := d.n.Number
		c.kill(survivor)
		n, r, err := d.openSurvivor()
		if err != nil || r.Shard != group || r.Meta || len(r.There) != 3 {
			t.Fatalf("%+v, %v", r, err)
		}
		if err := errors.Join(n.Recover(), n.Close()); err != nil {
			t.Fatal(err)
		}
		if err := d.recover(); !errors.Is(err, ErrNothingToRecover) {
			t.Errorf("a second time: %v", err)
		}
		c.restart(survivor)
		c.writeTo(group, "after", survivor)
		if want := []string{[]string{"one", "two"}[group-1], "after"}; d.n.Number != number ||
			!slices.Contains(d.sm.entries, want[0]) || !slices.Contains(d.sm.entries, want[1]) {
			t.Errorf("number %d, was %d; %q", d.n.Number, number, d.sm.entries)
		}
		if group == 2 {
			c.addNode()
			c.addNode()
			c.join(7, survivor)
			c.join(8, survivor)
			c.until("the shard has three voters", 20*time.Second, func() bool { return c.hasVoters(2, 4, 7, 8) })
			c.writeTo(1, "as before", 1, 2, 3)
		}
		if got := fmt.Sprint(c.node(others[0]).live(), c.node(others[1]).live()); got != "false false" {
			t.Errorf("the lost nodes are back: %s", got)
		}
	}
}
