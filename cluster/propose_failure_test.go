package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

// The tests in this file check that a write which is reported as failed is never applied (invariant I3 in doc.go).

func (c *testCluster) requireFailure(o *proposalOutcome, want error) {
	c.t.Helper()
	if o.appliedCount != 0 || !errors.Is(o.err, want) {
		c.t.Fatalf("the write was applied %d times with the error %v, want %v", o.appliedCount, o.err, want)
	}
}

// requireEntriesAcrossRestart checks the entries of all nodes, before and after a restart that replays their logs.
func (c *testCluster) requireEntriesAcrossRestart(want ...string) {
	c.t.Helper()
	c.requireEntries(want...)
	for _, d := range c.nodes {
		c.kill(d.i)
		c.restart(d.i)
	}
	c.requireEntries(want...)
}

func (c *testCluster) freeDisk(d *testNode) {
	c.t.Helper()
	d.fs.SetQuota(0)
	c.until("the disk accepts writes", time.Second, func() bool { return !d.n.writer.noSpace })
}

func TestSingleNodeDropsWritesThatExceedItsReserve(t *testing.T) {
	for name, size := range map[string]int{"one entry": 512 << 10, "fragments": 3 << 20} {
		t.Run(name, func(t *testing.T) {
			c := newTestCluster(t, 821, 1, withLogReserve)
			d := c.node(1)
			c.commit("before")
			d.fs.SetQuota(d.fs.UsedBytes())

			small := d.propose("in the same append")
			large := d.proposeLarge(strings.Repeat("x", size))
			c.run(10 * time.Millisecond)
			c.requireFailure(small, ErrNoSpace)
			c.requireFailure(large, ErrNoSpace)

			c.run(2 * spaceRetryTime)
			verdict := d.proposeUnblocking()
			c.until("an entry uses the reserve", time.Second, func() bool { return verdict.appliedCount == 1 })

			c.freeDisk(d)
			c.commit("after")
			c.requireEntriesAcrossRestart("before", "verdict of 1", "after")
		})
	}
}

// A proposal with Unblocks, such as the cancellation of a blocked command, gets an unknown outcome when its node
// installs a snapshot. The caller repeats such a proposal, so the writes behind it must fail instead of overtaking it.
func TestWritesFailBehindAnUnblockingProposalThatASnapshotCovers(t *testing.T) {
	for _, unblocks := range []bool{false, true} {
		c := newTestCluster(t, 822, 3, func(cfg *Config) {
			withLogReserve(cfg)
			withSmallFragments(cfg)
			cfg.SnapshotBytes = 2000
			cfg.TailEntries = 2
			cfg.HoldMs = 600_000
		})
		d := c.leader()
		c.isolate(c.net.partition, d.i)
		first := &proposalOutcome{}
		d.n.Propose(1, &Proposal{Data: []byte("first"), Proposer: first, Unblocks: unblocks})
		c.until("another node leads", 5*time.Second, func() bool {
			return c.leader() != nil && !d.n.groups.all[1].isLeader()
		})

		// These writes stay unsent while the outcome of the first proposal is unknown. The first large write takes
		// all fragments that may be in flight, so the second one is not split yet.
		texts := []string{"push", strings.Repeat("a", 2*fragmentsInFlight*testFragmentBytes),
			strings.Repeat("b", 2*testFragmentBytes)}
		var writes []*proposalOutcome
		for _, text := range texts {
			writes = append(writes, d.proposeLarge(text))
		}

		leader := c.leader()
		c.breakLink(leader, d)
		c.until("the former leader needs a snapshot", time.Minute, func() bool {
			leader.propose("filler")
			return leader.n.Status().Groups[1].First > d.n.Status().Groups[1].Last+1
		})
		c.isolate(c.net.heal, d.i)
		c.until("all writes have ended", 20*time.Second, func() bool { return d.n.Idle() && c.settled() })
		c.commit("after")

		c.requireFailure(first, ErrUncertain)
		for i, write := range writes {
			isApplied := slices.Contains(leader.sm.entries, texts[i])
			if isApplied == unblocks || errors.Is(write.err, ErrDropped) != unblocks {
				t.Errorf("behind Unblocks %v, write %d is applied: %v, with the error %v", unblocks, i, isApplied, write.err)
			}
		}
	}
}

