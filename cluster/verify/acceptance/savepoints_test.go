package acceptance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The redis.conf of a distribution package has "appendonly no" and relies on the default save points. A node with that
// file must keep its data across restarts, and must never load an older dump.rdb instead of its newer log.
func TestPackagedRedisConfigPersistsData(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := harness.NewNode(t, "node")
	n.Verb = filepath.Join(t.TempDir(), "redis.conf")
	if err := os.WriteFile(n.Verb, []byte("appendonly no\nappendfsync everysec\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	startWith := func(want string) {
		t.Helper()
		n.Start()
		n.WaitReady()
		if got := harness.Do(t, n, "GETRANGE", "k", "0", "-1"); got != want {
			t.Fatalf("after a start it has %q, want %q", got, want)
		}
	}
	startWith("")
	harness.Do(t, n, "SET", "k", "stopped")
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(n.Dir, "dump.rdb")
	saved, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(saved), "stopped") {
		t.Fatalf("the file has %q, %v", saved, err)
	}
	startWith("stopped")
	harness.Do(t, n, "SET", "k", "killed")
	harness.Do(t, n, "SAVE")
	harness.Do(t, n, "APPEND", "k", " later")
	n.Kill()
	if strings.Contains(n.Log(), "which this node did not write") {
		t.Errorf("it takes its own file for another's:\n%s", n.Log())
	}
	// Put the old dump.rdb back, as an operator would do to restore Redis.
	if err := os.WriteFile(path, saved, 0o600); err != nil {
		t.Fatal(err)
	}
	startWith("killed later")
	if !strings.Contains(n.Log(), "use foxtail import to load it") {
		t.Errorf("no word of the file that it has not loaded:\n%s", n.Log())
	}
}

// Moving a database must trigger a save point on both shards, because both RDB files become outdated although no client
// writes.
//
//ci:race
func TestDatabaseMoveTriggersSaveOnBothShards(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 1, "--save", "1 1")
	from := c.Nodes[0]
	to := c.Add("--save", "1 1", "--shard", "2")
	to.WaitReady()
	waitFor := func(n *harness.Node, want bool) {
		t.Helper()
		n.WaitFor("a save point", func() error {
			saved, err := os.ReadFile(filepath.Join(n.Dir, "dump.rdb"))
			if err == nil && strings.Contains(string(saved), "traveller") != want {
				err = fmt.Errorf("the file has %q", saved)
			}
			return err
		})
	}
	harness.Do(t, from, "SET", "traveller", "1")
	harness.Do(t, from, "MOVE", "traveller", "2")
	waitFor(from, true)
	harness.Do(t, from, "FOXTAIL", "MOVE", "DB", "2", "TO", "2")
	waitFor(to, true)
	waitFor(from, false)
}
