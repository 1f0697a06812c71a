package acceptance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// loseDirectory deletes the data directory of a stopped node.
func loseDirectory(t *testing.T, n *harness.Node) {
	t.Helper()
	if err := os.RemoveAll(n.Dir); err != nil {
		t.Fatal(err)
	}
}

// addControlSocket appends --control-socket to a node's arguments. It avoids t.TempDir, whose path can be too long for
// a Unix socket.
func addControlSocket(t *testing.T, n *harness.Node) {
	dir, err := os.MkdirTemp("", "control")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	n.Args = append(n.Args[:len(n.Args):len(n.Args)], "--control-socket", filepath.Join(dir, "s"))
}

// launchControlled starts nodes with control sockets and identical directives, like the pods of the Helm chart. It does
// not wait until they are ready.
func launchControlled(t *testing.T, size int, args ...string) *harness.Cluster {
	c := harness.Start(t, 0)
	for i := range size {
		c.Nodes = append(c.Nodes, harness.NewNode(t, fmt.Sprint("node ", i+1), args...))
	}
	for _, n := range c.Nodes {
		if size > 1 {
			n.Join = strings.Join(c.Addrs(), ",")
		}
		addControlSocket(t, n)
		n.Launch()
	}
	return c
}

// tryControl runs foxtail control against a node, and returns an error unless the exit code is code and the output
// contains text.
func tryControl(t *testing.T, n *harness.Node, code int, text string, args ...string) error {
	cmd := child.Command(harness.Binary(t), append([]string{"control", "--socket", n.Args[len(n.Args)-1]}, args...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		return fmt.Errorf("control %v on %s: %v, want exit code %d and %q:\n%s", args, n.Name, err, code, text, out)
	}
	return nil
}

func runControl(t *testing.T, n *harness.Node, code int, text string, args ...string) {
	t.Helper()
	if err := tryControl(t, n, code, text, args...); err != nil {
		t.Fatal(err)
	}
}

func wantEverywhere(t *testing.T, c *harness.Cluster, value string) {
	t.Helper()
	c.WaitReady()
	c.WaitVoters(len(c.Nodes))
	for _, n := range c.Nodes {
		if got := do(t, n, "GET", "k"); !strings.Contains(got, value) {
			t.Fatalf("%s has %s, want %s", n.Name, got, value)
		}
	}
}

// inBothModes runs a test with durable nodes. In the slow tier, it also runs the test with in-memory nodes.
func inBothModes(t *testing.T, test func(t *testing.T, appendonly string)) {
	t.Parallel()
	for _, appendonly := range []string{"yes", "no"}[:rounds(1, 2, 2)] {
		t.Run("appendonly "+appendonly, func(t *testing.T) { t.Parallel(); test(t, appendonly) })
	}
}

func TestControlRecoversARunningSurvivor(t *testing.T) {
	tier.Slow(t)
	inBothModes(t, func(t *testing.T, appendonly string) {
		c := launchControlled(t, 3, "--appendonly", appendonly)
		c.WaitReady()
		survivor := c.Nodes[0]
		do(t, survivor, "SET", "k", "precious")
		wantEverywhere(t, c, "precious")
		runControl(t, survivor, 1, "the quorum is not lost", "recover", "--yes")
		runControl(t, survivor, 64, "no flag --dry-run", "recover", "--yes", "--dry-run")

		runControl(t, c.Nodes[2], 0, "may stop", "may-stop")
		runControl(t, c.Nodes[1], 1, "no permission", "may-stop", "--timeout", "300ms")
		c.Nodes[2].Kill()
		c.Nodes[1].Kill()
		for _, n := range c.Nodes[1:] {
			loseDirectory(t, n)
			n.Launch()
		}
		for _, n := range c.Nodes[1:] {
			n.WaitFor("its start", func() error { return tryControl(t, n, 1, "a node that has data", "recover") })
		}
		survivor.WaitFor("the lost quorum", func() error { return tryControl(t, survivor, 2, "1 keys", "recover") })
		runControl(t, survivor, 0, "1 keys", "recover", "--yes")
		wantEverywhere(t, c, "precious")
		runControl(t, survivor, 0, "may stop", "may-stop", "--timeout", "1m")
	})
}

// If the nodes require client certificates, the offline command foxtail recover cannot ask them whether they are empty
// or still members. A running node has a certificate, so foxtail control recover must succeed.
func TestControlRecoverWorksWithEmptyTLSPeers(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c, _ := startTLS(t, newAuthority(t))
	survivor := c.Nodes[0]
	do(t, survivor, "SET", "k", "precious")
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes[1:] {
		loseDirectory(t, n)
		addControlSocket(t, n)
		n.Launch()
		n.WaitFor("its start", func() error { return tryControl(t, n, 1, "a node that has data", "recover") })
	}
	addControlSocket(t, survivor)
	survivor.Launch()
	survivor.WaitFor("the lost quorum", func() error { return tryControl(t, survivor, 2, "keys", "recover") })
	runControl(t, survivor, 0, "1 keys", "recover", "--yes")
	wantEverywhere(t, c, "precious")
}

//ci:race
func TestControlRefillsAWaitingNode(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := launchControlled(t, 3, "--await-refill", "yes")
	c.WaitReady()
	n := c.Nodes[2]
	do(t, n, "SET", "k", "precious")
	wantEverywhere(t, c, "precious")
	runControl(t, n, 1, "has not found corrupted files", "refill")
	n.Kill()
	flip(t, n, "snap-00000001-*")
	n.Launch()
	waitingFor(t, c, "run foxtail control refill", nil)
	runControl(t, n, 0, "may stop", "may-stop")
	runControl(t, n, 0, "renamed:", "refill")
	wantEverywhere(t, c, "precious")
}

// Two nodes with corrupted files wait for foxtail control refill. They count as running members, so the survivor
// refuses to recover until both have been told to refill, which needs no quorum.
func TestControlRecoverWorksAfterRefillOfTwoCorruptedNodes(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := launchControlled(t, 3, "--await-refill", "yes")
	c.WaitReady()
	survivor := c.Nodes[0]
	do(t, survivor, "SET", "k", "precious")
	wantEverywhere(t, c, "precious")
	for _, n := range c.Nodes[1:] {
		n.Kill()
		flip(t, n, "snap-00000001-*")
		n.Launch()
		waitingFor(t, &harness.Cluster{Nodes: []*harness.Node{n}}, "run foxtail control refill", nil)
	}
	for _, n := range c.Nodes[1:] {
		runControl(t, survivor, 1, "waits for foxtail control refill", "recover", "--yes")
		runControl(t, n, 0, "renamed:", "refill")
	}
	survivor.WaitFor("the lost quorum", func() error { return tryControl(t, survivor, 2, "1 keys", "recover") })
	runControl(t, survivor, 0, "1 keys", "recover", "--yes")
	wantEverywhere(t, c, "precious")
}

// waitingFor waits until a node logs text, and returns that node. It searches each node's log from the offset in from.
func waitingFor(t *testing.T, c *harness.Cluster, text string, from map[*harness.Node]int) (found *harness.Node) {
	t.Helper()
	harness.Within(t, harness.WaitMax, "a node to wait", func() error {
		for _, found = range c.Nodes {
			if strings.Contains(found.Log()[from[found]:], text) {
				return nil
			}
		}
		return fmt.Errorf("no log has %q", text)
	})
	return found
}

// backupWithPassword returns the path of a backup of a node with the given requirepass, in which the key k is "old".
func backupWithPassword(t *testing.T, password string) string {
	n, dest := harness.Start(t, 1).Nodes[0], filepath.Join(t.TempDir(), "backup")
	do(t, n, "SET", "k", "old")
	do(t, n, "CONFIG", "SET", "requirepass", password)
	cmd := child.Command(harness.Binary(t), "backup", "--from", n.Addr(), dest)
	cmd.Env = append(os.Environ(), "REDISCLI_AUTH="+password)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("foxtail backup: %v\n%s", err, out)
	}
	n.Kill()
	return dest
}

