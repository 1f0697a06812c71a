package acceptance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// separateClusters returns n stopped nodes that each have bootstrapped their own cluster, because they were first
// started without --join. Each node has its name in the key k.
func separateClusters(t *testing.T, n int) *harness.Cluster {
	t.Helper()
	c := alike(t, n)
	for _, node := range c.Nodes {
		join := node.Join
		node.Join = ""
		node.Start()
		do(t, node, "SET", "k", node.Name)
		node.Kill()
		node.Join = join
	}
	return c
}

// waitConflict waits until n reports that it refuses to serve because of a conflict with the other nodes in its --join
// list.
func waitConflict(t *testing.T, n *harness.Node, others ...*harness.Node) {
	t.Helper()
	var addresses []string
	for _, other := range others {
		addresses = append(addresses, other.Addr())
	}
	within(t, harness.WaitMax, "the conflict of "+n.Name, func() error {
		v, err := harness.Ask(n.Addr(), "RAFT", "STATUS")
		want := "join leads to another cluster at " + strings.Join(addresses, ", ")
		if err == nil && (len(v.Elems) != 1 || v.Elems[0].Field("join_trouble").Str != want) {
			err = fmt.Errorf("got %v", v)
		}
		return err
	})
	if v, err := harness.Ask(n.Addr(), "SET", "k", "lost"); !strings.Contains(fmt.Sprint(v, err), "LOADING") {
		t.Errorf("SET at %s: got %v, %v; want LOADING", n.Name, v, err)
	}
}

func wipe(t *testing.T, n *harness.Node) {
	t.Helper()
	if err := os.RemoveAll(n.Dir); err != nil {
		t.Fatal(err)
	}
}

func wantValue(t *testing.T, n *harness.Node, want string) {
	t.Helper()
	n.WaitReady()
	if got := do(t, n, "GET", "k"); got != want {
		t.Errorf("%s has the value %q, want %q", n.Name, got, want)
	}
}

// Three nodes that each have their own cluster are restarted with a common --join list. They stop serving when they
// find each other. The operator keeps the second node's data by wiping the other two nodes.
func TestNodesThatWereStartedWithoutJoinWaitForAChoice(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := separateClusters(t, 3)
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	first.Start()
	second.Launch()
	third.Launch()
	waitConflict(t, first, second, third)
	waitConflict(t, second, first, third)
	waitConflict(t, third, first, second)

	for _, n := range c.Nodes {
		n.Kill()
	}
	second.Launch()
	waitConflict(t, second, first, third) // The node remembers the conflict, although the other nodes are down.
	for _, n := range []*harness.Node{first, third} {
		wipe(t, n)
		n.Launch()
	}
	for _, n := range c.Nodes {
		wantValue(t, n, second.Name)
	}
	waitVoters(t, c, 3)
}

func TestNodesRestoredFromOneBackupDoNotServe(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	source, backup := harness.Start(t, 1).Nodes[0], t.TempDir()
	commandLine(t, 0, "backup --from "+source.Addr()+" "+backup)
	c := alike(t, 2)
	for _, n := range c.Nodes {
		commandLine(t, 0, "restore "+backup+" --dir "+n.Dir)
		n.Launch()
	}
	waitConflict(t, c.Nodes[0], c.Nodes[1])
	waitConflict(t, c.Nodes[1], c.Nodes[0])
}

func TestNodesWithCopiesOfOneDirectoryWaitForAChoice(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := separateClusters(t, 2)
	original, copied := c.Nodes[0], c.Nodes[1]
	wipe(t, copied)
	if err := os.CopyFS(copied.Dir, os.DirFS(original.Dir)); err != nil {
		t.Fatal(err)
	}
	original.Launch()
	copied.Launch()
	waitConflict(t, original, copied)
	waitConflict(t, copied, original)

	copied.Kill()
	wipe(t, copied)
	copied.Launch()
	wantValue(t, copied, original.Name)
}

func TestJoinAddressOfAnotherClusterStopsOnlyASingleNodeCluster(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	sole, others := separateClusters(t, 1).Nodes[0], harness.Start(t, 2)
	sole.Join = others.Nodes[0].Addr()
	for range 2 { // The conflict must also be reported at the second start with the added --join address.
		sole.Launch()
		waitConflict(t, sole, others.Nodes[0])
		sole.Kill()
	}
	member := others.Nodes[0]
	member.Kill()
	member.Join = sole.Addr()
	sole.Launch()
	member.Start()
	do(t, member, "SET", "k", "served")

	sole.Kill()
	sole.Join = ""
	sole.Launch()
	wantValue(t, sole, sole.Name)
}

func TestStaleAddressInJoinStopsNoNode(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := alike(t, 2)
	for _, n := range c.Nodes {
		n.Launch()
	}
	kept, former := c.Nodes[0], c.Nodes[1]
	former.WaitReady()
	do(t, kept, "SET", "k", "kept")
	id := regexp.MustCompile(`raft_node_id:(\w+)`).FindStringSubmatch(do(t, former, "INFO", "raft"))[1]
	former.Kill()
	do(t, kept, "RAFT", "SERVER", "REMOVE", id)
	within(t, harness.WaitMax, "the removal", func() error {
		files, err := filepath.Glob(kept.Dir + "/members-*")
		if len(files) > 0 {
			return errors.New("the directory still lists another member")
		}
		return err
	})
	if err := kept.Stop(); err != nil {
		t.Fatal(err)
	}
	wipe(t, former)
	former.Join = ""
	former.Start()
	kept.Launch()
	wantValue(t, kept, "kept")
	within(t, harness.WaitMax, "the warning", func() error {
		if !strings.Contains(kept.Log(), "leads to another cluster, and is ignored") {
			return errors.New("the log has no warning")
		}
		return nil
	})
}

// A node that was recovered with --new-cluster still lists its former members in --join, and those members are running
// and still know its address. The node must serve nevertheless, also after a restart.
func TestNodeRecoveredAsNewClusterServesWhileFormerMembersRun(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := alike(t, 3)
	launch(t, c)
	recovered := c.Nodes[0]
	do(t, recovered, "SET", "k", "kept")
	recovered.Kill()
	commandLine(t, 0, "recover --yes --new-cluster "+recovered.Dir)
	for range 2 {
		recovered.Launch()
		wantValue(t, recovered, "kept")
		recovered.Kill()
	}
}
