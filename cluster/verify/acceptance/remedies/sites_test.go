package remedies

import (
	"slices"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "standby-behind", name: "stopped standby", beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		standby := s.startCluster(1).Add("--site", "west")
		standby.Kill()
		s.write(s.Asked)
		s.seen()
		s.Start(s.Advised("node-down", health.StartNode, ""))
		s.expectEnd()
		s.expectData(standby)
	},
}, remedyCase{
	kind: "two-sites", name: "renaming", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		s.restartAndServe(c.Nodes[0], "--site", "east")
		s.Perform(s.step(health.FixConfig, "rename"), func() {
			s.restartAndServe(c.Nodes[1], "--site", "east")
			s.restartAndServe(c.Nodes[2], "--site", "east")
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "two-sites", name: "voter that has moved", actions: []health.Action{"switch-site"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		c.Add()
		s.restartAndServe(c.Nodes[0], "--site", "east")
		s.follow("switch-site", "site main")
		s.expectEnd()
	},
}, remedyCase{
	kind: "two-sites", name: "shards at different sites", actions: []health.Action{"switch-site"},
	beside: []string{"data-lost"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		failed := c.Add("--shard", "2")
		c.Add("--site", "west")
		standby := c.Add("--site", "west", "--shard", "2")
		s.moveDatabase(s.Asked, "0", "2")
		s.expectData(standby)
		s.lose(failed)
		s.recoverStopped(s.Advised("no-majority", health.Recover, ""), standby)
		s.expectData(standby)
		failed.Launch()
		s.expectData(failed)
		s.follow("switch-site", "site main")
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "switchover-unfinished", name: "repetition", actions: []health.Action{"switch-site"},
	beside: []string{"node-down", "silent", "joining", "standby-behind"},
	run: func(t *testing.T, s *scene) {
		standby := s.switchToPausedSite()
		repeat := s.step("switch-site", "Repeat")
		standby.Signal(syscall.SIGCONT)
		s.Run(repeat)
		s.Asked.Kill()
		s.Asked = standby
		s.expectEnd("node-down", "standby-behind")
	},
}, remedyCase{
	kind: "switchover-unfinished", name: "undo", actions: []health.Action{"switch-site"},
	beside: []string{"node-down", "silent", "joining", "standby-behind"},
	run: func(t *testing.T, s *scene) {
		s.switchToPausedSite().Kill()
		s.follow("switch-site", "undo")
		s.expectEnd("node-down", "standby-behind")
	},
}, remedyCase{
	kind: "failback-due", name: "larger standby site", actions: []health.Action{"switch-site"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		for range 3 {
			s.Asked = c.Add("--site", "west")
			s.expectData(s.Asked)
		}
		s.follow("switch-site", "site west")
		c.WaitVoters(3)
		s.expectEnd()
	},
}, remedyCase{
	kind: "sites-too-small", name: "zones were meant", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		c := s.startThreeSites()
		s.Perform(s.step(health.FixConfig, ""), func() {
			for i, zone := range slices.Backward([]string{"main", "west", "east"}) {
				s.restartAndServe(c.Nodes[i], "--availability-zone", zone)
			}
		})
		c.WaitVoters(3)
		s.expectEnd()
	},
}, remedyCase{
	kind: "sites-too-small", name: "more nodes", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		c := s.startThreeSites()
		add := s.step(health.AddNode, "")
		for range 2 {
			s.StartElsewhere(add, "FOXTAIL_DIR="+t.TempDir())
		}
		c.WaitVoters(3)
		s.expectEnd()
	},
}, remedyCase{
	kind: "sites-too-small", name: "shard without a standby", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		c.Add("--shard", "2")
		c.Add("--site", "west")
		s.StartElsewhere(s.step(health.AddNode, "shard 2"), "FOXTAIL_DIR="+t.TempDir())
		s.expectEnd()
	},
})

// restartAndServe stops a node gracefully, starts it with other arguments, and waits until the node serves.
func (s *scene) restartAndServe(n *harness.Node, args ...string) {
	s.t.Helper()
	if err := n.Stop(); err != nil {
		s.t.Fatal(err)
	}
	n.Args = args
	n.Start()
	s.expectData(n)
}

// startThreeSites starts one node at each of three sites, and asks the voter.
func (s *scene) startThreeSites() *harness.Cluster {
	s.t.Helper()
	c := s.startCluster(1)
	c.Add("--site", "west")
	c.Add("--site", "east")
	return c
}

// switchToPausedSite begins a switchover to a standby that has just been paused, and returns that standby. The long
// timeout keeps the asked voter from noticing the pause before the command.
func (s *scene) switchToPausedSite() *harness.Node {
	s.t.Helper()
	args := []string{"--cluster-node-timeout", "5000"}
	standby := s.startCluster(1, args...).Add(append(args, "--site", "west")...)
	s.Await("a healthy standby", func(r *obedient.Report) error { return hasOnly(r, alwaysPossible) })
	conn := connectTo(s.t, s.Asked)
	standby.Pause()
	sendAndLeave(s.t, conn, "RAFT", "SWITCHOVER", "west")
	s.seen() // The command would be refused if the caller killed the standby before the command has arrived.
	return standby
}
