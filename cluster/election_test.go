package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

type longTimeoutRegister struct{ StateMachine }

func (longTimeoutRegister) ExtraTimeout(time.Duration) time.Duration { return 3 * time.Second }

func TestExtraTimeoutCoversLongTurns(t *testing.T) {
	c := newTestCluster(t, 23, 3, nil)
	lead := c.leader()
	g := lead.n.groups.all[1]
	term, metaTerm := g.term, lead.n.groups.all[0].term
	for _, d := range c.nodes {
		d.n.groups.all[1].sm = longTimeoutRegister{d.sm}
	}
	for _, pausesLeader := range []bool{true, false} {
		for _, d := range c.nodes {
			d.paused = (d == lead) == pausesLeader
		}
		write := lead.propose(fmt.Sprint(pausesLeader))
		c.run(2500 * time.Millisecond)
		for _, d := range c.nodes {
			d.paused = false
		}
		c.run(3 * time.Second)
		if !g.isLeader() || g.term != term {
			t.Fatalf("the term went from %d to %d; the leader was paused: %v", term, g.term, pausesLeader)
		}
		if now := lead.n.groups.all[0].term; write.appliedCount != 1 || now != metaTerm {
			t.Fatalf("the write was applied %d times; the metadata has term %d, want %d", write.appliedCount,
				now, metaTerm)
		}
	}
	lead.paused = true
	c.until("a leader that stays silent is replaced", 6*time.Second, func() bool { return c.leader() != nil })
}

// A follower that was partitioned for a long time must return without causing a new term or a new leader.
func TestReturningNodeCausesNoElection(t *testing.T) {
	tier.Medium(t)
	c := newTestCluster(t, 132, 3, nil)
	c.writeFor(time.Second)
	leader := c.leader()
	term := leader.n.Status().Groups[1].Term
	var away *testNode
	for _, d := range c.nodes {
		if d != leader {
			away = d
		}
	}
	for _, d := range c.nodes {
		if d != away {
			c.net.partition(away.addr.Bus(), d.addr.Bus())
		}
	}
	c.writeFor(20 * time.Second)
	if got := away.n.Status().Groups[1]; got.Role != "candidate" && got.Leader != 0 {
		t.Errorf("the node that is cut off is a %s that follows %d", got.Role, got.Leader)
	}
	for _, d := range c.nodes {
		c.net.heal(away.addr.Bus(), d.addr.Bus())
	}
	calls := c.writeFor(5 * time.Second)
	c.until("settled", 10*time.Second, c.settled)
	if got := c.leader(); got != leader || got.n.Status().Groups[1].Term != term {
		t.Errorf("leader %d of term %d before; now\n%s", leader.i, term, c)
	}
	for _, o := range calls {
		if o.err != nil {
			t.Errorf("a write failed: %v", o.err)
		}
	}
}

// A node must not campaign while it still replays its log after a restart, because Raft would then read all unapplied
// entries in one iteration of the event loop.
func TestNodeCampaignsOnlyAfterItsReplay(t *testing.T) {
	c := newTestCluster(t, 133, 3, func(cfg *Config) {
		cfg.SnapshotBytes = 1 << 30
	})
	for range 4 * 8 { // Write enough that Raft hands out the log for the replay in several batches.
		c.leader().propose(string(make([]byte, appendBytesMax/8)))
		c.run(50 * time.Millisecond)
	}
	for _, d := range c.nodes {
		c.kill(d.i)
	}

	isSlow := true
	for _, d := range c.nodes {
		c.restart(d.i)
		g := d.n.groups.all[1]
		d.n.cfg.Behind = func(group uint32) (bool, bool) {
			waits := isSlow && group != 0 && len(g.conf.GetVoters()) == 3
			return waits, waits
		}
	}
	c.run(5 * time.Second)
	for _, d := range c.nodes {
		if g := d.n.groups.all[1]; g.applied >= g.commit || !g.isVoter() || g.lead != 0 {
			t.Fatalf("node %d is not a replaying voter without a leader\n%s", d.i, c)
		}
		if !d.n.Serving().Progress().HearsLeader {
			t.Errorf("node %d counts as cut off, although the election waits only for the replay", d.i)
		}
	}

	isSlow = false
	c.until("a leader is elected after the replay", 3*time.Second, func() bool { return c.leader() != nil })
}
