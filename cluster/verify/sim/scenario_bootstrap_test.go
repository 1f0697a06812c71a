package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// newCluster is a scenario that begins with empty machines, which all have the same --join list.
type newCluster struct {
	scenario
	nodes      []*proc
	firewalled []*proc // the nodes whose cluster-port is closed
}

func playBootstrap(t *testing.T, l layout, script func(c *newCluster)) {
	t.Helper()
	w := newScenarioWorld(l)
	w.lists = true
	c := &newCluster{scenario: scenario{w}, nodes: w.procs[:l.nodes]}
	for _, p := range c.nodes {
		p.configure = c.addFirewall
	}

	if r := w.perform(func() { script(c) }); r.Err != nil {
		t.Fatalf("the end of the trace:\n%s\nscenario failed: %v", strings.Join(r.Tail, "\n"), r.Err)
	}
}

func (c *newCluster) addFirewall(cfg *cluster.Config) {
	dial := cfg.Dial
	cfg.Dial = func(addr string, done func(cluster.Socket, error) *cluster.Link) {
		if slices.ContainsFunc(c.firewalled, func(p *proc) bool { return p.addr.Bus() == addr }) {
			addr = "nowhere:2"
		}
		dial(addr, done)
	}
}

// start starts all nodes, with a closed cluster-port at the given nodes.
func (c *newCluster) start(firewalled ...*proc) {
	c.firewalled = firewalled
	for _, p := range c.nodes {
		p.start("join")
	}
}

// requireWait checks that the nodes of a new cluster refuse writes for five seconds, and that their readiness error
// says that they wait for more voters.
func (c *newCluster) requireWait(nodes ...*proc) {
	for end := c.now + 5*time.Second; c.now < end; c.runFor(200 * time.Millisecond) {
		for _, p := range nodes {
			if reply := c.connect(p).do("SET", "k", "1"); !strings.HasPrefix(reply, "-LOADING") {
				c.failf("C37: node %d replies %s to SET while the founder is the only voter", p.i, reply)
			}
		}
	}

	for _, p := range nodes {
		if err := p.core.Readiness(); err == nil || !strings.Contains(err.Error(), "to become voters") {
			c.failf("C37: the readiness of the waiting node %d is %v", p.i, err)
		}
	}
}

func (c *newCluster) awaitReady(nodes ...*proc) {
	for _, p := range nodes {
		c.until(fmt.Sprintf("C37: node %d is ready", p.i), formLimit, func() bool { return p.core.Readiness() == nil })
	}
}

// awaitFirstWrite repeats a write at every node until one node acknowledges the write.
func (c *newCluster) awaitFirstWrite() {
	isAcknowledged := false
	for _, p := range c.nodes {
		client := c.connect(p)
		write := func() { client.send([]string{"SET", "k", "first"}) }
		client.onReply = func(v respclient.Value) {
			isAcknowledged = isAcknowledged || !v.IsError()
			if !isAcknowledged {
				write()
			}
		}
		write()
	}
	c.until("the first write is acknowledged", formLimit, func() bool { return isAcknowledged })
}

func TestFirstWriteSurvivesAnyNode(t *testing.T) {
	for i := range tier.Size(6, 60, 600) {
		l := layout{mode: []Mode{Always, Memory}[i%2], nodes: []int{3, 3, 4, 5}[i/6%4], seedOffset: i}
		playBootstrap(t, l, func(c *newCluster) {
			r := c.rng("bootstrap", 0)
			c.cfg.netDelay = pick(r, 500*time.Microsecond, 5*time.Millisecond)
			c.start()
			c.faults.slowLinks(pick(r, c.nodes...), between(r, 0, 30*time.Millisecond), 0)
			pick(r, c.nodes...).disk.slow = between(r, 0, 30*time.Millisecond)
			c.awaitFirstWrite()

			victim := c.nodes[i%3]
			victim.replaceDisk()
			c.runFor(3 * time.Second)
			survivors := c.faults.others(victim)
			c.awaitReady(survivors...)
			c.connect(survivors[0]).expect("first", "GET", "k")

			victim.start("join")
			c.awaitReady(victim)
			c.connect(victim).expect("first", "GET", "k")
		})
	}
}

func TestBootstrapWaitOutlastsTheJointConfiguration(t *testing.T) {
	playBootstrap(t, layout{mode: Always, nodes: 3}, func(c *newCluster) {
		c.start()
		c.until("the wait ends", formLimit, c.nodes[0].takesWrites)

		for _, g := range c.nodes[0].node.Status().Groups {
			if slices.ContainsFunc(g.Members, func(m nodestatus.Member) bool { return m.Leaves }) {
				c.failf("C37: the wait has ended while group %d still needs the founder", g.Group)
			}
		}
	})
}

