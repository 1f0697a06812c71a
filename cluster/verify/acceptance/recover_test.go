package acceptance

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// recoverDir runs foxtail recover, without a terminal.
func recoverDir(t *testing.T, wantCode int, args ...string) string {
	t.Helper()
	cmd := child.Command(harness.Binary(t), append([]string{"recover"}, args...)...)
	out, _ := cmd.CombinedOutput() // The exit code is checked below.
	if code := cmd.ProcessState.ExitCode(); code != wantCode {
		t.Errorf("foxtail recover %q: exit code %d, want %d:\n%s", args, code, wantCode, out)
	}
	return string(out)
}

// Two of three nodes are permanently lost. After foxtail recover, the third node must serve all its keys, users and
// functions, and accept new members.
func TestSurvivorIsRecovered(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	s := c.Followers()[0]
	do(t, s, "ACL", "SETUSER", "ann", "on", ">pass", "~*", "+@all")
	do(t, s, "FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('f', function() return 'kept' end)")
	do(t, s, "SET", "precious", "1")
	do(t, s, "GET", "precious") // The read ensures that s has applied the write.
	var gone []*harness.Node
	for _, n := range c.Nodes {
		if n != s {
			n.Kill()
			gone = append(gone, n)
		}
	}
	if out := recoverDir(t, 1, "--yes", s.Dir); !strings.Contains(out, s.Dir) {
		t.Errorf("of a running node:\n%s", out)
	}
	within(t, harness.WaitMax, "INFO raft", func() error {
		if info := do(t, s, "INFO", "raft"); !strings.Contains(info, "_trouble:connection refused") {
			return errors.New("it does not say why the others can't be reached:\n" + info)
		}
		return nil
	})
	s.Kill()
	if out := recoverDir(t, 2, s.Dir); !strings.Contains(out, "1 keys") || !strings.Contains(out, "--yes") {
		t.Errorf("without a yes:\n%s", out)
	}
	recoverDir(t, 0, "--yes", s.Dir)
	if out := recoverDir(t, 0, "--yes", s.Dir); !strings.Contains(out, "nothing to do") {
		t.Errorf("a second time:\n%s", out)
	}
	s.Join = ""
	s.Start()
	s.WaitReady()
	for _, x := range [][]string{{"1", "GET", "precious"}, {"kept", "FCALL", "f", "0"}, {"OK", "AUTH", "ann", "pass"}, {"OK", "SET", "a", "b"}} {
		if got := do(t, s, x[1:]...); got != x[0] {
			t.Errorf("%q: %q", x[1:], got)
		}
	}
	for range gone {
		joinRecovered(t, harness.NewNode(t, "new"), s)
	}
}

// joinRecovered joins the empty node n to a recovered survivor, and checks that n receives the data.
func joinRecovered(t *testing.T, n, survivor *harness.Node) {
	t.Helper()
	n.Join = survivor.Addr()
	n.Start()
	n.WaitReady()
	if got := do(t, n, "GET", "precious"); got != "1" {
		t.Errorf("a new member answers %q", got)
	}
}

// An in-memory survivor would lose its data in a restart, so RAFT RECOVER recovers it while it runs.
func TestSurvivorInMemoryIsRecovered(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--appendonly", "no")
	s := c.Followers()[0]
	do(t, s, "SET", "precious", "1")
	do(t, s, "GET", "precious")
	if _, err := harness.Ask(s.Addr(), "RAFT", "RECOVER"); err == nil {
		t.Error("a cluster that works is given up")
	}
	for _, n := range c.Nodes {
		if n != s {
			n.Kill()
		}
	}
	within(t, harness.WaitMax, "RAFT RECOVER", func() error {
		_, err := harness.Ask(s.Addr(), "RAFT", "RECOVER")
		return err
	})
	if got := do(t, s, "GET", "precious"); got != "1" {
		t.Errorf("precious is %q", got)
	}
	for _, n := range c.Nodes {
		if n != s {
			joinRecovered(t, n, s)
		}
	}
}

func TestRecoverRejectsInvalidDirectoriesAndFlags(t *testing.T) {
	t.Parallel()
	n := harness.NewNode(t, "single")
	for _, args := range [][]string{{}, {"--nosuch", n.Dir}, {n.Dir, n.Dir}} {
		recoverDir(t, 64, args...)
	}
	recoverDir(t, 1, "--yes", t.TempDir())
	recoverDir(t, 1, "--yes", t.TempDir()+"/missing")
	n.Start()
	n.WaitReady()
	n.Kill()
	if out := recoverDir(t, 0, "--yes", n.Dir); !strings.Contains(out, "nothing to do") {
		t.Errorf("a single node:\n%s", out)
	}
}

