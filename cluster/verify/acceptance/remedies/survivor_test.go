package remedies

import (
	"testing"

	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "no-majority", name: "survivor with outdated metadata", actions: []health.Action{health.Recover},
	beside: []string{"no-common-leader"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		survivor, informed := s.Asked, c.Add("--shard", "2")
		s.expectData(informed)
		survivor.Kill()
		c.Add("--shard", "2")
		s.lose(c.Nodes[0])
		s.lose(c.Nodes[1])
		survivor.Launch()

		s.fence()
		s.recoverStopped(s.step(health.Recover, "newest metadata: stop "+shownName(informed)), informed)
		s.recoverStopped(s.step(health.Recover, "runs, stop "+shownName(survivor)), survivor)
		s.expectEnd("node-down", "data-lost")
	},
})