func TestLearnerWaitsWithItsFounder(t *testing.T) {
	playBootstrap(t, layout{mode: Always, nodes: 3}, func(c *newCluster) {
		c.start(c.nodes[2])
		c.requireWait(c.nodes...)

		c.firewalled = nil
		c.awaitReady(c.nodes...)
		c.connect(c.nodes[1]).expect(history.OK, "SET", "k", "1")
	})
}

func TestBootstrapWaitSurvivesRestarts(t *testing.T) {
	playBootstrap(t, layout{mode: Always, nodes: 3}, func(c *newCluster) {
		c.start(c.nodes[2])
		c.requireWait(c.nodes[0])

		for _, p := range c.nodes {
			p.crash(true)
			p.start("join")
		}
		c.requireWait(c.nodes...)

		c.firewalled = nil
		c.awaitReady(c.nodes...)
	})
}

func TestOperatorEndsBootstrapWait(t *testing.T) {
	for name, remedy := range map[string]func(c *newCluster, founder *proc){
		"remove the third node": func(c *newCluster, founder *proc) {
			c.connect(founder).expect(history.OK, "RAFT", "SERVER", "REMOVE", c.nodes[2].node.NodeID)
		},
		"restart without join": func(_ *newCluster, founder *proc) {
			configure := founder.configure
			founder.configure = func(cfg *cluster.Config) {
				configure(cfg)
				cfg.Join = nil
			}
			founder.crash(false)
			founder.start("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			playBootstrap(t, layout{mode: Always, nodes: 3}, func(c *newCluster) {
				c.start(c.nodes[2])
				c.requireWait(c.nodes[0])

				remedy(c, c.nodes[0])
				c.awaitReady(c.nodes[:2]...)
				c.connect(c.nodes[1]).expect(history.OK, "SET", "k", "1")
				c.until("the unreachable node learns of the end", formLimit, func() bool {
					return c.nodes[2].node.Status().WaitingFounder == ""
				})
			})
		})
	}
}

func TestTwoNewNodesDoNotWait(t *testing.T) {
	playBootstrap(t, layout{mode: Always, nodes: 2}, func(c *newCluster) {
		c.start(c.nodes...)
		c.awaitReady(c.nodes[0])
		c.connect(c.nodes[0]).expect(history.OK, "SET", "k", "1")
	})
}

func TestAllNodesReportALostFounder(t *testing.T) {
	playBootstrap(t, layout{mode: Memory, nodes: 3}, func(c *newCluster) {
		reportsLoss := func(p *proc) bool { return p.node.Status().HasLostFounder }
		c.start(c.nodes[2])
		c.requireWait(c.nodes[0])

		c.nodes[0].crash(false)
		c.runFor(5 * time.Second)
		if slices.ContainsFunc(c.nodes[1:], reportsLoss) {
			c.failf("a stopped founder counts as empty")
		}

		c.nodes[0].start("join")
		for _, p := range c.nodes {
			c.until(fmt.Sprintf("node %d reports the loss", p.i), formLimit, func() bool { return reportsLoss(p) })
		}
	})
}

// playSharedJoin is like playBootstrap, for two shards whose nodes are all in the join list.
func playSharedJoin(t *testing.T, mode Mode, script func(c *newCluster, second []*proc)) {
	t.Helper()
	playBootstrap(t, layout{mode: mode, nodes: 3, shards: true}, func(c *newCluster) {
		second := slices.DeleteFunc(slices.Clone(c.procs), func(p *proc) bool { return p.shard == 0 })[:3]
		var join []string
		for _, p := range slices.Concat(c.nodes, second) {
			join = append(join, p.addr.Client())
			p.configure = func(cfg *cluster.Config) { cfg.Join = join }
		}
		script(c, second)
	})
}

func TestOtherShardsDoNotReplaceTheFirstVoters(t *testing.T) {
	tier.Medium(t)
	playSharedJoin(t, Always, func(c *newCluster, second []*proc) {
		for _, p := range slices.Concat(second, c.nodes[:2]) {
			p.start("join")
		}
		c.runFor(5 * time.Second)
		if c.nodes[0].takesWrites() {
			c.failf("C37: the founder serves before the third node of its shard has started")
		}

		c.nodes[2].start("join")
		c.awaitReady(slices.Concat(c.nodes, second)...)
	})
}
