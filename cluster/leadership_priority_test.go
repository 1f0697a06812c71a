package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// stableTime is how long a preferred node must be healthy in these tests before it gets the leadership.
const stableTime = 2 * time.Second

// priorityCluster is a test cluster whose nodes have leader priorities. Node 1 leads at first.
type priorityCluster struct {
	*testCluster
	priorities map[string]int // by host
	calls      []*proposalOutcome
}

func newPriorityCluster(t *testing.T, seed uint64, size int, edit func(*Config)) *priorityCluster {
	t.Helper()
	c := &priorityCluster{priorities: map[string]int{}}
	c.testCluster = newTestCluster(t, seed, size, func(cfg *Config) {
		host := cfg.Announce.Host
		cfg.Priority = func() int { return c.priorities[host] }
		cfg.StableTicks = 40
		if edit != nil {
			edit(cfg)
		}
	})
	for _, d := range c.nodes {
		d.n.MayServe() // A node begins to serve only when MayServe is called.
	}
	return c
}

func (c *priorityCluster) setPriority(i, priority int) { c.priorities[c.node(i).addr.Host] = priority }

// leadsAll reports whether a node leads all of its groups.
func (d *testNode) leadsAll() bool {
	return d.live() && countOf(d.n.groups.all, (*group).isReadyLeader) == len(d.n.groups.all)
}

// writeAtAllNodes lets 50 ms pass, in which each live node proposes a write.
func (c *priorityCluster) writeAtAllNodes() {
	for _, d := range c.nodes {
		if d.live() && d.n.MayServe() {
			c.calls = append(c.calls, d.propose(fmt.Sprint("write ", len(c.calls))))
		}
	}
	c.run(50 * time.Millisecond)
}

// requireLeaderAfter proposes writes until node i leads all groups. It fails unless that takes about as long as wait.
func (c *priorityCluster) requireLeaderAfter(i int, wait time.Duration) {
	c.t.Helper()
	began := c.net.now
	for !c.node(i).leadsAll() {
		if c.net.now > began+wait+2*time.Second {
			c.t.Fatalf("node %d does not lead after %v, want %v\n%s", i, c.net.now-began, wait, c)
		}
		c.writeAtAllNodes()
	}
	if took := c.net.now - began; took < wait-200*time.Millisecond {
		c.t.Fatalf("node %d leads after %v, want %v", i, took, wait)
	}
}

// requireSameLeaderFor checks that the data group keeps its leader and its term under load, and that no transfer
// begins.
func (c *priorityCluster) requireSameLeaderFor(d time.Duration) {
	c.t.Helper()
	g := c.leader().n.groups.all[1]
	for term, end := g.term, c.net.now+d; c.net.now < end; c.writeAtAllNodes() {
		if g.term != term || !g.isLeader() || g.rawNode.BasicStatus().LeadTransferee != 0 {
			c.t.Fatalf("the leadership of term %d moves\n%s", term, c)
		}
	}
}

// requireAllApplied checks that each write so far is applied once.
func (c *priorityCluster) requireAllApplied() {
	c.t.Helper()
	c.until("all writes have an outcome", 5*time.Second, func() bool {
		return countOf(c.nodes, func(d *testNode) bool { return d.live() && !d.n.Idle() }) == 0
	})
	for i, o := range c.calls {
		if o.appliedCount != 1 || o.err != nil {
			c.t.Fatalf("write %d of %d was applied %d times: %v", i, len(c.calls), o.appliedCount, o.err)
		}
	}
}

func (c *priorityCluster) awaitLeaderOtherThan(i int) {
	c.t.Helper()
	for end := c.net.now + 5*time.Second; c.leader() == nil || c.leader() == c.node(i); c.writeAtAllNodes() {
		if c.net.now > end {
			c.t.Fatalf("no other node than %d leads\n%s", i, c)
		}
	}
}

// transfer asks node via, as an operator would, to make node to the leader of the data group, and waits for the result.
func (c *priorityCluster) transfer(via, to int) {
	c.t.Helper()
	done := false
	c.node(via).n.Transfer(1, c.node(to).n.NodeID, func(err error) {
		done = true
		if err != nil {
			c.t.Errorf("transfer to node %d: %v", to, err)
		}
	})
	c.node(via).needsTurn = true
	c.until("the transfer ends", 2*time.Second, func() bool { return done })
}

func TestHighestPriorityLeadsAllGroups(t *testing.T) {
	c := newPriorityCluster(t, 701, 5, func(cfg *Config) { cfg.Groups, cfg.PartBytes = 2, testFragmentBytes })
	term := c.leader().n.groups.all[1].term
	c.setPriority(2, 1)
	c.setPriority(4, 7)
	c.requireLeaderAfter(4, stableTime)
	if got := c.node(4).n.groups.all[1].term; got != term+1 {
		t.Errorf("term %d follows term %d, want one handover", got, term)
	}
	c.setPriority(3, 7)
	c.requireSameLeaderFor(2 * stableTime)
	c.setPriority(4, 0)
	for end := c.net.now + 2*stableTime; !c.node(3).leadsAll() && c.net.now < end; c.run(10 * time.Millisecond) {
		c.calls = append(c.calls, c.node(5).proposeLarge(fmt.Sprintf("%0*d", 2*testFragmentBytes, len(c.calls))))
	}
	c.requireLeaderAfter(3, 0)
	c.requireAllApplied()
}

