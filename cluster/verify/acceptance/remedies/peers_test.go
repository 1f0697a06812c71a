package remedies

import (
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/resp/health"
)

// These cases have a broken or slow link, or a suspended process.
var _ = register(remedyCase{
	kind: "cut-from-leader", name: "broken link", actions: []health.Action{health.CheckNetwork},
	run: func(t *testing.T, s *scene) {
		// A leader that is cut off from a voter would hand over, so the link to a learner breaks.
		c := s.prepareProxied(4, memoryOnly...)
		c.startFirst(4)
		s.Asked = c.Nodes[1]
		c.breakLink(0, 3)
		s.write(s.Asked)
		s.Perform(s.step(health.CheckNetwork, "fox3"), c.Heal)
		s.expectEnd()
		s.expectData(c.Nodes[3])
	},
}, remedyCase{
	kind: "cut-off", name: "broken link between followers", actions: []health.Action{health.CheckNetwork},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, memoryOnly...)
		c.breakLink(1, 2)
		s.write(s.Asked)
		s.Perform(s.step(health.CheckNetwork, ""), c.Heal)
		s.expectEnd()
	},
}, remedyCase{
	kind: "cut-off", name: "seen from one end", actions: []health.Action{health.CheckNetwork},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, memoryOnly...)
		s.Asked = c.Nodes[1]
		c.breakLink(1, 2)
		s.write(s.Asked)
		s.Perform(s.step(health.CheckNetwork, ""), c.Heal)
		s.expectEnd()
	},
}, remedyCase{
	kind: "behind", name: "slow link", actions: []health.Action{health.CheckNetwork},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, memoryOnly...)
		c.slowLinksTo(2)
		c.writeBallast()
		s.write(s.Asked)
		s.Perform(s.step(health.CheckNetwork, "bandwidth"), c.Heal)
		s.expectEnd()
		s.expectData(c.Nodes[2])
	},
}, remedyCase{
	kind: "silent", name: "suspended process", actions: []health.Action{health.CheckProcess},
	run: func(t *testing.T, s *scene) {
		suspended := s.startProxied(3, memoryOnly...).Nodes[2]
		suspended.Pause()
		s.write(s.Asked)
		s.Perform(s.step(health.CheckProcess, "fox2"), func() { suspended.Signal(syscall.SIGCONT) })
		s.expectEnd()
		s.expectData(suspended)
	},
})

// This case has a voter whose log cannot be trusted. A broken link keeps the leader from repairing the log.
var _ = register(remedyCase{
	kind: "lost-entries", name: "power loss", actions: []health.Action{health.Wait},
	beside: []string{"no-majority", "loading"},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, "--appendfsync", "everysec", "--kill-loses-unsynced", "yes")
		s.write(c.Nodes[2])
		c.killNode(2)
		c.breakLink(0, 2)
		c.breakLink(1, 2)
		s.write(s.Asked)
		c.restartNode(2)
		s.Asked = c.Nodes[2]
		s.Perform(s.step(health.Wait, ""), c.Heal)
		s.expectEnd()
		s.expectData(c.Nodes[2])
	},
})

// These cases have fewer voters than they should.
var _ = register(remedyCase{
	kind: "two-votes", name: "second shard", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		c.Add("--shard", "2")
		do(t, s.Asked, "RAFT", "SERVER", "PROMOTE", s.memberIDOf(c.Add("--shard", "2")))
		s.StartElsewhere(s.step(health.AddNode, "third node"))
		s.expectEnd()
		c.Of(c.Nodes[1:]).WaitVoters(3)
	},
}, remedyCase{
	kind: "two-votes", name: "demoted third node", actions: []health.Action{health.PromoteNode},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, memoryOnly...)
		do(t, s.Asked, "RAFT", "SERVER", "DEMOTE", s.memberIDOf(c.Nodes[2]))
		do(t, s.Asked, "RAFT", "SERVER", "PROMOTE", s.memberIDOf(c.Nodes[1]))
		s.follow(health.PromoteNode, "fox2")
		s.expectEnd()
		c.WaitVoters(3)
	},
}, remedyCase{
	kind: "joining", name: "slow link", actions: []health.Action{health.Wait},
	beside: []string{"two-votes", "loading", "behind"},
	run: func(t *testing.T, s *scene) {
		c := s.prepareProxied(3, memoryOnly...)
		c.startFirst(2)
		do(t, s.Asked, "RAFT", "SERVER", "PROMOTE", s.memberIDOf(c.Nodes[1]))
		c.writeBallast()
		c.slowLinksTo(2)
		c.Nodes[2].Launch()
		s.Perform(s.step(health.Wait, "promotion"), c.Heal)
		s.expectEnd()
		c.WaitVoters(3)
	},
})

// These cases have a wrong clock.
var _ = register(remedyCase{
	kind: "clock", name: "one of three", actions: []health.Action{health.FixClock},
	run: func(t *testing.T, s *scene) { s.correctWrongClock(3) },
}, remedyCase{
	kind: "clocks-apart", name: "two nodes", actions: []health.Action{health.FixClock},
	run: func(t *testing.T, s *scene) { s.correctWrongClock(2) },
}, remedyCase{
	kind: "time-ahead", name: "second shard", actions: []health.Action{health.ResetTime},
	run: func(t *testing.T, s *scene) {
		second := s.startCluster(1).Add("--shard", "2", "--enable-debug-command", "yes")
		s.moveFirstDatabase()
		do(t, second, "DEBUG", "CLOCK-OFFSET", clockErrorMs)
		s.write(second)
		do(t, second, "DEBUG", "CLOCK-OFFSET", "0")
		s.follow(health.ResetTime, "")
		s.expectEnd()
	},
})

// clockErrorMs is one day.
const clockErrorMs = "86400000"

// correctWrongClock starts a cluster, sets the clock of its last node ahead, and corrects that clock as advised.
func (s *scene) correctWrongClock(nodes int) {
	s.t.Helper()
	s.startCluster(nodes, "--appendonly", "no", "--enable-debug-command", "yes")
	do(s.t, s.Asked, "DEBUG", "CLOCK-OFFSET", clockErrorMs)
	s.Perform(s.step(health.FixClock, ""), func() { do(s.t, s.Asked, "DEBUG", "CLOCK-OFFSET", "0") })
	s.expectEnd()
}
