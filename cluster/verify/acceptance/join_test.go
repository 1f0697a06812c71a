package acceptance

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// alike creates n nodes without starting them. All have the same --join list, which names every node.
func alike(t *testing.T, n int, args ...string) *harness.Cluster {
	t.Helper()
	c := &harness.Cluster{}
	for i := range n {
		c.Nodes = append(c.Nodes, harness.NewNode(t, fmt.Sprintf("node %d", i+1), args...))
	}
	for _, node := range c.Nodes {
		node.Join = strings.Join(c.Addrs(), ",")
	}
	return c
}

func launch(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		n.Launch()
	}
	for _, n := range c.Nodes {
		n.WaitReady()
	}
	waitVoters(t, c, len(c.Nodes))
}

func waitVoters(t *testing.T, c *harness.Cluster, want int) {
	t.Helper()
	within(t, harness.WaitMax, "voters", func() error {
		v, err := harness.Ask(c.Nodes[0].Addr(), "INFO", "raft")
		if err == nil && !strings.Contains(v.Str, fmt.Sprintf("raft_voters:%d\r\n", want)) {
			err = fmt.Errorf("not %d yet", want)
		}
		return err
	})
}

// The same arguments must work for the bootstrap, for a restart, and for rejoining after the loss of a disk, even on
// the bootstrap node.
//
//ci:race
func TestSameArgumentsBootstrapRestartAndRejoin(t *testing.T) {
	t.Parallel()
	c := alike(t, 3)
	launch(t, c)
	losers := c.Nodes[:rounds(1, 3, 3)]
	for i, n := range losers {
		do(t, c.Nodes[(i+1)%3], "SET", "k", n.Name)
		n.Kill()
		if err := os.RemoveAll(n.Dir); err != nil {
			t.Fatal(err)
		}
		n.Start()
		if got := do(t, n, "GET", "k"); got != n.Name {
			t.Errorf("%s, without its disk, replied %q", n.Name, got)
		}
		waitVoters(t, c, 3)
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	launch(t, c)
	if got := do(t, c.Nodes[0], "GET", "k"); got != losers[len(losers)-1].Name {
		t.Errorf("after a restart of all: %q", got)
	}
}

// A node whose --join list contains only its own address bootstraps a single-node cluster.
func TestNodeThatJoinsItselfFormsCluster(t *testing.T) {
	t.Parallel()
	c := alike(t, 1)
	c.Nodes[0].Start()
	if got := do(t, c.Nodes[0], "SET", "k", "1"); got != "OK" {
		t.Errorf("SET: %q", got)
	}
}

// A restarted in-memory node replies to PING only when it has caught up and is a voter again. A rolling restart that
// waits for PONG therefore loses no data.
func TestInMemoryRollingRestartLosesNoData(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := alike(t, 3, "--appendonly", "no")
	launch(t, c)
	do(t, c.Nodes[0], "SET", "precious", "1")
	for range rounds(1, 2, 2) {
		for _, n := range c.Nodes {
			if err := n.Stop(); err != nil {
				t.Fatalf("%s: %v", n.Name, err)
			}
			n.Start()
		}
	}
	if got := do(t, c.Nodes[1], "GET", "precious"); got != "1" {
		t.Errorf("after a rolling restart: %q", got)
	}
}

// The operator stops the next in-memory node without waiting for the previous one to rejoin. The stopping node must
// delay its shutdown until the restarted node is a voter, so that the quorum and the data survive.
func TestShutdownWaitsUntilRestartedPeerIsVoter(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := alike(t, 3, "--appendonly", "no")
	launch(t, c)
	do(t, c.Nodes[0], "SET", "precious", strings.Repeat("1", 1<<20))
	for _, n := range []*harness.Node{c.Nodes[2], c.Nodes[1]} {
		if err := n.Stop(); err != nil {
			t.Fatalf("%s: %v", n.Name, err)
		}
		n.Launch()
		n.WaitFor("an open port", func() error { _, err := harness.Ask(n.Addr(), "FOXTAIL", "WHO"); return err })
	}
	within(t, harness.WaitMax, "the value is there", func() error {
		n, err := harness.Ask(c.Nodes[0].Addr(), "STRLEN", "precious")
		if err == nil && n.Int != 1<<20 {
			t.Fatalf("STRLEN: %d", n.Int)
		}
		return err
	})
}

// When all nodes get SIGTERM at once, none may wait for its peers, or for a quorum to cancel the commands of its
// blocked clients.
//
//ci:race
func TestSimultaneousShutdownDoesNotWaitForPeers(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := alike(t, 3, "--shutdown-timeout", "600")
	launch(t, c)
	for _, n := range c.Nodes {
		block(t, n, "BLPOP", "queue", "0")
	}
	for _, n := range c.Nodes {
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range c.Nodes {
		if err := n.WaitExit(); err != nil {
			t.Errorf("%s: %v", n.Name, err)
		}
	}
}

// When all nodes of an in-memory cluster are killed, the data is lost. The restarted cluster must serve again with no
// data, and exactly one node must log the loss.
func TestFullInMemoryRestartReportsDataLoss(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, everyone := range []bool{true, false} {
		c := alike(t, 3, "--appendonly", "no")
		if !everyone { // In this variant, the first node has no --join, and the others name only the first node.
			for i, n := range c.Nodes {
				n.Join = c.Nodes[0].Addr()
				if i == 0 {
					n.Join = ""
				}
			}
		}
		launch(t, c)
		do(t, c.Nodes[0], "SET", "k", "1")
		for _, n := range c.Nodes {
			n.Kill()
		}
		launch(t, c)
		if got := do(t, c.Nodes[0], "GET", "k"); got != "" {
			t.Errorf("GET: %q", got)
		}
		log := ""
		for _, n := range c.Nodes {
			log += n.Log()
		}
		if strings.Count(log, "ALL DATA IS LOST") != 1 {
			t.Error("the log of one node must say that the data are gone")
		}
	}
}

// The bootstrap node restarts with an empty directory and without --join. It must exit and recommend --join, instead of
// creating a second, empty cluster at its old address.
func TestWipedFirstNodeDoesNotStartSecondCluster(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	do(t, c.Nodes[0], "SET", "k", "1")
	first := c.Nodes[0]
	first.Kill()
	if err := os.RemoveAll(first.Dir); err != nil {
		t.Fatal(err)
	}
	first.Launch()
	if err := first.WaitExit(); err == nil || !strings.Contains(first.Log(), "--join") {
		t.Fatalf("it ended with %v, and must say what to do", err)
	}
	if err := os.RemoveAll(first.Dir); err != nil {
		t.Fatal(err)
	}
	first.Join = c.Nodes[1].Addr()
	first.Start()
	if got := do(t, first, "GET", "k"); got != "1" {
		t.Errorf("GET: %q", got)
	}
}

// All members restart at new IP addresses, and must find each other through their new --join list.
func TestMembersReconnectAfterAllAddressesChange(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has all of 127.0.0.0/8")
	}
	c := alike(t, 3)
	launch(t, c)
	do(t, c.Nodes[0], "SET", "k", "1")
	for _, n := range c.Nodes {
		n.Kill()
	}
	for i, n := range c.Nodes {
		n.Host = fmt.Sprintf("127.0.3.%d", i+1)
	}
	for _, n := range c.Nodes {
		n.Join = strings.Join(c.Addrs(), ",")
	}
	launch(t, c)
	if got := do(t, c.Nodes[2], "GET", "k"); got != "1" {
		t.Errorf("GET: %q", got)
	}
}