func TestEqualPrioritiesCauseNoLeadershipTransfer(t *testing.T) {
	c := newPriorityCluster(t, 702, 3, nil)
	for _, d := range c.nodes {
		if said := d.n.leadership.appendCandidacy(nil); len(said) > 0 {
			t.Errorf("without priorities, node %d sends %s", d.i, said)
		}
		c.setPriority(d.i, 5)
	}
	c.requireSameLeaderFor(3 * stableTime)
}

// The wait until the preferred node regains the leadership doubles with each of its failures after the first, also if
// the node returns as a new member.
func TestPreferredLeaderReturnsWithBackoff(t *testing.T) {
	tier.Medium(t)
	for _, inMemory := range []bool{false, true} {
		c := newPriorityCluster(t, 703, 3, func(cfg *Config) { cfg.InMemory = inMemory })
		c.setPriority(2, 1)
		c.requireLeaderAfter(2, stableTime)
		for _, factor := range []time.Duration{1, 2, 4} {
			c.kill(2)
			c.awaitLeaderOtherThan(2)
			if inMemory {
				c.node(2).fs = wipedDisk()
				c.join(2, c.leader().i)
			} else {
				c.restart(2)
			}
			c.requireLeaderAfter(2, factor*stableTime)
		}
	}
}

func TestLongLeadershipCancelsTheBackoff(t *testing.T) {
	const stable = 10 * 50 * time.Millisecond
	c := newPriorityCluster(t, 704, 3, func(cfg *Config) { cfg.StableTicks = 10 })
	c.setPriority(2, 1)
	c.requireLeaderAfter(2, stable)
	fail := func(wait time.Duration) {
		t.Helper()
		c.kill(2)
		c.awaitLeaderOtherThan(2)
		c.restart(2)
		c.requireLeaderAfter(2, wait)
	}
	for _, factor := range []time.Duration{1, 2, 4} {
		fail(factor * stable)
	}
	c.run(provenStablePeriods*stable + time.Second)
	fail(stable)
}

func TestNodeThatKeepsFailingNeverLeads(t *testing.T) {
	c := newPriorityCluster(t, 705, 3, nil)
	c.setPriority(3, 1)
	for range 4 {
		c.requireSameLeaderFor(stableTime * 3 / 4)
		c.node(3).paused = true
		c.requireSameLeaderFor(800 * time.Millisecond)
		c.node(3).paused = false
	}
	c.requireLeaderAfter(3, stableTime)
}

