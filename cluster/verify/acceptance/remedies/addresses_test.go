package remedies

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

// These findings concern the addresses that the operator gives. They have no steps, so the cases follow their details.
var _ = register(remedyCase{
	kind: string(health.NoReply), name: "stopped node",
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		s.Asked.Kill()
		s.expectDetail("Ask another node")
		s.Asked = c.Nodes[0]
		s.expectEnd("node-down")
	},
}, remedyCase{
	kind: string(health.LoginRefused), name: "missing password",
	run: func(t *testing.T, s *scene) {
		do(t, s.startCluster(1).Nodes[0], "CONFIG", "SET", "requirepass", "secret")
		s.expectDetail("REDISCLI_AUTH")
		s.logInWithPassword("secret")
		s.expectEnd("requirepass-differs")
	},
}, remedyCase{
	kind: string(health.DifferentClusters), name: "node that has started without join",
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(2)
		stray := harness.Start(t, 1).Nodes[0]
		s.AlsoAsked = stray
		s.expectDetail("without join")

		s.lose(stray)
		stray.Join = c.Nodes[0].Addr()
		stray.Start()
		c.Of(append(c.Nodes, stray)).WaitVoters(3)
		s.expectEnd()
		s.expectData(stray)
	},
})

// expectDetail waits for the case's finding, whose detail must contain part.
func (s *scene) expectDetail(part string) {
	s.t.Helper()
	if detail := s.seen().Detail; !strings.Contains(detail, part) {
		s.t.Errorf("the detail %q lacks %q", detail, part)
	}
}
