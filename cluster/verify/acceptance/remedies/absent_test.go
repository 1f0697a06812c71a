package remedies

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/health"
)

// memoryOnly are the arguments of an in-memory node.
var memoryOnly = []string{"--appendonly", "no"}

// memberIDOf returns the ID of a running node.
func (s *scene) memberIDOf(n *harness.Node) string {
	s.t.Helper()
	_, rest, _ := strings.Cut(do(s.t, n, "INFO", "raft"), "raft_node_id:")
	id, _, _ := strings.Cut(rest, "\r")
	return id
}

// stopForRepair stops a running node with SIGTERM.
func (s *scene) stopForRepair(n *harness.Node) {
	s.t.Helper()
	if err := n.Stop(); err != nil {
		s.t.Fatal(err)
	}
}

// moveDirectoryAside takes the directory of a stopped node away, and returns its new path.
func (s *scene) moveDirectoryAside(n *harness.Node) string {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "aside")
	if err := os.Rename(n.Dir, path); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// putDirectoryBack replaces the directory of a stopped node by the one at path.
func (s *scene) putDirectoryBack(n *harness.Node, path string) {
	s.t.Helper()
	s.moveDirectoryAside(n)
	if err := os.Rename(path, n.Dir); err != nil {
		s.t.Fatal(err)
	}
}

// These cases have a member that has stopped.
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
	// The node has no join, so its own command line would bootstrap a second cluster.
	kind: "node-down", name: "start of a node whose directory is lost", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		first := s.startCluster(3).Nodes[0]
		s.lose(first)
		s.Start(s.step(health.StartNode, ""))
		s.expectEnd()
		s.expectData(first)
	},
}, remedyCase{
	kind: "node-down", name: "stopped node with a secret", actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		first := s.startCluster(3, "--appendonly", "no", "--masterauth", "secret").Nodes[0]
		first.Kill()
		s.Start(s.step(health.StartNode, "with the secrets"), "MASTERAUTH=secret")
		s.expectEnd()
		s.expectData(first)
	},
}, remedyCase{
	kind: "node-down", name: "stopped node whose command line is forgotten",
	actions: []health.Action{health.StartNode},
	run: func(t *testing.T, s *scene) {
		first := s.forgetFirstNode()
		s.Perform(s.step(health.StartNode, "in the same way as before"), first.Start)
		s.expectEnd()
		s.expectData(first)
	},
}, remedyCase{
	kind: "node-down", name: "lost node whose command line is forgotten", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		s.forgetFirstNode()
		s.StartElsewhere(s.step(health.AddNode, "Add the directives of the other nodes"))
		s.expectEnd()
	},
}, remedyCase{
	kind: "node-down", name: "lost node with a name", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3)
		s.Asked = c.Nodes[1]
		c.killNode(0)
		s.moveDirectoryAside(c.Nodes[0])
		replacement := s.step(health.AddNode, "node-name fox0")
		c.openPort(0)
		s.Start(replacement)
		s.expectEnd()
		s.expectData(c.Nodes[0])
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
}, remedyCase{
	kind: "node-down", name: "replacement at another address",
	actions: []health.Action{health.AddNode, health.RemoveNode},
	run: func(t *testing.T, s *scene) {
		second := s.startCluster(3, memoryOnly...).Nodes[1]
		second.Kill()
		replacement, removal := s.step(health.AddNode, "adapt the addresses"), s.step(health.RemoveNode, "another address")
		ports := func() string { return fmt.Sprintf("--port %d --cluster-port %d", second.Port, second.Bus) }
		oldPorts := ports()
		if err := second.Move(); err != nil {
			t.Fatal(err)
		}
		replacement.Command = strings.Replace(replacement.Command, oldPorts, ports(), 1)
		s.Start(replacement)
		s.expectData(second)
		s.Run(removal)
		s.expectEnd()
	},
}, remedyCase{
	kind: "node-down", name: "lost voter beside a learner", actions: []health.Action{health.RemoveNode},
	run: func(t *testing.T, s *scene) {
		args := []string{"--appendonly", "no", "--cluster-vote-timeout", "0"}
		c := s.startCluster(3, args...)
		c.Add(args...)
		c.Nodes[0].Kill()
		s.follow(health.RemoveNode, "can take its place")
		s.expectEnd()
		c.WaitVoters(3)
	},
}, remedyCase{
	kind: "node-down", name: "lost voter with a stand-in", actions: []health.Action{health.RemoveNode},
	run: func(t *testing.T, s *scene) {
		c := s.prepareProxied(4, "--appendonly", "no", "--cluster-vote-timeout", "1")
		c.startFirst(4)
		c.killNode(1)
		removal := s.step(health.RemoveNode, "permanently lost, remove it:")
		if !strings.HasSuffix(removal.Command, " REMOVE fox1") {
			t.Errorf("the command %q lacks the node's name", removal.Command)
		}
		s.Run(removal)
		s.expectEnd()
		c.WaitVoters(3)
	},
}, remedyCase{
	kind: "node-down", name: "lost standby", actions: []health.Action{health.AddNode},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		standby := c.Add("--site", "west", "--node-name", "dr1")
		s.lose(standby)
		s.Start(s.step(health.AddNode, "permanently lost"))
		s.expectEnd()
		s.expectData(standby)
		if list := do(t, s.Asked, "INFO", "raft"); !strings.Contains(list, "raft_peers:1") {
			t.Errorf("the new node has not replaced the standby:\n%s", list)
		}
	},
})

