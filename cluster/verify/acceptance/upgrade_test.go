package acceptance

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

// canRunBesideCurrent reports whether nodes of the release may run in one cluster with nodes of the current version. An
// upgrade from any other release stops all nodes first.
func (r release) canRunBesideCurrent() bool { return r.level >= engine.Level-1 }

// lastRelease returns the newest released version.
func lastRelease() release { return releases[len(releases)-1] }

// previousRelease returns the newest release of the previous feature level.
func previousRelease() (previous release) {
	for _, r := range releases {
		if r.level == engine.Level-1 {
			previous = r
		}
	}
	return previous
}

// Nodes are upgraded one at a time while the others serve. A node can be rolled back until the feature level rises,
// which happens after the last upgrade. A release of the current level always remains usable.
func TestRollingUpgradeAllowsRollbackUntilLastNode(t *testing.T) {
	tier.Slow(t)
	for _, before := range releases {
		if before.canRunBesideCurrent() {
			t.Run("from "+before.version(), func(t *testing.T) { upgradeAndRollBack(t, before) })
		}
	}
}

func upgradeAndRollBack(t *testing.T, before release) {
	older, newer := build(t, before.commit), harness.Binary(t)
	c := alike(t, 3)
	for _, n := range c.Nodes {
		n.Exe = older
	}
	launch(t, c)
	do(t, c.Nodes[0], "SET", "lock", "token")
	for _, line := range []string{
		`JSON.SET doc $ {"n":1}`, "FT.CREATE docs ON JSON SCHEMA $.n AS n NUMERIC", "VADD vectors VALUES 2 1 0 fox",
	} {
		do(t, c.Nodes[0], strings.Fields(line)...)
	}
	run := func(n *harness.Node, exe string) {
		t.Helper()
		if err := n.Stop(); err != nil {
			t.Fatalf("%s: %v", n.Name, err)
		}
		n.Exe = exe
		n.Start()
		if got := do(t, n, "GET", "lock"); got != "token" {
			t.Fatalf("%s has %q after its update", n.Name, got)
		}
		do(t, n, "INCR", "writes")
	}
	first, last := c.Nodes[0], c.Nodes[2]
	for _, step := range []struct {
		n   *harness.Node
		exe string
	}{{first, newer}, {c.Nodes[1], newer}, {first, older}, {last, newer}} {
		run(step.n, step.exe)
		for _, n := range c.Nodes {
			if err := uses(n, before.level); err != nil {
				t.Errorf("before all nodes know the new one: %v", err)
			}
			hasIndexAndVectors(t, n)
			n.WaitFor("answers of all nodes", func() error { return hearsAll(n, c.Nodes) })
		}
	}
	run(first, newer)
	for _, n := range c.Nodes {
		n.WaitFor("the new level", func() error { return uses(n, engine.Level) })
	}
	hasIndexAndVectors(t, first)

	last.Kill()
	last.Exe = older
	last.Launch()
	if before.level == engine.Level {
		last.WaitReady()
		hasIndexAndVectors(t, last)
		last.Kill()
	} else if err := last.WaitExit(); err == nil || !strings.Contains(last.Log(), "install a newer one") {
		t.Errorf("the old version ended with %v, and must say why", err)
	}
	last.Exe = newer
	last.Start()
	if got := do(t, last, "GET", "writes"); got != "5" {
		t.Errorf("writes: %q", got)
	}
	hasIndexAndVectors(t, last)
}

// hasIndexAndVectors checks that a node can query the search index and the vector set that the older version created.
// It also runs a query inside a writing transaction, which goes through the log.
func hasIndexAndVectors(t *testing.T, n *harness.Node) {
	t.Helper()
	c := talkTo(t, n.Addr())
	c.want("FT.SEARCH docs *", "doc")
	c.want("VSIM vectors VALUES 2 1 1", "fox")
	c.want("MULTI", "OK")
	c.want("JSON.NUMINCRBY doc $.n 1", "QUEUED")
	c.want("FT.SEARCH docs * NOCONTENT", "QUEUED")
	c.want("EXEC", "doc")
}

// hearsAll returns an error unless CLIENT LIST, RAFT STATUS and FOXTAIL SHARDS at n include the answers of all nodes,
// which may run different versions.
func hearsAll(n *harness.Node, all []*harness.Node) error {
	for _, other := range all {
		conn, err := harness.Dial(other.Addr())
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := conn.Do("CLIENT", "SETNAME", other.Addr()); err != nil {
			return err
		}
	}
	clients, clientsErr := harness.Ask(n.Addr(), "CLIENT", "LIST")
	status, statusErr := harness.Ask(n.Addr(), "RAFT", "STATUS")
	shards, shardsErr := harness.Ask(n.Addr(), "FOXTAIL", "SHARDS")
	if err := errors.Join(clientsErr, statusErr, shardsErr); err != nil {
		return err
	}
	for i, other := range all {
		if !strings.Contains(clients.Str, " name="+other.Addr()+" ") {
			return fmt.Errorf("CLIENT LIST lacks the client of %s: %s", other.Name, clients.Str)
		}
		if len(status.Elems) != len(all) || status.Elems[i].Field("keys").Str != "4" {
			return fmt.Errorf("RAFT STATUS lacks the keys of a node: %v", status)
		}
	}
	// FOXTAIL SHARDS takes the leader's name and the key count only from the leader's own answer.
	if len(shards.Elems) != 1 || shards.Elems[0].Field("leader").Null || shards.Elems[0].Field("keys").Int != 4 {
		return fmt.Errorf("FOXTAIL SHARDS lacks the leader's answer: %v", shards)
	}
	return nil
}

// uses returns an error unless the node reports the given cluster feature level.
func uses(n *harness.Node, level int) error {
	v, err := harness.Ask(n.Addr(), "INFO", "raft")
	if err == nil && !strings.Contains(v.Str, fmt.Sprintf("raft_level:%d\r\n", level)) {
		err = fmt.Errorf("%s does not use level %d: %s", n.Name, level, v.Str)
	}
	return err
}

// stopTogether stops nodes gracefully. It signals all of them first, so that no node delays its stop for the quorum.
func stopTogether(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range nodes {
		if err := n.WaitExit(); err != nil {
			t.Fatalf("%s: %v", n.Name, err)
		}
	}
}

var build = harness.BuildCommit