// A preferred node gets no leadership while it has one of these problems, and gets it when the problem has ended.
func TestUnhealthyNodeIsNotPreferred(t *testing.T) {
	tier.Medium(t)
	setLink := func(d *testNode, isCut bool, others ...int) {
		for _, i := range others {
			d.c.net.heal(d.addr.Bus(), d.c.node(i).addr.Bus())
			if isCut {
				d.c.net.partition(d.addr.Bus(), d.c.node(i).addr.Bus())
			}
		}
	}
	for name, set := range map[string]func(d *testNode, on bool){
		"stopping":    func(d *testNode, on bool) { d.n.readiness.isPreparingStop = on },
		"unavailable": func(d *testNode, on bool) { d.n.Serving().Announce(nodestatus.Serving{Unavailable: on}) },
		"applies slowly": func(d *testNode, on bool) {
			d.n.cfg.Behind = func(uint32) (bool, bool) { return on, on }
		},
		"wrong clock": func(d *testNode, on bool) {
			d.wallClockError = 0
			if on {
				d.wallClockError = time.Hour
			}
		},
		"no quorum":          func(d *testNode, on bool) { setLink(d, on, 2, 3, 4) },
		"cuts off one voter": func(d *testNode, on bool) { setLink(d, on, 2) },
		"learner": func(d *testNode, on bool) {
			change := map[bool]func(string, func(error)){true: d.c.node(1).n.Demote, false: d.c.node(1).n.Promote}
			change[on](d.n.NodeID, func(err error) {
				if err != nil {
					d.c.t.Error(err)
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newPriorityCluster(t, 706, 5, nil)
			c.setPriority(5, 1)
			c.run(100 * time.Millisecond)
			set(c.node(5), true)
			c.requireSameLeaderFor(2 * stableTime)
			set(c.node(5), false)
			c.until("the preferred node leads", 4*stableTime, c.node(5).leadsAll)
		})
	}
}

func TestPriorityYieldsToASlowDisk(t *testing.T) {
	c := newPriorityCluster(t, 707, 3, nil)
	for _, d := range c.nodes {
		d.setSyncTime(time.Millisecond)
	}
	c.setPriority(1, 1)
	c.requireSameLeaderFor(time.Second)
	c.node(1).setSyncTime(200 * time.Millisecond)
	c.awaitLeaderOtherThan(1)
	c.requireSameLeaderFor(4 * stableTime)
	c.node(1).setSyncTime(time.Millisecond)
	c.until("the node leads again, although no write shows that its disk is fast", 10*stableTime, c.node(1).leadsAll)
}

func TestPriorityCountsIfAllDisksAreSlow(t *testing.T) {
	c := newPriorityCluster(t, 708, 3, nil)
	for _, d := range c.nodes {
		d.setSyncTime(30 * time.Millisecond)
	}
	c.requireSameLeaderFor(time.Second)
	c.setPriority(3, 1)
	c.requireLeaderAfter(3, stableTime)
	c.requireAllApplied()
}

func TestPriorityYieldsToAFullDisk(t *testing.T) {
	c := newPriorityCluster(t, 709, 3, nil)
	c.setPriority(1, 1)
	d := c.node(1)
	d.fs.SetQuota(d.fs.UsedBytes())
	c.until("the disk is full", 10*time.Second, func() bool {
		d.propose(fmt.Sprintf("%01000d", c.net.now))
		return d.n.writer.noSpace
	})
	c.awaitLeaderOtherThan(1)
	c.requireSameLeaderFor(3 * stableTime)
	d.fs.SetQuota(0)
	c.requireLeaderAfter(1, stableTime)
}

// A leader that shuts down transfers leadership at once to the node with the next highest priority, and does not get
// the leadership back.
func TestPriorityYieldsToAGracefulStop(t *testing.T) {
	for _, next := range []int{2, 3} {
		c := newPriorityCluster(t, 710, 3, nil)
		c.setPriority(1, 2)
		c.setPriority(next, 1)
		c.requireSameLeaderFor(time.Second)
		c.node(1).n.PrepareStop()
		c.node(1).n.Shutdown()
		c.run(100 * time.Millisecond)
		if !c.node(next).leadsAll() {
			t.Fatalf("node %d does not lead\n%s", next, c)
		}
		c.requireSameLeaderFor(3 * stableTime)
		c.requireAllApplied()
	}
}

func TestGracefulRestartsDoNotLengthenTheWait(t *testing.T) {
	c := newPriorityCluster(t, 713, 3, nil)
	c.setPriority(1, 1)
	for range 4 {
		c.requireSameLeaderFor(time.Second)
		c.node(1).n.PrepareStop()
		c.node(1).n.Shutdown()
		c.awaitLeaderOtherThan(1)
		c.kill(1)
		c.restart(1)
		c.requireLeaderAfter(1, stableTime)
	}
}

func TestPriorityYieldsToAnOperator(t *testing.T) {
	for via := 1; via <= 3; via++ {
		c := newPriorityCluster(t, 711, 3, nil)
		c.setPriority(1, 1)
		c.requireSameLeaderFor(time.Second)
		c.transfer(via, 2)
		c.requireSameLeaderFor(3 * stableTime)
		switch via {
		case 1: // A change of the priorities cancels the operator's choice.
			c.setPriority(1, 2)
			c.requireLeaderAfter(1, stableTime)
		case 2: // A change of leader cancels the operator's choice.
			c.kill(2)
			c.until("the preferred node leads", 2*stableTime, c.node(1).leadsAll)
		case 3: // The operator's choice expires after operatorChoiceTime.
			pf := &c.node(2).n.leadership
			pf.successions[1].chosenUntil -= uint64((operatorChoiceTime - 4*stableTime) / pf.tickLength())
			c.requireLeaderAfter(1, stableTime)
		}
	}
}

// The preferred node ignores the leadership transfer. The leader must abort each attempt before the waiting writes time
// out, even though the election timeout is longer than their timeout, and must retry less and less often.
func TestFailedHandoverFailsNoWrite(t *testing.T) {
	c := newPriorityCluster(t, 712, 3, func(cfg *Config) { cfg.HoldMs = 300 })
	c.setPriority(3, 1)
	g, successor := c.node(1).n.groups.all[1], c.node(3).n.groups.all[1]
	successor.snapshotLoader.wipedLogEnd.Term = 1 << 40 // The node reports that it is healthy, but refuses to campaign.
	var attempts []time.Duration
	for end, was := c.net.now+9*stableTime, false; c.net.now < end; c.writeAtAllNodes() {
		is := g.rawNode.BasicStatus().LeadTransferee != 0
		if is && !was {
			attempts = append(attempts, c.net.now)
		}
		was = is
	}
	if len(attempts) != 4 || attempts[3]-attempts[2] < 4*stableTime || !g.isLeader() {
		t.Errorf("attempts at %v, want four with growing pauses\n%s", attempts, c)
	}
	c.requireAllApplied()
}
