package remedies

import (
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "recovery-conflict", name: "keep the recovered data",
	actions: []health.Action{health.Inspect, health.RejoinNode}, beside: []string{"data-lost"},
	run: func(t *testing.T, s *scene) {
		recovered, old := s.serveOnBothSides()
		s.step(health.RejoinNode, shownName(old[0]))
		rejoin := s.step(health.RejoinNode, shownName(old[1]))
		ofOld, ofRecovered := s.step(health.Inspect, "Stop "), s.step(health.Inspect, "other side")
		killEach(old...)
		expectListed(t, s.Run(ofOld), "of-old", "of-recovered", "kept0")
		expectListed(t, s.Run(ofRecovered, "RECOVERED_NODE="+recovered.Addr()), "of-recovered", "of-old", "kept0")

		s.Perform(rejoin, func() { s.rejoinEmpty(recovered, old...) })
		s.written = append(s.written, "of-recovered")
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "recovery-conflict", name: "keep the data of the old members", actions: []health.Action{health.Recover},
	beside: []string{"data-lost"},
	run: func(t *testing.T, s *scene) {
		recovered, old := s.serveOnBothSides()
		recovery := s.step(health.Recover, "")
		recovered.Kill()
		s.recoverStopped(recovery, old...)
		recovered.Launch()
		s.written = append(s.written, "of-old")
		s.expectEnd("data-lost", "set-aside")
		s.expectData(recovered)
	},
}, remedyCase{
	kind: "recovery-conflict", name: "keep the running quorum",
	actions: []health.Action{health.Inspect, health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		old := s.recoverBesideQuorum()
		expectListed(t, s.follow(health.Inspect, ""), "of-old", "of-recovered")
		s.Perform(s.step(health.RejoinNode, ""), func() { s.rejoinEmpty(old[0], s.Asked) })
		s.written = append(s.written, "of-old")
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "recovery-conflict", name: "overrule the running quorum", actions: []health.Action{health.Recover},
	run: func(t *testing.T, s *scene) {
		old := s.recoverBesideQuorum()
		recovery := s.step(health.Recover, "")
		killEach(old...)
		s.recoverStopped(recovery, s.Asked)
		s.written = append(s.written, "of-recovered")
		s.expectData(s.Asked)
		for _, n := range old {
			n.Launch()
		}
		s.expectEnd("data-lost", "set-aside")
		s.expectData(old[0])
	},
}, remedyCase{
	kind: "set-aside", name: "write that the survivor lacked",
	actions: []health.Action{health.Inspect, health.DeleteFiles}, beside: []string{"data-lost"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		old := c.Nodes[:2]
		s.Asked.Kill()
		s.writeOnOneSide("lost", old...)
		killEach(old...)
		s.recoverAndRejoin(s.Asked, old...)

		s.step(health.DeleteFiles, shownName(old[1]))
		if found := s.seen(); len(found.Nodes) != len(old) {
			t.Errorf("the nodes do not share the finding: %+v", found)
		}
		expectListed(t, s.follow(health.Inspect, ""), "lost", "kept0")
		for _, n := range old {
			s.follow(health.DeleteFiles, shownName(n))
		}
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "set-aside", name: "restored disks", actions: []health.Action{health.Inspect, health.DeleteFiles},
	beside: []string{"data-lost"},
	run: func(t *testing.T, s *scene) {
		old := s.stopWithOldMajority("lost")
		for _, n := range old {
			n.Launch()
		}
		s.writeOnOneSide("later", old...)
		s.Asked.Launch()
		expectListed(t, s.follow(health.Inspect, ""), "lost", "later")
		s.follow(health.DeleteFiles, "")
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "data-lost", name: "recovery", actions: []health.Action{"acknowledge-loss"}, beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		s.loseMajority()
		s.recoverStopped(s.Advised("no-majority", health.Recover, ""), s.Asked)
		s.follow("acknowledge-loss", "")
		s.expectEnd("node-down")
	},
})

// writeOnOneSide sets a key that expectEnd does not demand, and waits until all the nodes have the key.
func (s *scene) writeOnOneSide(key string, nodes ...*harness.Node) {
	s.t.Helper()
	within(s.t, s.WaitMax, "the write of "+key, s.replies(nodes[0], "OK", "SET", key, key))
	for _, n := range nodes {
		within(s.t, s.WaitMax, "the key "+key, s.replies(n, key, "GET", key))
	}
}

// expectListed checks that the output of foxtail log has one key, and lacks the others.
func expectListed(t *testing.T, list, key string, others ...string) {
	t.Helper()
	if !strings.Contains(list, `"`+key+`"`) {
		t.Errorf("the list lacks the key %s:\n%s", key, list)
	}
	for _, other := range others {
		if strings.Contains(list, `"`+other+`"`) {
			t.Errorf("the list has the key %s:\n%s", other, list)
		}
	}
}

// recoverAndRejoin recovers a stopped node, and then starts the old members, one at a time.
func (s *scene) recoverAndRejoin(survivor *harness.Node, old ...*harness.Node) {
	s.t.Helper()
	runProgram(s.t, "recover", "--yes", survivor.Dir)
	survivor.Launch()
	s.expectData(survivor)
	for _, n := range old {
		n.Launch()
		s.expectData(n)
	}
}

// serveOnBothSides lets a recovered node acknowledge the key of-recovered, and the old quorum the key of-old. All nodes
// then run, and an old member is asked.
func (s *scene) serveOnBothSides() (recovered *harness.Node, old []*harness.Node) {
	s.t.Helper()
	c := s.startCluster(3)
	s.writeOnOneSide("everywhere", c.Nodes...)
	recovered, old = c.Nodes[0], c.Nodes[1:]
	killEach(c.Nodes...)
	s.recoverAndRejoin(recovered)
	s.writeOnOneSide("of-recovered", recovered)
	recovered.Kill()

	for _, n := range old {
		n.Launch()
	}
	s.writeOnOneSide("of-old", old...)
	recovered.Launch()
	return recovered, old
}

// stopWithOldMajority starts and stops three nodes. It then restores two of them from copies that lack the key, and
// returns these two. The asked node has the key.
func (s *scene) stopWithOldMajority(key string) (old []*harness.Node) {
	s.t.Helper()
	c := s.startCluster(3)
	old = c.Nodes[:2]
	s.writeOnOneSide("everywhere", c.Nodes...)
	killEach(c.Nodes...)
	for _, n := range old {
		if err := os.CopyFS(n.Dir+"-copy", os.DirFS(n.Dir)); err != nil {
			s.t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		n.Launch()
	}
	s.writeOnOneSide(key, c.Nodes...)
	s.Asked.Kill()
	for _, n := range old {
		s.lose(n)
		if err := os.Rename(n.Dir+"-copy", n.Dir); err != nil {
			s.t.Fatal(err)
		}
	}
	return old
}

// recoverBesideQuorum starts the asked node, which was recovered with the key of-recovered, beside a quorum that has
// the key of-old instead. It returns the nodes of that quorum.
func (s *scene) recoverBesideQuorum() (old []*harness.Node) {
	s.t.Helper()
	old = s.stopWithOldMajority("of-recovered")
	runProgram(s.t, "recover", "--yes", s.Asked.Dir)
	for _, n := range old {
		n.Launch()
	}
	for range 20 { // The recovered node takes a member with a shorter log for a mere follower.
		s.writeOnOneSide("of-old", old...)
	}
	usual := s.Asked.Args
	s.Asked.Args = append([]string{"--cluster-node-timeout", "30000"}, usual...) // The node listens for that long.
	s.Asked.Launch()
	s.Asked.Args = usual
	return old
}
