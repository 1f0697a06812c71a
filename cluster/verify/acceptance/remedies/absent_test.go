package remedies

import (
	"testing"

	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "node-down", name: "stopped node", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		first := s.startCluster(3).Nodes[0]
		first.Kill()
		s.write(s.Asked)
		s.Start(s.step(health.StartNode, ""))
		s.expectEnd()
		s.expectData(first)
	},
}, remedyCase{
	kind: "node-down", name: "lost node without a name", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		second := s.startCluster(3).Nodes[1]
		s.lose(second)
		s.Start(s.step(health.AddNode, "permanently lost"))
		s.expectEnd()
		s.expectData(second)
	},
})
