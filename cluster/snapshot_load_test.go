package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// newClusterInSnapshotTransfer returns a cluster with a follower that has missed more entries than the leader's log
// keeps, and has just begun to receive a snapshot.
func newClusterInSnapshotTransfer(
	t *testing.T, inMemory bool, options ...func(*Config),
) (c *testCluster, leader, follower *testNode) {
	t.Helper()
	c = newTestCluster(t, 72, 3, func(cfg *Config) {
		cfg.SnapshotBytes = 32 << 10
		cfg.TailEntries = 2
		cfg.InMemory = inMemory
		for _, change := range options {
			change(cfg)
		}
	})
	l := c.leader()
	f := c.node(1 + l.i%3)
	write := func() {
		o := l.propose(fmt.Sprint(c.net.now, strings.Repeat("x", 16<<10)))
		c.until("applied", time.Second, func() bool { return o.appliedCount == 1 })
		c.run(20 * time.Millisecond)
	}
	write()
	c.net.partition(l.addr.Bus(), f.addr.Bus())
	c.breakLink(l, f)
	for range 24 {
		write()
	}
	c.net.rate = 1 << 20
	clear(c.net.partitions)
	c.until("a transfer begins", 20*time.Second, func() bool {
		return f.n.groups.all[1].snapshotReceiver.incoming != nil
	})
	return c, l, f
}

// transferStages lists the stages of a snapshot transfer in order, each with a test for whether the follower has
// reached it.
var transferStages = []struct {
	name    string
	reached func(g *group) bool
}{
	{"begun", func(g *group) bool { return g.snapshotReceiver.incoming != nil }},
	{"half", func(g *group) bool {
		return g.snapshotReceiver.incoming != nil &&
			g.snapshotReceiver.incoming.writtenBytes > g.snapshotReceiver.incoming.size/2
	}},
	{"arrived", func(g *group) bool {
		return g.snapshotReceiver.incoming != nil && g.snapshotReceiver.incoming.isComplete
	}},
	{"accepted", func(g *group) bool { return g.snapshotReceiver.incoming == nil && g.snapshots.index > 20 }},
}

// The leader crashes at each stage of a snapshot transfer in turn. The two remaining nodes must elect a leader and lose
// no entry, even if the in-memory receiver has already discarded its old state.
func TestLeaderCrashDuringSnapshotTransferLosesNothing(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		for _, step := range transferStages {
			t.Run(fmt.Sprint(step.name, " inMemory=", inMemory), func(t *testing.T) {
				c, l, f := newClusterInSnapshotTransfer(t, inMemory)
				g := f.n.groups.all[1]
				want := len(l.sm.entries)
				c.until(step.name, 5*time.Second, func() bool { return step.reached(g) })
				if released := len(f.sm.entries) == 0; released != (inMemory == (step.name != "accepted")) {
					t.Errorf("the follower has %d entries in its state", len(f.sm.entries))
				}
				c.kill(l.i)
				c.until("the follower is filled", 10*time.Second, func() bool {
					return len(f.sm.entries) == want && c.leader() != nil && c.leader().n.groups.all[1].isReadyLeader()
				})
				o := f.propose("after")
				c.until("a write", 5*time.Second, func() bool { return o.appliedCount == 1 })
				c.until("both have it", time.Second, func() bool { return len(c.node(6-l.i-f.i).sm.entries) > want })
				checkLogs(t, c)
			})
		}
	}
}

// A durable follower keeps its old state when a corrupted snapshot arrives, whereas an in-memory follower has already
// discarded its state. Both must get the snapshot again.
func TestSnapshotCorruptedInTransitIsResent(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		for _, offset := range []int64{20, 200_000, -5} { // in the header, in a block, in the trailer
			t.Run(fmt.Sprint(offset, " inMemory=", inMemory), func(t *testing.T) {
				c, _, f := newClusterInSnapshotTransfer(t, inMemory)
				g := f.n.groups.all[1]
				in := g.snapshotReceiver.incoming
				in.sink = &corruptingSink{snapSink: in.sink, at: (offset + in.size) % in.size}
				c.until("the transfer ends", 5*time.Second, func() bool { return g.snapshotReceiver.incoming != in })
				if g.snapshotLoader.prepared != nil || g.snapshotReceiver.acceptedStream == in.stream ||
					g.snapshotLoader.unloaded != inMemory {
					t.Fatalf("prepared %v, unloaded %v", g.snapshotLoader.prepared, g.snapshotLoader.unloaded)
				}
				c.until("settled", 10*time.Second, c.settled)
				checkLogs(t, c)
			})
		}
	}
}

// corruptingSink flips one bit of a snapshot.
type corruptingSink struct {
	snapSink
	at int64
}

func (s *corruptingSink) Write(p []byte) (int, error) {
	if s.at >= 0 && s.at < int64(len(p)) {
		p = append([]byte(nil), p...)
		p[s.at] ^= 1
	}
	s.at -= int64(len(p))
	return s.snapSink.Write(p)
}

// loadingFollower returns a cluster with a durable follower that has stored a received snapshot and discarded its old
// state, but has not loaded the snapshot yet.
func loadingFollower(t *testing.T) (c *testCluster, leader, follower *testNode) {
	t.Helper()
	c, l, f := newClusterInSnapshotTransfer(t, false)
	g := f.n.groups.all[1]
	c.until("it has arrived", 5*time.Second, func() bool {
		return g.snapshotReceiver.incoming != nil && g.snapshotReceiver.incoming.isComplete
	})
	f.isBackgroundStalled = true
	c.until("it is unloaded", time.Second, func() bool { return g.snapshotLoader.unloaded })
	return c, l, f
}