func TestAwaitRestoreNeverReplacesExistingData(t *testing.T) {
	tier.Slow(t)
	const advice = "run foxtail control restore"
	inBothModes(t, func(t *testing.T, appendonly string) {
		source := backupWithPassword(t, "")
		c := launchControlled(t, 3, "--appendonly", appendonly, "--await-restore", "yes")
		first := waitingFor(t, c, advice, nil)
		runControl(t, first, 1, "missing", "restore", source+"-missing")
		runControl(t, first, 0, "nothing was changed", "restore", source, "--dry-run")
		runControl(t, first, 0, "done", "restore", source)
		wantEverywhere(t, c, "old")
		do(t, first, "SET", "k", "new")

		runControl(t, first, 0, "may stop", "may-stop")
		first.Kill()
		loseDirectory(t, first)
		first.Launch()
		wantEverywhere(t, c, "new")
		runControl(t, first, 1, "never replaces data", "restore", source)

		logged := map[*harness.Node]int{}
		for _, n := range c.Nodes {
			n.Kill()
			logged[n] = len(n.Log())
		}
		for _, n := range c.Nodes {
			n.Launch()
		}
		if appendonly == "yes" {
			wantEverywhere(t, c, "new")
			return
		}
		runControl(t, waitingFor(t, c, advice, logged), 0, "done", "restore", source)
		wantEverywhere(t, c, "old")
	})
}

func TestControlRestoreAppliesTheNewPassword(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	source := backupWithPassword(t, "former")
	n := launchControlled(t, 1, "--await-restore", "yes", "--requirepass", "present").Nodes[0]
	n.WaitFor("its start", func() error { return tryControl(t, n, 0, "1 keys", "restore", source, "--dry-run") })
	runControl(t, n, 0, "done", "restore", source)
	n.WaitFor("the restored key", func() error {
		v, err := client.Ask(t.Context(), n.Addr(), nil, []string{"AUTH", "present"}, []string{"GET", "k"})
		if err == nil && v.Str != "old" {
			t.Errorf("k is %q, want old", v.Str)
		}
		return err
	})
	runControl(t, n, 0, "may stop", "may-stop", "--timeout", "1m")
	if info, err := os.Stat(n.Args[len(n.Args)-1]); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket is %v (%v), want the mode 0600", info, err)
	}
}
