package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// writeAndTimeAcks proposes a write at the leader every 5 ms for the duration d, and returns the time at which each
// write was acknowledged.
func (c *testCluster) writeAndTimeAcks(d time.Duration) (at map[string]time.Duration) {
	c.t.Helper()
	at = map[string]time.Duration{}
	calls := map[string]*proposalOutcome{}
	for end := c.net.now + d; c.net.now < end; c.run(5 * time.Millisecond) {
		if l := c.leader(); l != nil {
			name := fmt.Sprint("write ", c.net.now)
			calls[name] = l.propose(name)
		}
		for name, o := range calls {
			if o.appliedCount > 0 {
				at[name] = c.net.now
				delete(calls, name)
			}
		}
	}
	return at
}

// While fsyncs hang, appendfsync everysec acknowledges at most one more second of writes, so a power loss at that time
// loses no more than that second.
func TestEverySecLosesAtMostOneSecondOfWrites(t *testing.T) {
	for _, test := range []struct {
		name        string
		nodes, hang int
		least       int // the minimum number of writes that are acknowledged in four seconds
	}{{"a node alone", 1, 1, 80}, {"the leader of three", 3, 1, 600}, {"two of three", 3, 2, 80}, {"all of three", 3, 3, 80}} {
		t.Run(test.name, func(t *testing.T) {
			lost := 0
			for seed := range tier.Sample[uint64](2, 4) {
				lost += checkEverySecLoss(t, seed, test.nodes, test.hang, test.least)
			}
			if lost == 0 && test.hang == test.nodes {
				t.Error("nothing was ever lost: nothing was tested")
			}
		})
	}
}

func checkEverySecLoss(t *testing.T, seed uint64, nodes, hang, least int) (lost int) {
	boot := "first"
	c := newTestCluster(t, 143+seed, nodes, func(cfg *Config) {
		cfg.Sync, cfg.Boot = EverySec, boot
		cfg.WAL = wal.Options{} // With the default log sizes, these seeds lose writes.
	})
	for _, d := range c.nodes {
		d.setSyncTime(time.Millisecond)
	}
	// Let every node sync its log first, so that the disks that stall later do so at the same entry.
	c.run(time.Second)
	c.writeAndTimeAcks(time.Second)
	l := c.leader()
	all := hang == nodes
	term := l.n.groups.all[1].term
	l.isBackgroundStalled = true
	for _, d := range c.nodes {
		if hang > 1 && d != l {
			d.isBackgroundStalled = true
			hang--
		}
	}
	at := c.writeAndTimeAcks(4 * time.Second)
	if now := c.leader(); all && (now != l || l.n.groups.all[1].term != term) {
		t.Errorf("leadership moved, though all disks are alike\n%s", c)
	}
	r := c.leader().read()
	c.until("a read", time.Second, func() bool { return r.done && r.err == nil })
	for i, d := range c.nodes {
		c.losePower(i + 1)
		d.isBackgroundStalled, d.stalledWork = false, nil
	}
	boot = "second"
	for i, d := range c.nodes {
		d.isExpectedError = func(err error) bool { return errors.As(err, new(*DivergedError)) }
		c.restart(i + 1)
	}
	c.until("all serve again", 10*time.Second, func() bool {
		for i, d := range c.nodes {
			if d.err != nil { // The node has stopped because its log diverged from the others.
				c.kill(i + 1)
				c.restart(i + 1)
			}
		}
		return c.settled()
	})
	last, first := time.Duration(0), c.net.now // the last acknowledgement, and the first one of a lost write
	for data, when := range at {
		last = max(last, when)
		if !slices.Contains(c.leader().sm.entries, data) {
			lost, first = lost+1, min(first, when)
		}
	}
	if last-first > time.Second {
		t.Errorf("seed %d: %d writes are lost, the first of them acknowledged %v before the last one of all", seed, lost, last-first)
	}
	if len(at) < least {
		t.Errorf("seed %d: only %d writes were acknowledged", seed, len(at))
	}
	return lost
}

// A node that was down receives entries whose writes were acknowledged long ago. Even with appendfsync everysec, it
// must sync those entries before it confirms them, or a power loss could lose more than a second of writes.
func TestReturningNodeSyncsOldEntriesBeforeItConfirmsThem(t *testing.T) {
	c := newTestCluster(t, 145, 3, func(cfg *Config) { cfg.Sync = EverySec })
	l := c.leader()
	away := c.node(l.i%3 + 1)
	c.kill(away.i)
	c.writeAndTimeAcks(100 * time.Millisecond)
	c.restart(away.i)
	last := l.n.groups.all[1].lastWrittenIndex()
	c.until("the node has everything", 5*time.Second,
		func() bool { return l.n.groups.all[1].rawNode.Status().Progress[away.n.Number].Match >= last })
	if got := away.n.groups.all[1].durableIndex; got < last {
		t.Errorf("it has confirmed entry %d, and has %d on disk", last, got)
	}
}

// With appendfsync everysec, a follower that gets entries just after the majority syncs as rarely as the other nodes.
// Entries that it gets long after their commit must be synced before it confirms them.
func TestLateEntriesAreSynced(t *testing.T) {
	c := newTestCluster(t, 171, 3, func(cfg *Config) { cfg.Sync = EverySec })
	l, _, late := delayablePeer(t, c)
	before := late.fs.Syncs()
	for range 2000 {
		l.propose("x")
		c.run(time.Millisecond)
	}
	if got := late.fs.Syncs() - before; got > 20 {
		t.Errorf("%d syncs in two seconds", got)
	}
	c.kill(late.i)
	for range 100 {
		l.propose("x")
		c.run(time.Millisecond)
	}
	committed := l.n.groups.all[1].commit
	c.restart(late.i)
	c.until("it has all", time.Second,
		func() bool { return len(late.n.groups.all) > 1 && late.n.groups.all[1].lastWrittenIndex() >= committed })
	if got := late.n.groups.all[1].durableIndex; got < committed {
		t.Errorf("entry %d is the last one on its disk, and it has confirmed %d", got, committed)
	}
}

func TestFailedBackgroundSyncStopsTheNodeDuringAStalledWrite(t *testing.T) {
	c := newTestCluster(t, 1, 3, func(cfg *Config) {
		cfg.Sync = EverySec
		cfg.WAL = wal.Options{} // With the small default of the tests, each new segment would sync the log.
	})
	d := c.node(1 + c.leader().i%3)
	c.commit("first") // The first entries after a pause count as late, and are synced at once.
	c.commit("unsynced")
	d.isBackgroundStalled = true
	c.until("the fsync begins", 2*time.Second, func() bool { return d.n.writer.syncing })
	d.n.cfg.Inline = func(_, _ func()) bool { return false }
	c.commit("stalled")
	c.until("the write stalls", time.Second, func() bool { return d.n.writer.writing })

	broken := errors.New("input/output error")
	d.fs.OnSync = func(string) error { return broken }
	d.isExpectedError = func(err error) bool { return errors.Is(err, broken) }
	d.endStall()
	c.until("the node stops", 100*time.Millisecond, func() bool { return d.err != nil })
}
