package acceptance

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// withOldMembers runs test on a stopped cluster whose first node was recovered by the current version. It runs the test
// twice: the other members have either the current version or that of the last release.
func withOldMembers(t *testing.T, test func(t *testing.T, recovered *harness.Node, old []*harness.Node)) {
	for _, version := range []string{"current", lastRelease().version()} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			c := alike(t, 3)
			if version != "current" {
				exe := build(t, lastRelease().commit)
				for _, n := range c.Nodes {
					n.Exe = exe
				}
			}
			launch(t, c)
			// An acknowledgement proves only that a quorum has the write, but the tests expect it in every log.
			session := talkTo(t, c.Nodes[0].Addr())
			session.want("SET precious 1", "OK")
			if v, err := session.conn.Do("WAITAOF", "1", "2", "0"); err != nil || v.IsError() {
				t.Fatalf("WAITAOF: %v, %v", v, err)
			}
			for _, n := range c.Nodes {
				n.Kill()
			}
			c.Nodes[0].Exe = harness.Binary(t)
			recoverDir(t, 0, "--yes", c.Nodes[0].Dir)
			test(t, c.Nodes[0], c.Nodes[1:])
		})
	}
}

// awaitOwner waits until every node has the key that was written before the recovery, and has the value want in the key
// "owner".
func awaitOwner(want string, nodes ...*harness.Node) {
	for _, n := range nodes {
		n.WaitFor("the owner "+want, func() error {
			v, err := harness.Ask(n.Addr(), "MGET", "precious", "owner")
			if err == nil && (v.Elems[0].Str != "1" || v.Elems[1].Str != want) {
				err = fmt.Errorf("precious is %q, and owner is %q", v.Elems[0].Str, v.Elems[1].Str)
			}
			return err
		})
	}
}

// awaitStatus waits until foxtail status at a node prints a text, or no longer prints it.
func awaitStatus(t *testing.T, n *harness.Node, text string, isWanted bool) {
	t.Helper()
	n.WaitFor("the status", func() error {
		// Ignore the exit code, which is nonzero whenever the status reports a problem.
		out, _ := child.Command(harness.Binary(t), "status", n.Addr()).CombinedOutput()
		if strings.Contains(strings.Join(strings.Fields(string(out)), " "), text) != isWanted {
			return fmt.Errorf("want %v for the presence of %q in:\n%s", isWanted, text, out)
		}
		return nil
	})
}

func TestOldMembersRejoinARecoveredNode(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	withOldMembers(t, func(t *testing.T, recovered *harness.Node, old []*harness.Node) {
		recovered.Start()
		recovered.WaitReady()
		do(t, recovered, "SET", "owner", "recovered")
		for _, n := range old {
			n.Launch()
			awaitOwner("recovered", n)
		}
		awaitOwner("recovered", old...)
		waitVoters(t, &harness.Cluster{Nodes: old}, 3)
		for _, n := range old {
			kept, err := filepath.Glob(filepath.Join(n.Dir, "history-*"))
			if err != nil || len(kept) != 1 {
				t.Fatalf("%s has kept %q, want one directory: %v", n.Name, kept, err)
			}
			out, err := child.Command(harness.Binary(t), "log", kept[0]).CombinedOutput()
			if err != nil || !strings.Contains(string(out), `SET "precious"`) {
				t.Errorf("foxtail log %s: %v, want the former writes:\n%s", kept[0], err, out)
			}
		}
	})
}

// The two members that were not recovered start first, form a quorum, and accept a write. They must keep serving when
// the recovered node starts.
func TestRecoveredNodeGivesWayToAnOldQuorum(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	withOldMembers(t, func(t *testing.T, recovered *harness.Node, old []*harness.Node) {
		// A long election timeout makes the node listen long enough for a busy machine.
		recovered.Args = append(recovered.Args, "--cluster-node-timeout", "30000")
		for _, n := range old {
			n.Launch()
		}
		old[0].WaitReady()
		do(t, old[0], "SET", "owner", "old")
		awaitOwner("old", old...)

		recovered.Launch()
		awaitOwner("old", recovered)
		awaitOwner("old", old...)
	})
}

// The recovered node serves and stops. The other two members then form a quorum, and accept a write. When the recovered
// node starts again, they must stop serving but keep their data. The operator then chooses their side.
func TestOldQuorumWaitsForTheOperator(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	withOldMembers(t, func(t *testing.T, recovered *harness.Node, old []*harness.Node) {
		recovered.Start()
		recovered.WaitReady()
		do(t, recovered, "SET", "owner", "recovered")
		recovered.Kill()

		for _, n := range old {
			n.Launch()
		}
		old[0].WaitReady()
		do(t, old[0], "SET", "owner", "old")
		awaitOwner("old", old...)
		recovered.Start()
		recovered.WaitReady()
		awaitStatus(t, recovered, "choose one side", true)
		do(t, recovered, "SET", "owner", "recovered")
		for _, n := range old {
			n.WaitFor("the end of its service", func() error {
				if v, err := harness.Ask(n.Addr(), "GET", "owner"); err == nil {
					return fmt.Errorf("the old member replies %+v beside the recovered node", v)
				}
				return nil
			})
		}

		chosen := old[0]
		chosen.Kill()
		chosen.Exe = recovered.Exe
		chosen.Launch()
		awaitStatus(t, chosen, "choose one side", true)
		chosen.Kill()
		if out := recoverDir(t, 1, "--yes", chosen.Dir); !strings.Contains(out, "first stop") {
			t.Errorf("a recovery while the recovered side runs:\n%s", out)
		}
		recovered.Kill()
		recoverDir(t, 0, "--yes", chosen.Dir)
		chosen.Launch()
		recovered.Launch()
		awaitOwner("old", append(old, recovered)...)
		awaitStatus(t, recovered, "choose one side", false)
	})
}

// An in-memory cluster works normally after a restart of all nodes has lost its data. The operator could miss the loss,
// so INFO and the status report it until RAFT ACKNOWLEDGE.
func TestEmptyRestartIsReportedUntilAcknowledged(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const loss = "the data was lost in an empty restart"
	c := alike(t, 3, "--appendonly", "no")
	launch(t, c)
	awaitStatus(t, c.Nodes[0], "✓", true)
	for _, n := range c.Nodes {
		n.Kill()
	}
	launch(t, c)
	for _, n := range c.Nodes {
		n.WaitFor("the record of the loss", func() error {
			if info := do(t, n, "INFO", "raft"); !strings.Contains(info, "raft_unacknowledged_losses:1\r\n") {
				return fmt.Errorf("want one loss in:\n%s", info)
			}
			return nil
		})
	}
	awaitStatus(t, c.Nodes[1], loss, true)
	if got := do(t, c.Nodes[2], "RAFT", "ACKNOWLEDGE"); got != "OK" {
		t.Errorf("RAFT ACKNOWLEDGE replies %q, want OK", got)
	}
	statusSays(t, 0, "^✓", "", c.Nodes[1].Addr())
}
