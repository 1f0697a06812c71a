package remedies

import (
	"testing"

	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "same-zone", name: "two of three voters", actions: []health.Action{health.AddNode, "demote-node"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1, "--availability-zone", "a", "--node-name", "a1")
		c.Add("--availability-zone", "b", "--node-name", "b1")
		c.Add("--availability-zone", "b", "--node-name", "b2")
		c.WaitVoters(3)
		s.StartElsewhere(s.step(health.AddNode, "zone"), "ZONE=c")
		s.follow("demote-node", "in zone c")
		s.expectEnd()
		c.WaitVoters(3)
	},
})
