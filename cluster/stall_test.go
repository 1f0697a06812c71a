package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// stallable returns a cluster with fast disks, whose writes and syncs all wait while testNode.delay is set.
func stallable(t *testing.T, seed uint64, size int, mode SyncMode) *testCluster {
	c := newTestCluster(t, seed, size, func(cfg *Config) { cfg.Sync = mode })
	for _, d := range c.nodes {
		d.slowDisk(time.Millisecond)
		d.n.cfg.Inline = func(work, done func()) bool {
			if d.delay {
				d.n.cfg.Background(work, done)
				return false
			}
			work()
			return true
		}
	}
	c.load(time.Second)
	return c
}

func (d *testNode) endStall() {
	d.delay = false
	d.posts = append(d.posts, d.delayed...)
	d.delayed = nil
}

func eachSyncMode(t *testing.T, test func(t *testing.T, mode SyncMode)) {
	for mode, name := range []string{Always: "always", EverySec: "everysec", No: "no"} {
		t.Run(name, func(t *testing.T) { test(t, SyncMode(mode)) })
	}
}

// undisturbed checks that the leader has stayed since a term, and that all writes succeed.
func (c *testCluster) undisturbed(leader *testNode, term uint64, calls []*call) {
	c.t.Helper()
	calls = append(calls, c.load(2*time.Second)...)
	c.run(2 * time.Second)
	if c.leader() != leader || leader.n.groups.all[1].term != term {
		c.t.Errorf("the leader of term %d has changed\n%s", term, c)
	}
	for i, o := range calls {
		if o.applied != 1 {
			c.t.Errorf("write %d was applied %d times: %v", i, o.applied, o.err)
		}
	}
}

// The stall ends on the followers first, whose disks must not be taken for faster ones.
func TestSharedStallCausesNoElection(t *testing.T) {
	tier.Medium(t)
	eachSyncMode(t, func(t *testing.T, mode SyncMode) {
		c := stallable(t, 201, 3, mode)
		l := c.leader()
		term := l.n.groups.all[1].term
		c.run(20 * time.Millisecond)
		var calls []*call
		for _, d := range c.nodes {
			d.delay = true
			calls = append(calls, d.propose(fmt.Sprint("at ", d.i)))
		}
		c.run(3 * time.Second)
		if got := l.n.DiskStalled(); got < 2900*time.Millisecond {
			t.Errorf("DiskStalled is %v after 3 s", got)
		}
		for _, d := range c.nodes {
			if d != l {
				d.endStall()
			}
		}
		c.run(300 * time.Millisecond)
		l.endStall()
		c.undisturbed(l, term, calls)
	})
}

// Only the leader has something to write, so that the followers must probe their disks to learn of the stall.
func TestIdleFollowersDetectSharedDiskStall(t *testing.T) {
	c := stallable(t, 202, 3, Always)
	c.run(time.Second)
	l := c.leader()
	term := l.n.groups.all[1].term
	for _, d := range c.nodes {
		d.delay = true
	}
	l.n.writer.chores = append(l.n.writer.chores, chore{l.n.store.log.StartProbe, func(error) {}})
	c.run(3 * time.Second)
	for _, d := range c.nodes {
		d.endStall()
	}
	c.undisturbed(l, term, nil)
}

func TestBriefStallOfTheLeaderCausesNoElection(t *testing.T) {
	eachSyncMode(t, func(t *testing.T, mode SyncMode) {
		c := stallable(t, 203, 3, mode)
		l := c.leader()
		term := l.n.groups.all[1].term
		l.delay = true
		calls := c.load(400 * time.Millisecond)
		l.endStall()
		c.undisturbed(l, term, calls)
	})
}

func TestStalledLeaderHandsOverAndFailsItsWrites(t *testing.T) {
	eachSyncMode(t, func(t *testing.T, mode SyncMode) {
		c := stallable(t, 204, 3, mode)
		old := c.leader()
		term := old.n.groups.all[1].term
		old.delay = true
		o := old.propose("stalled")
		c.until("another leader", time.Second, func() bool { return c.leader() != nil && c.leader() != old })
		c.until("the write fails", time.Second, func() bool { return o.err != nil })
		if !errors.Is(o.err, ErrUncertain) {
			t.Errorf("the write at the stalled node has failed with %v", o.err)
		}
		c.undisturbed(c.leader(), term+1, nil)
		old.endStall()
		c.until("settled", 5*time.Second, c.settled)
	})
}

func TestWriteWithoutALeaderFailsAfterTheHold(t *testing.T) {
	eachSyncMode(t, func(t *testing.T, mode SyncMode) {
		c := stallable(t, 205, 3, mode)
		c.kill(2)
		c.kill(3)
		c.run(2 * time.Second)
		o := c.node(1).propose("alone")
		c.until("the write fails", 1700*time.Millisecond, func() bool { return errors.Is(o.err, ErrDropped) })
	})
}

// The entries that a node without peers accepts during a stall follow those that are being written.
func TestLoneNodeReadsAndAcceptsWritesDuringAStall(t *testing.T) {
	c := stallable(t, 206, 1, Always)
	d := c.node(1)
	term := d.n.groups.all[1].term
	d.delay = true
	var calls []*call
	for i := range 3 {
		calls = append(calls, d.propose(fmt.Sprint("stalled ", i)))
		c.run(time.Second)
	}
	if got := d.n.InFlight(1); got != WritesHeld {
		t.Errorf("InFlight is %d, want WritesHeld, without which the sessions stop reading all clients", got)
	}
	if r := d.read(); !r.done || r.err != nil || calls[0].applied != 0 {
		t.Errorf("read: done %v, %v; the first write was applied %d times", r.done, r.err, calls[0].applied)
	}
	d.endStall()
	c.undisturbed(d, term, calls)
}
