package remedies

import (
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "never-reached", name: "firewall", actions: []health.Action{health.CheckNetwork},
	run: func(t *testing.T, s *scene) {
		c := s.joinBehindFirewall()
		s.Perform(s.step(health.CheckNetwork, "firewall"), func() { c.openPort(1) })
		s.expectEnd()
		s.expectData(c.Nodes[1])
	},
}, remedyCase{
	kind: "never-reached", name: "abandoned node", actions: []health.Action{health.RemoveNode},
	run: func(t *testing.T, s *scene) {
		c := s.joinBehindFirewall()
		s.seen()
		c.Nodes[1].Kill()
		s.follow(health.RemoveNode, "no longer runs")
		s.expectEnd()
	},
}, remedyCase{
	kind: "never-reached", name: "expired certificate", actions: []health.Action{health.FixCertificate},
	run: func(t *testing.T, s *scene) {
		ca := newPeerCA(t)
		first, join := ca.newNode("fox0", "")
		first.Start()
		s.Asked = first
		s.write(first)

		second, _ := ca.newNode("fox1", join)
		ca.issue(second.Name, time.Now().Add(-time.Minute))
		second.Launch()
		s.Perform(s.step(health.FixCertificate, ""), func() {
			ca.issue(second.Name, ca.cert.NotAfter)
			second.Signal(syscall.SIGHUP)
		})
		s.expectEnd()
		s.expectData(second)
	},
})

// joinBehindFirewall adds a second node, whose cluster-port refuses connections, to a single node.
func (s *scene) joinBehindFirewall() proxiedCluster {
	s.t.Helper()
	c := s.prepareProxied(2, memoryOnly...)
	c.startFirst(1)
	c.Refuse(1)
	c.Nodes[1].Launch()
	return c
}
