package acceptance

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// flip corrupts one byte in the middle of the newest file that matches pattern in a stopped node's directory. It
// returns the file's path.
func flip(t *testing.T, n *harness.Node, pattern string) (file string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(n.Dir, pattern))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s: %v, %v", pattern, names, err)
	}
	file = names[len(names)-1]
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	at := min(len(b)/2, 6000)
	b[at] ^= 0x10
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// check runs foxtail check on a stopped node.
func check(t *testing.T, n *harness.Node, wantCode int) string {
	t.Helper()
	cmd := child.Command(harness.Binary(t), "check", n.Dir)
	out, _ := cmd.CombinedOutput() // The exit code is checked below.
	if code := cmd.ProcessState.ExitCode(); code != wantCode {
		t.Errorf("foxtail check: exit code %d, want %d:\n%s", code, wantCode, out)
	}
	return string(out)
}

// refuses starts the node, and checks that it exits with an error and logs each of the words.
func refuses(t *testing.T, n *harness.Node, words ...string) {
	t.Helper()
	before := len(n.Log())
	n.Launch()
	if err := n.WaitExit(); err == nil {
		t.Error("it ended as if all were well")
	}
	for _, w := range words {
		if said := n.Log()[before:]; !strings.Contains(said, w) {
			t.Errorf("it does not say %q:\n%s", w, said)
		}
	}
}

// refill resynchronizes a node with foxtail refill, and checks its data. It then checks that a second refill is
// refused, that foxtail check passes, and that the node starts normally.
func refill(t *testing.T, c *harness.Cluster, n *harness.Node) {
	t.Helper()
	n.Verb = "refill"
	n.Start()
	n.WaitReady()
	c.WaitVoters(3)
	if got := do(t, n, "GET", "lag:499"); !strings.HasPrefix(got, "value") {
		t.Errorf("the refilled node answers %q", got)
	}
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	refuses(t, n, "nothing is wrong")
	n.Verb = ""
	if out := check(t, n, 0); !strings.Contains(out, "good") {
		t.Error(out)
	}
	n.Start()
	n.WaitReady()
}

// A node with a corrupted log (and, in the slow tier, a corrupted snapshot) must refuse to start. Its error names the
// file and recommends foxtail refill, which must then repair the node.
func TestDamagedNodeIsRefilled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	l := startLoad(t, c)
	fill(t, c.Leader(), "lag", 500)
	n := c.Followers()[0]
	for _, pattern := range []string{"wal-*.seg", "snap-00000001-*"}[:rounds(1, 2, 2)] {
		do(t, n, "RAFT", "SNAPSHOT", "NOW")
		n.Kill()
		file := flip(t, n, pattern)
		refuses(t, n, file, "offset", "foxtail refill")
		if out := check(t, n, 1); !strings.Contains(out, file) {
			t.Error(out)
		}
		refill(t, c, n)
		l.waitProgress(20)
	}
	l.end(n)
}

// A member whose log files were deleted creates an empty log at its next start, and waits to rejoin. foxtail check must
// still fail, because the empty log does not make the remaining snapshot usable.
func TestCheckFindsNoDataAfterAStartWithoutTheLog(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	n := c.Nodes[2]
	do(t, n, "SET", "k", "v")
	do(t, n, "RAFT", "SNAPSHOT", "NOW")
	for _, member := range c.Nodes {
		member.Kill()
	}
	check(t, n, 0)

	segments, err := filepath.Glob(filepath.Join(n.Dir, "wal-*"))
	for _, segment := range segments {
		err = errors.Join(err, os.Remove(segment))
	}
	if err != nil {
		t.Fatal(err)
	}
	check(t, n, 1)

	n.Launch()
	n.WaitFor("an attempt to join", func() error {
		if !strings.Contains(n.Log(), "can't join yet") {
			return errors.New("the log has no failed attempt")
		}
		return nil
	})
	n.Kill()
	if out := check(t, n, 2); !strings.HasSuffix(out, "EMPTY: the directory has no data of a cluster member\n") {
		t.Error(out)
	}
}

// The test changes one entry in a follower's log, so that the follower's data diverges as if it had applied the entry
// wrongly. The follower must stop by itself, refuse to restart, and be repairable with foxtail refill.
//
//ci:race
func TestDivergedNodeIsRefilled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--state-check-period", "1")
	fill(t, c.Leader(), "lag", 500)
	n := c.Followers()[0]
	do(t, n, "SET", "truth", "aaaaaaaa")
	n.Kill()
	rewrite(t, n, "aaaaaaaa", "bbbbbbbb")
	n.Start()
	n.WaitReady()
	l := startLoad(t, c) // The consistency check runs only while there are writes.
	if err := n.WaitExit(); err == nil {
		t.Error("it ended as if all were well")
	}
	if log := n.Log(); !strings.Contains(log, "QUARANTINED") {
		t.Errorf("it does not say why:\n%s", log)
	}
	if info := do(t, c.Leader(), "INFO", "raft"); !strings.Contains(info, "raft_state_differs:") {
		t.Errorf("the leader does not know:\n%s", info)
	}
	refuses(t, n, "QUARANTINED", "foxtail refill")
	check(t, n, 1)
	refill(t, c, n)
	if got := do(t, n, "GET", "truth"); got != "aaaaaaaa" {
		t.Errorf("the refilled node answers %q", got)
	}
	l.end(n)
}

// rewrite replaces the bytes from with to in the last log entry of a stopped node that contains them.
func rewrite(t *testing.T, n *harness.Node, from, to string) {
	t.Helper()
	log, _, err := wal.Open(wal.OS, n.Dir, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := log.Close(); err != nil {
			t.Fatal(err)
		}
	}()
	st := log.Storage(1)
	first, _ := st.FirstIndex() // FirstIndex and LastIndex never fail.
	last, _ := st.LastIndex()
	for i := last; i >= first; i-- {
		list, err := st.Entries(i, last+1, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(list[0].GetData(), []byte(from)) {
			continue
		}
		list = append([]*raftpb.Entry(nil), list...)
		list[0].Data = bytes.Replace(list[0].GetData(), []byte(from), []byte(to), 1)
		if err := log.Append([]wal.Update{{Group: 1, Entries: list}}); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("no entry has %q", from)
}
