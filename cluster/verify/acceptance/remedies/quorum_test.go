package remedies

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "no-majority", name: "stopped nodes", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		killEach(c.Nodes[:2]...)
		s.startEach(c.Nodes[:2]...)
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-majority", name: "suspended nodes", actions: []health.Action{health.CheckProcess},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3)
		for _, i := range []int{1, 2} {
			c.Nodes[i].Pause()
			c.Break(0, i)
			c.Break(i, 0)
		}
		s.Perform(s.step(health.CheckProcess, "fox2"), func() {
			c.Nodes[1].Signal(syscall.SIGCONT)
			c.Nodes[2].Signal(syscall.SIGCONT)
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-majority", name: "expired certificate", actions: []health.Action{health.FixCertificate},
	beside: []string{"certificate-expired"},
	run: func(t *testing.T, s *scene) {
		ca := newPeerCA(t)
		third := s.startWithPeerTLS(ca)
		do(t, s.Asked, "RAFT", "SERVER", "REMOVE", "fox1") // The quorum now needs the third node.
		third.Kill()
		ca.issue(third.Name, time.Now().Add(-time.Minute))
		third.Launch()
		s.Perform(s.step(health.FixCertificate, ""), func() { ca.issue(third.Name, ca.cert.NotAfter) })
		s.expectEnd("two-votes")
	},
}, remedyCase{
	kind: "no-majority", name: "node without TLS", actions: []health.Action{health.Inspect},
	run: func(t *testing.T, s *scene) {
		third := s.startWithPeerTLS(newPeerCA(t))
		do(t, s.Asked, "RAFT", "SERVER", "REMOVE", "fox1") // The quorum now needs the third node.
		args := third.Args
		restartWith(third, slices.Concat(args, []string{"--tls-cluster", "no"})...)
		s.Perform(s.step(health.Inspect, "Read the log of fox2"), func() {
			third.WaitFor("the cause in the log", nodeLogHas(third, "encryption"))
			restartWith(third, args...)
		})
		s.expectEnd("two-votes")
	},
}, remedyCase{
	kind: "no-majority", name: "lost nodes", actions: []health.Action{health.Fence, health.Recover},
	run: func(t *testing.T, s *scene) {
		s.loseMajority()
		s.fence()
		s.recoverStopped(s.step(health.Recover, "Only after that, stop"), s.Asked)
		s.expectEnd("node-down", "data-lost")
	},
}, remedyCase{
	kind: "no-majority", name: "survivor with a control socket", actions: []health.Action{health.Recover},
	run: func(t *testing.T, s *scene) {
		c := harness.Start(t, 2)
		s.Asked = c.Add("--control-socket", shortSocketPath(t))
		c.WaitVoters(3)
		s.write(s.Asked)
		s.lose(c.Nodes[0])
		s.lose(c.Nodes[1])
		s.fence()
		s.follow(health.Recover, "do not stop that node")
		s.expectEnd("node-down", "data-lost")
	},
}, remedyCase{
	kind: "no-majority", name: "in memory", actions: []health.Action{health.Recover},
	run: func(t *testing.T, s *scene) {
		s.loseMajority("--appendonly", "no")
		s.follow(health.Recover, "in memory only")
		s.expectEnd("node-down", "data-lost")
	},
}, remedyCase{
	kind: "no-majority", name: "emptied nodes", actions: []health.Action{health.Recover},
	run: func(t *testing.T, s *scene) {
		c := s.emptyMajority()
		s.recoverStopped(s.step(health.Recover, "can be put back"), s.Asked)
		s.expectEnd("data-lost")
		s.expectData(c.Nodes[2])
	},
}, remedyCase{
	kind: "no-majority", name: "member of a separate cluster", actions: []health.Action{health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		recovered, stopped := c.Nodes[0], c.Nodes[1]
		s.expectData(recovered)
		killEach(recovered, stopped)
		runProgram(t, "recover", "--yes", "--new-cluster", recovered.Dir)
		recovered.Start()

		forStopped := s.step(health.RejoinNode, "stopped, because")
		s.Perform(s.step(health.RejoinNode, "leave it unchanged"), func() { s.rejoinEmpty(recovered, s.Asked) })
		s.Perform(forStopped, func() { s.rejoinEmpty(recovered, stopped) })
		s.expectEnd("data-lost")
		s.expectData(stopped)
	},
}, remedyCase{
	kind: "no-majority", name: "survivor of the first shard", actions: []health.Action{health.Recover},
	beside: []string{"no-common-leader"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		survivor := s.Asked
		s.Asked = c.Add("--shard", "2")
		s.expectData(survivor)
		s.lose(c.Nodes[0])
		s.lose(c.Nodes[1])
		s.expectNoStepOf("no-common-leader")
		s.fence()
		s.recoverStopped(s.step(health.Recover, "stop "+shownName(survivor)), survivor)
		s.expectEnd("node-down", "data-lost")
	},
}, remedyCase{
	kind: "no-majority", name: "first shard lost", actions: []health.Action{health.Restore},
	beside: []string{"no-common-leader"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		s.Asked = c.Add("--shard", "2")
		backup, restored := t.TempDir(), harness.NewNode(t, "restored")
		runProgram(t, "backup", "--from", s.Asked.Addr(), backup)
		s.lose(c.Nodes[0])
		s.expectNoStepOf("no-common-leader")

		s.fence()
		restore := s.step(health.Restore, "")
		s.Asked.Kill()
		s.Run(restore, "BACKUP="+backup, "NEW_DIR="+restored.Dir)
		restored.Start()
		s.Asked = restored
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-majority", name: "second shard lost", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		second := s.startCluster(1).Add("--shard", "2")
		s.lose(second)
		s.fence()
		s.Perform(s.step(health.AddNode, ""), second.Launch)
		s.Run(s.Advised("shard-lost", health.AbandonShard, ""))
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "no-majority", name: "stopped shard in memory", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		second := s.startCluster(1).Add("--shard", "2", "--appendonly", "no")
		second.Kill()
		s.step(health.StartNode, "") // The node counts as unreachable, with its data, until its port refuses a dial.
		if detail := s.seen().Detail; strings.Contains(detail, "Keep the data") || !strings.Contains(detail, "gone") {
			t.Errorf("the finding does not say that the data is gone: %s", detail)
		}
		s.startEach(second)
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "no-leader", name: "stopped voter with the end of the log", actions: []health.Action{health.StartNode},
	beside: []string{"node-down", "lost-entries"},
	run: func(t *testing.T, s *scene) {
		stopped := s.loseEndOfLog().Nodes[2]
		s.Perform(s.step(health.StartNode, "in the same way as before"), stopped.Launch)
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-leader", name: "lost voter with the end of the log",
	actions: []health.Action{health.Fence, health.Recover}, beside: []string{"node-down", "lost-entries"},
	run: func(t *testing.T, s *scene) {
		damaged := s.loseEndOfLog().Nodes[1]
		recovery := s.step(health.Recover, "stop "+shownName(s.Asked))
		s.Perform(s.step(health.Fence, "Also stop "+shownName(damaged)), damaged.Kill)
		s.recoverStopped(recovery, s.Asked)
		s.expectEnd("node-down", "data-lost")
	},
}, remedyCase{
	kind: "no-leader", name: "voters that reach only a learner", actions: []health.Action{health.CheckNetwork},
	beside: []string{"cut-off"},
	run: func(t *testing.T, s *scene) {
		c := s.prepareProxied(4)
		c.startFirst(4)
		s.Asked = c.Nodes[3]
		c.cutLink(0, 1)
		c.cutLink(0, 2)
		c.cutLink(1, 2)
		s.Perform(s.step(health.CheckNetwork, ""), c.Heal)
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-common-leader", name: "voters that reach only a learner", actions: []health.Action{health.CheckNetwork},
	beside: []string{"cut-off"},
	run: func(t *testing.T, s *scene) {
		c := s.prepareProxied(4)
		for i, n := range c.Nodes[1:3] {
			n.Args = append(n.Args, "--shard", fmt.Sprint(2+i))
		}
		for _, n := range c.Nodes {
			n.Start()
			n.WaitReady()
		}
		s.Asked = c.Nodes[3]
		s.write(s.Asked)
		awaitMetadataVoters(s.Asked, 3)
		c.cutLink(0, 1)
		c.cutLink(0, 2)
		c.cutLink(1, 2)
		s.Perform(s.step(health.CheckNetwork, ""), c.Heal)
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-common-leader", name: "stopped voters", actions: []health.Action{health.StartNode},
	beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		s.startEach(s.stopMetadataMajority().Nodes[1:3]...)
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-common-leader", name: "lost voters", actions: []health.Action{health.Fence, health.Recover},
	beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		c := s.stopMetadataMajority()
		s.fence()
		s.recoverStopped(s.step(health.Recover, ""), c.Nodes...)
		s.expectEnd("node-down")
	},
}, remedyCase{
	kind: "cant-join", name: "wrong password", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		member := s.startCluster(1).Nodes[0]
		s.launchJoining(member.Addr(), "--join-user", "nodes", "--join-password", "wrong")
		do(t, member, "ACL", "SETUSER", "nodes", "on", ">right", "+@all", "~*")
		s.Perform(s.step(health.FixConfig, "current password"), func() {
			restartWith(s.Asked, "--join-user", "nodes", "--join-password", "right")
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "cant-join", name: "user that may not join", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		member := s.startCluster(1).Nodes[0]
		do(t, member, "ACL", "SETUSER", "nodes", "on", ">secret")
		s.launchJoining(member.Addr(), "--join-user", "nodes", "--join-password", "secret")
		s.Perform(s.step(health.FixConfig, "must be allowed"), func() {
			do(t, member, "ACL", "SETUSER", "nodes", "+foxtail|found", "+foxtail|join")
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "cant-join", name: "certificate of another CA", actions: []health.Action{health.FixCertificate},
	run: func(t *testing.T, s *scene) {
		ca := newPeerCA(t)
		member, addr := ca.newNode("member", "")
		member.Start()
		s.write(member)
		s.Asked, _ = newPeerCA(t).newNode("joining", addr)
		s.Asked.Launch()
		s.Perform(s.step(health.FixCertificate, ""), func() {
			fitting, _ := ca.newNode("joining", addr)
			restartWith(s.Asked, fitting.Args...)
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "cant-join", name: "stopped member", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		member := s.startCluster(1).Nodes[0]
		member.Kill()
		s.launchJoining(member.Addr())
		s.Perform(s.step(health.StartNode, member.Addr()), member.Launch)
		s.expectEnd()
	},
}, remedyCase{
	kind: "cant-join", name: "closed cluster-port", actions: []health.Action{health.CheckNetwork},
	run: func(t *testing.T, s *scene) {
		c := s.prepareProxied(2)
		c.startFirst(1)
		c.Refuse(0)
		c.Refuse(1)
		s.Asked = c.Nodes[1]
		s.Asked.Launch()
		s.Perform(s.step(health.CheckNetwork, ""), func() {
			c.openPort(0)
			c.openPort(1)
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "no-quorum-to-join", name: "emptied nodes", actions: []health.Action{health.Inspect},
	run: func(t *testing.T, s *scene) {
		c := s.emptyMajority()
		survivor := s.Asked
		recovery := s.Advised("no-majority", health.Recover, "can be put back")
		s.Asked = c.Nodes[2]
		if out := s.showStatus(s.step(health.Inspect, "")); !strings.Contains(out, recovery.Command) {
			t.Errorf("the member's status lacks the recovery:\n%s", out)
		}
		s.recoverStopped(recovery, survivor)
		s.expectEnd("data-lost")
	},
}, remedyCase{
	kind: "join-conflict", name: "keep the other cluster", actions: []health.Action{health.Inspect, health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		other := s.joinOtherCluster()
		if out := s.showStatus(s.step(health.Inspect, "")); !strings.Contains(out, fmt.Sprint(other.Port)) {
			t.Errorf("the status is not that of the other cluster:\n%s", out)
		}
		s.Perform(s.step(health.RejoinNode, ""), func() {
			moved := s.rejoinEmpty(other, s.Asked)
			runProgram(t, "restore", moved[0], "--keys", "*", "--to", other.Addr())
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "join-conflict", name: "change join", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		s.joinOtherCluster()
		s.Perform(s.step(health.FixConfig, "from its join"), func() {
			s.Asked.Join = ""
			restartWith(s.Asked)
		})
		s.expectEnd()
	},
}, remedyCase{
	kind: "join-conflict", name: "empty the other node", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		other := s.joinOtherCluster()
		s.Perform(s.step(health.FixConfig, "empty directories"), func() { s.rejoinEmpty(s.Asked, other) })
		s.expectEnd()
		s.expectData(other)
	},
})

// shownName returns the name that the status gives to a node without a node-name.
func shownName(n *harness.Node) string { return fmt.Sprint("node ", n.Port) }

func killEach(nodes ...*harness.Node) {
	for _, n := range nodes {
		n.Kill()
	}
}

// restartWith restarts a node, and replaces its further arguments.
func restartWith(n *harness.Node, args ...string) {
	n.Kill()
	n.Args = args
	n.Launch()
}

// runProgram runs a subcommand of foxtail, which must succeed.
func runProgram(t *testing.T, args ...string) {
	t.Helper()
	if out, err := child.Command(harness.Binary(t), args...).CombinedOutput(); err != nil {
		t.Fatalf("foxtail %q: %v\n%s", args, err, out)
	}
}

// shortSocketPath returns a path for a Unix socket, for which the name of the test would be too long.
func shortSocketPath(t *testing.T) string {
	dir, err := os.MkdirTemp("", "control")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "s")
}

// startEach reads the commands that start the nodes, and then runs them all.
func (s *scene) startEach(nodes ...*harness.Node) {
	s.t.Helper()
	var steps []obedient.Step
	for _, n := range nodes {
		steps = append(steps, s.step(health.StartNode, fmt.Sprint(n.Port)))
	}
	for _, step := range steps {
		s.Start(step)
	}
}

// fence carries out the step that keeps the lost nodes stopped.
func (s *scene) fence() {
	s.t.Helper()
	s.Perform(s.step(health.Fence, "permanently lost"), func() {})
}

// recoverStopped carries out a step that recovers a node from its directory. That node must be among the candidates.
func (s *scene) recoverStopped(step obedient.Step, candidates ...*harness.Node) {
	s.t.Helper()
	i := slices.IndexFunc(candidates, func(n *harness.Node) bool { return strings.HasSuffix(step.Command, n.Dir) })
	if i < 0 {
		s.t.Fatalf("the step concerns another node: %+v", step)
	}
	n := candidates[i]
	if err := n.Stop(); err != nil {
		s.t.Fatal(err)
	}
	s.Run(step)
	n.Launch()
}

// rejoinEmpty stops the nodes, moves their files away, and starts the nodes with the address of the member in join. It
// returns the directories with the moved files.
func (s *scene) rejoinEmpty(member *harness.Node, nodes ...*harness.Node) (moved []string) {
	s.t.Helper()
	for _, n := range nodes {
		if n.Running() {
			n.Kill()
		}
		moved = append(moved, n.Dir+"-moved")
		if err := os.Rename(n.Dir, n.Dir+"-moved"); err != nil {
			s.t.Fatal(err)
		}
	}
	for _, n := range nodes {
		n.Join = member.Addr()
		n.Launch()
	}
	return moved
}

// showStatus runs a step whose command is foxtail status, and returns the output. The exit codes 1 and 2 only repeat
// the level of the report.
func (s *scene) showStatus(step obedient.Step) string {
	s.t.Helper()
	step.Command += "; test $? -le 2"
	return s.Run(step)
}

// expectNoStepOf waits for a finding beside that of the case, which must leave all advice to the finding of the case.
func (s *scene) expectNoStepOf(kind string) {
	s.t.Helper()
	report := s.Await("the finding "+kind, func(r *obedient.Report) error {
		if len(r.OfKind(kind)) == 0 || len(r.OfKind(s.ofCase.kind)) == 0 {
			return fmt.Errorf("%s or %s is absent", kind, s.ofCase.kind)
		}
		return nil
	})
	if steps := report.OfKind(kind)[0].Steps; len(steps) > 0 {
		s.t.Errorf("the finding %s has the steps %+v", kind, steps)
	}
}

// loseMajority starts three nodes, and loses all except the asked one.
func (s *scene) loseMajority(args ...string) *harness.Cluster {
	s.t.Helper()
	c := s.startCluster(3, args...)
	s.lose(c.Nodes[0])
	s.lose(c.Nodes[1])
	return c
}

// emptyMajority starts three nodes, asks the first one, and restarts the others with empty directories.
func (s *scene) emptyMajority() *harness.Cluster {
	s.t.Helper()
	c := s.startCluster(3)
	s.Asked = c.Nodes[0]
	s.expectData(s.Asked)
	s.lose(c.Nodes[2])
	s.lose(c.Nodes[1])
	c.Nodes[1].Launch()
	c.Nodes[2].Launch()
	return c
}

// loseEndOfLog starts three nodes, and asks the first one. The third node is stopped, and the second one restarts after
// a power loss, so that it refuses its vote.
func (s *scene) loseEndOfLog() *harness.Cluster {
	s.t.Helper()
	c := harness.Start(s.t, 1)
	s.Asked = c.Nodes[0]
	damaged := c.Add("--appendfsync", "everysec", "--kill-loses-unsynced", "yes")
	c.Add()
	c.WaitVoters(3)
	s.write(s.Asked)
	do(s.t, damaged, "RAFT", "SNAPSHOT", "NOW") // The node must not lose its membership with the power.
	killEach(c.Nodes[2], damaged, s.Asked)      // A leader that still runs would send the lost entries.
	s.Asked.Launch()
	damaged.Launch()
	return c
}

// stopMetadataMajority starts two shards, and stops two of the three voters of the metadata: a learner of shard 1, and
// one of three voters of shard 2. These are the second and the third node.
func (s *scene) stopMetadataMajority() *harness.Cluster {
	s.t.Helper()
	c := s.startCluster(2, "--cluster-vote-timeout", "0")
	s.Asked = c.Nodes[0]
	for range 3 {
		c.Add("--shard", "2", "--cluster-vote-timeout", "0")
	}
	c.Of(c.Nodes[2:]).WaitVoters(3)
	awaitMetadataVoters(s.Asked, 3)
	killEach(c.Nodes[1:3]...)
	return c
}

func awaitMetadataVoters(n *harness.Node, want int) {
	n.WaitFor("the voters of the metadata", func() error {
		v, err := harness.Ask(n.Addr(), "RAFT", "STATUS")
		if err != nil {
			return err
		}
		nodes, err := health.Read(v)
		differs := func(n health.Node) bool { return len(n.Groups[0].Voters) != want }
		if err == nil && slices.ContainsFunc(nodes, differs) {
			err = errors.New("some node has other voters")
		}
		return err
	})
}

// launchJoining launches an empty node, and asks that node for the status.
func (s *scene) launchJoining(join string, args ...string) {
	s.Asked = harness.NewNode(s.t, "joining", args...)
	s.Asked.Join = join
	s.Asked.Launch()
}

// joinOtherCluster starts a node with a write, and restarts it with the address of another cluster in join. It returns
// the node of the other cluster.
func (s *scene) joinOtherCluster() *harness.Node {
	s.t.Helper()
	other := harness.Start(s.t, 1).Nodes[0]
	s.startCluster(1)
	s.Asked.Join = other.Addr()
	restartWith(s.Asked)
	return other
}