// The follower is a learner, so the leader cannot transfer leadership. The follower forwards its write before it hears
// that the leader's disk is full.
func TestLeaderWithAFullDiskRefusesAForwardedWrite(t *testing.T) {
	c := newTestCluster(t, 823, 2, withLogReserve)
	leader, follower := c.node(1), c.node(2)
	c.run(time.Second)
	c.net.delayFrom = map[string]time.Duration{follower.addr.Bus(): 50 * time.Millisecond}
	write := follower.propose("refused")
	follower.proposeUnblocking()

	filler := strings.Repeat("x", 128<<10)
	leader.fs.SetQuota(leader.fs.UsedBytes())
	leader.propose(filler)
	c.run(100 * time.Millisecond)
	c.requireFailure(write, ErrNoSpace)

	c.freeDisk(leader)
	c.commit("after")
	c.requireEntriesAcrossRestart(filler, "verdict of 2", "after")
}

// newLeaderThatCannotCommit returns a leader that queues all forwarded writes until resume is called. The followers'
// disks hang, so the entry "uncommitted" takes all the room that raft has for uncommitted entries.
func newLeaderThatCannotCommit(t *testing.T) (c *testCluster, leader, follower *testNode, resume func()) {
	c = newTestCluster(t, 824, 3, func(cfg *Config) {
		withLogReserve(cfg)
		cfg.UncommittedBytes = 1
	})
	c.run(time.Second)
	leader = c.leader()
	for _, d := range c.nodes {
		d.isBackgroundStalled = d != leader
		// Only a disk that counts as slow syncs in the background, where it can hang.
		d.n.writer.latency.isMeanSlow = d.isBackgroundStalled
	}
	leader.propose("uncommitted")
	c.run(10 * time.Millisecond)

	return c, leader, c.node(leader.i%3 + 1), func() {
		for _, d := range c.nodes {
			d.endStall()
		}
		c.run(time.Second)
	}
}

func TestLeaderRefusesQueuedWritesWhenItsDiskFills(t *testing.T) {
	c, leader, follower, resume := newLeaderThatCannotCommit(t)
	own := leader.propose("own")
	write := follower.propose("forwarded")
	follower.n.Propose(1, &Proposal{Data: []byte("verdict"), Unblocks: true})
	queue := &leader.n.groups.all[1].proposals
	c.until("both proposals are queued", time.Second, func() bool { return len(queue.forwarded) == 2 })

	// The leader's disk fills last, because a handover to a follower with room would discard the whole queue.
	for _, d := range []*testNode{follower, c.node(follower.i%3 + 1), leader} {
		d.n.writer.setSpace(false, true, false)
		d.needsTurn = true
		c.run(10 * time.Millisecond)
	}
	c.requireFailure(own, ErrNoSpace)
	c.requireFailure(write, ErrNoSpace)
	if queue.forwardedBytes != len("verdict") {
		t.Errorf("the queue counts %d bytes, want only those of the verdict", queue.forwardedBytes)
	}

	resume()
	c.requireEntriesAcrossRestart("uncommitted", "verdict")
}

func TestLeaderWithAFullQueueRefusesAForwardedWrite(t *testing.T) {
	c, leader, follower, resume := newLeaderThatCannotCommit(t)
	queue := &leader.n.groups.all[1].proposals
	queue.forwardedBytes += forwardedBytesMax // Real writes of this size would make the test slow.

	follower.propose("at the limit")
	write := follower.propose("refused")
	duplicate := forwarded{from: follower.n.Number, incarnation: follower.n.proc.incarnation,
		seq: follower.n.groups.all[1].proposals.seq, data: []byte("refused")}
	c.run(10 * time.Millisecond)
	c.requireFailure(write, ErrDropped)

	// A copy that was sent again after a broken link may arrive when the queue has room.
	queue.forwardedBytes -= forwardedBytesMax
	queue.acceptForwarded(c.term(), duplicate)

	queue.forwardedBytes += forwardedBytesMax
	follower.n.Propose(1, &Proposal{Data: []byte("verdict"), Unblocks: true})
	follower.needsTurn = true
	c.run(10 * time.Millisecond)
	resume()
	c.requireEntriesAcrossRestart("uncommitted", "at the limit", "verdict")
}