func TestLoadingNodeAcknowledgesAndServesNothing(t *testing.T) {
	c, l, f := loadingFollower(t)
	c.kill(6 - l.i - f.i)
	o := l.propose("needs the loading node")
	r := f.read()
	c.until("the write is committed", time.Second, func() bool { return o.appliedCount == 1 })
	c.until("the read ends", 3*time.Second, func() bool { return r.done })
	if r.err == nil || len(f.sm.entries) > 0 {
		t.Fatalf("a read has ended with %v, and the state has %d entries", r.err, len(f.sm.entries))
	}
	c.losePower(f.i)
	f.isBackgroundStalled, f.stalledWork = false, nil
	c.restart(f.i)
	c.until("it has all", 5*time.Second, func() bool { return len(f.sm.entries) == len(l.sm.entries) })
	checkLogs(t, c)
}

func TestSnapshotCorruptedBeforeLoadStopsNode(t *testing.T) {
	c, _, f := loadingFollower(t)
	path := f.n.groups.all[1].snapshotLoader.prepared.info.Path
	if err := f.fs.Corrupt(path, 100_000, 4); err != nil {
		t.Fatal(err)
	}
	f.isExpectedError = func(err error) bool { return strings.Contains(err.Error(), path) }
	f.posted = f.stalledWork
	f.isBackgroundStalled = false
	c.until("the node stops", time.Second, func() bool { return f.err != nil })
}

func TestWipedNodeElectsNoShorterLog(t *testing.T) {
	_, l, f := newClusterInSnapshotTransfer(t, true)
	g := f.n.groups.all[1]
	short := g.snapshotLoader.wipedLogEnd
	short.Index--
	if g.lastWrittenIndex() != 0 || g.mayElect(l.n.Number, short) ||
		g.mayElect(f.n.Number, g.snapshotLoader.wipedLogEnd) ||
		!g.mayElect(l.n.Number, g.snapshotLoader.wipedLogEnd) {
		t.Errorf("the log ends at %v, and did at %v", g.logEnd(), g.snapshotLoader.wipedLogEnd)
	}
}

// twoStateRegister is a test state machine with enough memory to keep its state while it loads a snapshot.
type twoStateRegister struct{ *register }

func (twoStateRegister) HasRoomFor(int64) bool { return true }

func TestNodeWithRoomKeepsItsStateDuringATransfer(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		c, l, f := newClusterInSnapshotTransfer(t, inMemory, func(cfg *Config) {
			plain := cfg.NewStateMachine
			cfg.NewStateMachine = func(group uint32) StateMachine { return twoStateRegister{plain(group).(*register)} }
		})
		c.until("the follower is filled", 10*time.Second, func() bool {
			if len(f.sm.entries) == 0 || f.n.groups.all[1].lastWrittenIndex() == 0 {
				t.Fatalf("inMemory=%v: the follower has released its state or its log", inMemory)
			}
			return len(f.sm.entries) == len(l.sm.entries)
		})
		checkLogs(t, c)
	}
}

func TestRefusedSnapshotsAreRepeatedRarely(t *testing.T) {
	c, _, f := newClusterInSnapshotTransfer(t, false)
	g := f.n.groups.all[1]
	transfers := 0
	for range 2000 {
		if in := g.snapshotReceiver.incoming; in != nil && !in.isComplete {
			transfers++
			g.snapshotReceiver.drop(in)
			g.snapshotReceiver.ack(in, snapFailed)
		}
		c.run(5 * time.Millisecond)
	}
	if transfers < 3 || transfers > 12 {
		t.Errorf("%d transfers in 10 s", transfers)
	}
	c.until("settled", 5*time.Second, c.settled)
}

// An in-memory follower discards its log for a snapshot, and the transfer fails. The leader still has the entries after
// the discarded log, so it sends entries, and Raft would ignore each rejection as stale. The follower must get another
// snapshot nevertheless.
func TestWipedNodeIsRefilledAfterAFailedSnapshot(t *testing.T) {
	c := newTestCluster(t, 73, 3, func(cfg *Config) { cfg.InMemory = true })
	c.commit("before")
	l := c.leader()
	f := c.node(1 + l.i%3)
	g := f.n.groups.all[1]

	write := l.propose("missed")
	meta := &pb.SnapshotMetadata{Index: new(g.lastWrittenIndex() + 1), Term: new(g.term), ConfState: g.conf}
	m := &pb.Message{Type: pb.MsgSnap.Enum(), Term: new(g.term), Snapshot: &pb.Snapshot{Metadata: meta}}
	g.snapshotReceiver.begin(f.n.peers.byNumber[l.n.Number], 1, twoCopiesBytes+1, m)
	c.until("the others commit", time.Second, func() bool { return write.appliedCount == 1 })
	g.snapshotReceiver.fail(g.snapshotReceiver.incoming, errTransferAborted)
	if g.lastWrittenIndex() != 0 || len(f.sm.entries) != 0 {
		t.Fatalf("the follower has kept its log or its state\n%s", c)
	}

	c.until("the follower is refilled", 5*time.Second, func() bool { return len(f.sm.entries) > 0 })
	c.requireEntries("before", "missed")
}