// These cases have a member that may still run.
var _ = register(remedyCase{
	kind: "node-down", name: "network drops packets", actions: []health.Action{health.CheckProcess},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, memoryOnly...)
		c.breakLink(0, 2)
		c.breakLink(1, 2)
		s.write(s.Asked)
		s.Perform(s.step(health.CheckProcess, "can reach"), c.Heal)
		s.expectEnd()
		s.expectData(c.Nodes[2])
	},
}, remedyCase{
	kind: "node-down", name: "suspended process", actions: []health.Action{health.CheckProcess},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, memoryOnly...)
		suspended := c.Nodes[2]
		suspended.Pause()
		for other := range 2 {
			c.Break(other, 2)
			c.Break(2, other)
		}
		s.write(s.Asked)
		s.Perform(s.step(health.CheckProcess, "fox2"), func() { suspended.Signal(syscall.SIGCONT) })
		s.expectEnd()
		s.expectData(suspended)
	},
}, remedyCase{
	kind: "node-down", name: "address of another cluster", actions: []health.Action{health.RejoinNode},
	run: func(t *testing.T, s *scene) {
		first, stranger := s.startCluster(3).Nodes[0], harness.Start(t, 1).Nodes[0]
		do(t, stranger, "SET", "other", "1")
		stranger.Kill()
		first.Kill()
		first.Dir = stranger.Dir
		first.Start()
		s.write(s.Asked)
		rejoin := s.step(health.RejoinNode, "")
		s.Perform(rejoin, func() {
			s.stopForRepair(first)
			s.moveDirectoryAside(first)
			_, join, _ := strings.Cut(rejoin.Text, "--join ")
			first.Join = strings.TrimSuffix(join, ".")
			first.Start()
		})
		s.expectEnd()
		s.expectData(first)
	},
}, remedyCase{
	kind: "node-down", name: "expired certificate", actions: []health.Action{health.FixCertificate},
	run: func(t *testing.T, s *scene) {
		ca := newPeerCA(t)
		third := s.startWithPeerTLS(ca)
		third.Kill()
		ca.issue(third.Name, time.Now().Add(-time.Minute))
		third.Launch()
		s.write(s.Asked)
		s.Perform(s.step(health.FixCertificate, ""), func() { ca.issue(third.Name, ca.cert.NotAfter) })
		s.expectEnd()
		s.expectData(third)
	},
}, remedyCase{
	kind: "node-down", name: "node without TLS", actions: []health.Action{health.Inspect},
	run: func(t *testing.T, s *scene) {
		third := s.startWithPeerTLS(newPeerCA(t))
		third.Kill()
		args := third.Args
		third.Args = slices.Concat(args, []string{"--tls-cluster", "no"})
		third.Launch()
		s.write(s.Asked)
		s.Perform(s.step(health.Inspect, "Read the log of fox2"), func() {
			third.WaitFor("the cause in the log", nodeLogHas(third, "encryption"))
			third.Kill()
			third.Args = args
			third.Start()
		})
		s.expectEnd()
		s.expectData(third)
	},
})