// Three of six nodes are permanently lost, so both the metadata Raft group and shard 1 lose their quorum. Following
// docs/operate/sharding.md, the test recovers the metadata group from a node that was not one of its voters,
// and shard 1 from its last node. A lost node that returns later must be resynchronized.
func TestMetadataGroupIsRecoveredAfterQuorumLoss(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	do(t, c.Nodes[0], "SET", "precious", "1")
	do(t, c.Nodes[0], "SET", "moved", "2")
	third, other, last := c.Nodes[2], c.Nodes[4], c.Nodes[5]
	do(t, third, "GET", "precious") // The read ensures that this node has applied the write.
	for _, i := range []int{0, 1, 3} {
		c.Nodes[i].Kill()
	}
	if err := last.Stop(); err != nil {
		t.Fatal(err)
	}
	if out := recoverDir(t, 0, "--yes", last.Dir); !strings.Contains(out,
		"The cluster metadata") || strings.Contains(out, "Shard 2") {
		t.Errorf("a node of the second shard:\n%s", out)
	}
	last.Start()
	if err := third.Stop(); err != nil {
		t.Fatal(err)
	}
	if out := recoverDir(t, 0, "--yes", third.Dir); !strings.Contains(out, "Shard 1") || strings.Contains(out,
		"The cluster metadata") {
		t.Errorf("the last node of the first shard:\n%s", out)
	}
	third.Start()
	third.WaitReady()
	within(t, harness.WaitMax, "a new user", func() error {
		_, err := harness.Ask(other.Addr(), "ACL", "SETUSER", "ann", "on", ">pass", "~*", "+@all")
		return err
	})
	for _, n := range []*harness.Node{third, other, last} {
		if got := do(t, n, "GET", "precious"); got != "1" {
			t.Errorf("%s has %q", n.Name, got)
		}
	}
	// RAFT SERVER LIST shows only the members of the node's own shard.
	for _, at := range []*harness.Node{third, other} {
		v, err := harness.Ask(at.Addr(), "RAFT", "SERVER", "LIST")
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range v.Elems {
			id, addr := m.Field("id").Str, m.Field("address").Str
			if addr == c.Nodes[1].Addr() || addr == c.Nodes[3].Addr() {
				// Retry, because the reply is -UNCERTAIN if a leader changes during the removal.
				third.WaitFor("the member is removed", func() error {
					_, err := harness.Ask(third.Addr(), "RAFT", "SERVER", "REMOVE", id)
					return err
				})
			}
		}
	}
	back := c.Nodes[0] // This lost node returns with its old directory.
	back.Start()
	back.WaitReady()
	if got := do(t, back, "GET", "precious"); got != "1" {
		t.Errorf("the node that is back has %q", got)
	}
}

// The only node of a shard has lost its disk. The error that clients get must recommend FOXTAIL ABANDON SHARD, and that
// command must make the database usable again.
func TestShardWithoutDataIsAbandoned(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 1)
	n := c.Add("--shard", "2")
	do(t, c.Nodes[0], "SET", "lost", "1")
	do(t, c.Nodes[0], "FOXTAIL", "MOVE", "DB", "0", "TO", "2")
	n.WaitFor("the database is there", func() error {
		v, err := harness.Ask(n.Addr(), "FOXTAIL", "SHARDS")
		if err == nil && len(v.Elems[1].Field("databases").Elems) == 0 {
			err = errors.New("it is not")
		}
		return err
	})
	n.Kill()
	if err := os.RemoveAll(n.Dir); err != nil {
		t.Fatal(err)
	}
	n.Launch()
	const command = "FOXTAIL ABANDON SHARD 2"
	within(t, harness.WaitMax, "the error names the command", func() error {
		if _, err := harness.Ask(c.Nodes[0].Addr(), "GET", "lost"); err == nil || !strings.Contains(err.Error(), command) {
			return fmt.Errorf("%v", err)
		}
		return nil
	})
	if got := do(t, c.Nodes[0], strings.Fields(command)...); !strings.Contains(got, "available again on shard 2") {
		t.Error(got)
	}
	n.WaitReady()
	within(t, harness.WaitMax, "a write", func() error {
		_, err := harness.Ask(c.Nodes[0].Addr(), "SET", "new", "2")
		return err
	})
	if got := do(t, c.Nodes[0], "GET", "lost"); got != "" {
		t.Errorf("what was lost is %q", got)
	}
}
