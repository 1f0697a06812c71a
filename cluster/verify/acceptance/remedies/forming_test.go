package remedies

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

// A cluster acknowledges no write while it forms, so these cases write after the remedy.
var _ = register(remedyCase{
	kind: "forming", name: "closed cluster-port", actions: []health.Action{health.Inspect, health.CheckNetwork},
	beside: []string{"never-reached", "cant-join"},
	run: func(t *testing.T, s *scene) {
		c := s.formBehindFirewall()
		s.Asked = c.Nodes[2]
		if out := s.showStatus(s.step(health.Inspect, "")); !strings.Contains(out, "fox1") {
			t.Errorf("the founder's status lacks a member:\n%s", out)
		}
		s.Asked = c.Nodes[0]
		s.Perform(s.step(health.CheckNetwork, "fox2"), func() { c.openPort(2) })
		s.expectFormed()
	},
}, remedyCase{
	kind: "forming", name: "removal", actions: []health.Action{health.RemoveNode}, beside: []string{"never-reached"},
	run: func(t *testing.T, s *scene) {
		s.formBehindFirewall()
		s.follow(health.RemoveNode, "fox2")
		s.expectFormed("two-votes")
	},
}, remedyCase{
	kind: "forming", name: "one node is enough", actions: []health.Action{health.FixConfig},
	beside: []string{"never-reached"},
	run: func(t *testing.T, s *scene) {
		s.formBehindFirewall()
		s.Perform(s.step(health.FixConfig, "without join"), func() {
			s.Asked.Join = ""
			restartWith(s.Asked, s.Asked.Args...)
		})
		s.expectFormed("never-reached", "joining")
	},
}, remedyCase{
	kind: "forming", name: "node that has not joined", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		third := s.formWithoutThird()
		s.Perform(s.step(health.StartNode, ""), third.Launch)
		s.expectFormed()
	},
}, remedyCase{
	kind: "forming", name: "two voters are enough", actions: []health.Action{health.PromoteNode},
	run: func(t *testing.T, s *scene) {
		s.formWithoutThird()
		s.follow(health.PromoteNode, "")
		s.expectFormed("two-votes")
	},
}, remedyCase{
	kind: "founder-down", name: "stopped founder", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		c := s.stopFounder()
		s.Start(s.step(health.StartNode, ""))
		c.openPort(0)
		c.openPort(2)
		s.expectFormed()
	},
}, remedyCase{
	kind: "founder-down", name: "lost founder", actions: []health.Action{health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		c := s.stopFounder()
		s.Perform(s.step(health.RejoinNode, "has lost its data"), c.startOver)
		s.expectFormed()
	},
}, remedyCase{
	kind: "founder-lost", name: "emptied founder", actions: []health.Action{health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		c := s.stopFounder()
		c.Nodes[0].Dir += "-empty"
		c.Nodes[0].Launch()
		s.Perform(s.step(health.RejoinNode, ""), c.startOver)
		s.expectFormed()
	},
})

// prepareAlike prepares three nodes with the same join, and asks the first one, which will be the founder.
func (s *scene) prepareAlike() proxiedCluster {
	c := s.prepareProxied(3)
	for _, n := range c.Nodes {
		n.Join = strings.Join(c.Addrs(), ",")
	}
	s.Asked = c.Nodes[0]
	return c
}

// formBehindFirewall launches three new nodes, of which the third has a closed cluster-port. It returns once all have
// joined.
func (s *scene) formBehindFirewall() proxiedCluster {
	s.t.Helper()
	c := s.prepareAlike()
	c.Refuse(2)
	for _, n := range c.Nodes {
		n.Launch()
	}
	s.Advised("forming", health.RemoveNode, "fox2")
	return c
}

// formWithoutThird launches three new nodes. The third one consents to the bootstrap, and stops before it joins.
func (s *scene) formWithoutThird() (third *harness.Node) {
	s.t.Helper()
	c := s.prepareAlike()
	third = c.Nodes[2]
	third.Join = fmt.Sprint("127.0.0.1:", harness.FreePort(s.t))
	for _, n := range c.Nodes {
		n.Launch()
	}
	s.Advised("forming", health.PromoteNode, "fox1")
	third.Kill()
	third.Join = c.Nodes[0].Join
	return third
}

// stopFounder stops the founder of a cluster that still forms, and asks the second node.
func (s *scene) stopFounder() proxiedCluster {
	s.t.Helper()
	c := s.formBehindFirewall()
	s.Asked = c.Nodes[1]
	s.Advised("forming", health.RemoveNode, "fox2") // The second node now has the metadata.
	c.killNode(0)
	return c
}

// startOver stops all nodes of stopFounder, and starts them with empty directories and open ports.
func (c proxiedCluster) startOver() {
	for _, n := range c.Nodes {
		n.Cleanup()
		n.Dir += "-new"
	}
	c.openPort(0)
	c.openPort(2)
	for _, n := range c.Nodes {
		n.Launch()
	}
}

// expectFormed is like expectEnd for a cluster that has had no write yet.
func (s *scene) expectFormed(remaining ...string) {
	s.t.Helper()
	s.write(s.Asked)
	s.expectEnd(remaining...)
}