// These cases have a member that keeps its vote, because another voter is down.
var _ = register(remedyCase{
	kind: "demotion-waits", name: "completed", actions: []health.Action{health.Wait}, beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		c := s.holdChangeOfVoters("DEMOTE")
		s.Perform(s.step(health.Wait, "Keep fox1 running"), func() { c.restartNode(2) })
		s.expectEnd("two-votes")
	},
}, remedyCase{
	kind: "demotion-waits", name: "cancelled", actions: []health.Action{health.PromoteNode},
	beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		s.holdChangeOfVoters("DEMOTE")
		s.follow(health.PromoteNode, "cancel")
		s.expectEnd("node-down")
	},
}, remedyCase{
	kind: "leaving", name: "removed member", actions: []health.Action{health.Wait}, beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		c := s.holdChangeOfVoters("REMOVE")
		s.Perform(s.step(health.Wait, "fox1 running"), func() { c.restartNode(2) })
		s.expectEnd("two-votes")
	},
}, remedyCase{
	kind: "leaving", name: "replaced member", actions: []health.Action{health.Wait},
	beside: []string{"joining", "loading", "behind"},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, memoryOnly...)
		c.writeBallast()
		c.killNode(2)
		c.slowLinksTo(2)
		c.restartNode(2)
		s.Perform(s.step(health.Wait, "no longer lists former fox2"), c.Heal)
		s.expectEnd()
		s.expectData(c.Nodes[2])
	},
})

func TestEmptiedNodeKeepsItsName(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s := newScene(t, &remedyCase{})
	c := s.startProxied(3, memoryOnly...)
	c.killNode(1)
	c.killNode(2)
	c.restartNode(1)

	for _, asked := range c.Nodes[:2] {
		within(t, s.WaitMax, "the status at "+asked.Name, func() error {
			out, err := child.Command(harness.Binary(t), "status", asked.Addr()).Output()
			if !regexp.MustCompile(`(?m)^\s*fox1 `).Match(out) || strings.Contains(string(out), "unreachable") {
				return fmt.Errorf("the status must list fox1, and must not call it unreachable (%w):\n%s", err, out)
			}
			if asked == c.Nodes[0] && !regexp.MustCompile(`fox1 +emptied`).Match(out) {
				return fmt.Errorf("the survivor does not show that fox1 is empty:\n%s", out)
			}
			return nil
		})
	}
}

// forgetFirstNode kills the first node of a cluster, and restarts the others, which then know nothing of its launch.
func (s *scene) forgetFirstNode() *harness.Node {
	s.t.Helper()
	c := s.startCluster(1, "--node-name", "a")
	c.Add("--node-name", "b")
	s.Asked = c.Add("--node-name", "c")
	c.WaitVoters(3)
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes[1:] {
		n.Launch()
	}
	return c.Nodes[0]
}

// holdChangeOfVoters kills fox2, and sends a subcommand of RAFT SERVER for fox1, whose vote the quorum then needs.
func (s *scene) holdChangeOfVoters(subcommand string) proxiedCluster {
	s.t.Helper()
	c := s.startProxied(3)
	id := s.memberIDOf(c.Nodes[1])
	c.killNode(2)
	s.write(s.Asked)
	conn, err := net.Dial("tcp", s.Asked.Addr())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	// The reply would come only after a timeout.
	if _, err := fmt.Fprintf(conn, "RAFT SERVER %s %s\r\n", subcommand, id); err != nil {
		s.t.Fatal(err)
	}
	return c
}

// nodeLogHas returns a check that the log of a node contains a text.
func nodeLogHas(n *harness.Node, text string) func() error {
	return func() error {
		if !strings.Contains(n.Log(), text) {
			return fmt.Errorf("the log lacks %q", text)
		}
		return nil
	}
}
