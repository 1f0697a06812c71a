package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// A follower repeats its proposals after a broken link, and the leader must not apply them again (invariant I6 in
// doc.go).
func TestRepeatedProposalIsAppliedOnce(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	leader := c.leader()
	g := leader.n.groups.all[1]
	first := forwarded{from: 2, incarnation: 7, seq: 1, data: []byte("first")}
	second := forwarded{from: 2, incarnation: 7, seq: 2, data: []byte("second")}
	afterRestart := forwarded{from: 2, incarnation: 8, seq: 1, data: []byte("after a restart")}

	for range 2 { // The copies of the second round arrive after the commit.
		for _, proposal := range []forwarded{first, first, second, first, afterRestart} {
			g.proposals.acceptForwarded(g.term, proposal)
		}
		c.run(time.Second)
	}

	if want := []string{"first", "second", "after a restart"}; !slices.Equal(leader.sm.entries, want) {
		t.Errorf("applied %q, want %q", leader.sm.entries, want)
	}
}

// The sender repeats a proposal in the next term, so the leader must ignore a copy that was sent for any other term
// (invariant I5 in doc.go).
func TestProposalForAnotherTermIsIgnored(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	leader := c.leader()
	g := leader.n.groups.all[1]

	g.proposals.acceptForwarded(g.term-1, forwarded{from: 2, incarnation: 7, seq: 1, data: []byte("late")})
	g.proposals.acceptForwarded(g.term+1, forwarded{from: 2, incarnation: 7, seq: 2, data: []byte("early")})
	g.proposals.acceptForwarded(g.term, forwarded{from: 2, incarnation: 7, seq: 3, data: []byte("timely")})
	c.run(time.Second)

	if want := []string{"timely"}; !slices.Equal(leader.sm.entries, want) {
		t.Errorf("applied %q, want %q", leader.sm.entries, want)
	}
}

// A follower catches up by a snapshot, so it cannot tell whether its pending proposal was applied. It must report an
// unknown outcome instead of sending the proposal again.
func TestProposalCoveredByASnapshotIsUncertain(t *testing.T) {
	c := newTestCluster(t, 1, 3, func(cfg *Config) {
		cfg.SnapshotBytes = 2000
		cfg.TailEntries = 8
		cfg.HoldMs = 600_000
	})
	leader := c.leader()
	follower := c.node(leader.i%3 + 1)

	write := follower.propose("covered")
	follower.turn()
	follower.paused = true
	c.until("the leader applies the write", time.Second, func() bool { return len(leader.sm.entries) == 1 })
	c.breakLink(leader, follower)
	c.run(5 * time.Second)

	covered := leader.n.Status().Groups[1].Applied
	c.until("the log lacks the write", time.Minute, func() bool {
		leader.propose("filler")
		return leader.n.Status().Groups[1].First > covered
	})
	follower.paused = false
	c.until("the follower has caught up", 20*time.Second, c.settled)

	if write.appliedCount != 0 || !errors.Is(write.err, ErrUncertain) {
		t.Errorf("applied %d times with the error %v, want ErrUncertain", write.appliedCount, write.err)
	}
}

// Every process counts its proposals from the same start, so an entry of another node can have the sequence number of a
// pending proposal. That entry must not complete the proposal (invariant I1 in doc.go).
func TestEntryOfAnotherProcessAnswersNoProposal(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	leader := c.leader()
	follower := c.node(leader.i%3 + 1)
	c.net.delay = 20 * time.Millisecond

	leader.propose("of the leader")
	write := follower.propose("of the follower")
	c.until("the write is answered", time.Second, func() bool { return write.appliedCount == 1 })

	if got := follower.sm.entries[write.entryPosition-1]; got != "of the follower" {
		t.Errorf("the follower's write is answered by the entry %q", got)
	}
}
