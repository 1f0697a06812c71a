package acceptance

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The test writes as soon as one node replies PONG, as a user's first script would. That write must survive the loss of
// the bootstrap node and its disk.
//
//ci:race
func TestFirstWriteSurvivesLossOfBootstrapNode(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for _, appendonly := range []string{"yes", "no"} {
		for asked := range rounds(1, 3, 3) {
			t.Run(fmt.Sprintf("appendonly %s, at node %d", appendonly, asked+1), func(t *testing.T) {
				c := alike(t, 3, "--appendonly", appendonly)
				for _, n := range c.Nodes {
					n.Launch()
				}
				awaitPong(c.Nodes[asked])
				do(t, c.Nodes[asked], "SET", "k", "first")

				founder := c.Nodes[0]
				founder.Kill()
				if err := os.RemoveAll(founder.Dir); err != nil {
					t.Fatal(err)
				}

				for _, n := range []*harness.Node{c.Nodes[1], c.Nodes[2], founder} {
					if !n.Running() {
						n.Launch()
					}
					awaitPong(n)
					if got := do(t, n, "GET", "k"); got != "first" {
						t.Errorf("%s replies %q to GET", n.Name, got)
					}
				}
			})
		}
	}
}

// The third node's --join names only the second node, which is itself a learner that waits for the bootstrap to finish.
// The same situation arises when in-memory nodes restart with their addresses swapped.
func TestThirdNodeJoinsThroughAWaitingLearner(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := alike(t, 3, "--appendonly", "no")
	c.Nodes[2].Join = c.Nodes[1].Addr()
	launch(t, c)

	if got := do(t, c.Nodes[2], "SET", "k", "1"); got != "OK" {
		t.Errorf("SET: %q", got)
	}
}

func awaitPong(n *harness.Node) {
	n.WaitFor("PONG", func() error {
		_, err := harness.Ask(n.Addr(), "PING")
		return err
	})
}

func TestControlRestoreExplainsItsWaitAndCanBeCancelled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	source := backupWithPassword(t, "")
	c := alike(t, 3, "--await-restore", "yes")
	for _, n := range c.Nodes {
		addControlSocket(t, n)
	}

	first, third := c.Nodes[0], c.Nodes[2]
	reachable := third.Args
	third.Args = slices.Concat(reachable, []string{"--cluster-announce-bus-port", fmt.Sprint(harness.FreePort(t))})
	for _, n := range c.Nodes {
		n.Launch()
	}
	waitingFor(t, c, "run foxtail control restore", nil)

	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	restore := child.Command(first.Exe, "control", "--socket", first.Args[len(first.Args)-1], "restore", source)
	restore.Stdout = output
	if err := restore.Start(); err != nil {
		t.Fatal(err)
	}
	defer restore.Process.Kill()
	first.WaitFor("the reason for the wait", func() error {
		text, err := os.ReadFile(output.Name())
		if err == nil && !strings.Contains(string(text), "waiting: the new cluster waits") {
			return fmt.Errorf("the command has printed %q", text)
		}
		return err
	})

	if err := restore.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := restore.Wait(); err == nil {
		t.Error("the cancelled command has succeeded")
	}
	first.WaitFor("the end of the request", func() error {
		return tryControl(t, first, 1, "never replaces data", "restore", source)
	})

	third.Kill()
	third.Args = reachable
	third.Launch()
	for _, n := range c.Nodes {
		awaitPong(n)
		if got := do(t, n, "GET", "k"); got != "old" {
			t.Errorf("%s replies %q to GET", n.Name, got)
		}
	}
}
