package acceptance

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A script with an infinite loop is in the log, and a node's log message recommends foxtail recover --before that
// entry. The test follows this advice on one node. Of the other two nodes, one rejoins with an empty directory as
// advised, and one with its old directory.
func TestRecoverBeforeAnEntry(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--busy-reply-threshold", "1000")
	s := c.Nodes[0]
	do(t, s, "SET", "precious", "1")
	endless := "redis.call('DEL', KEYS[1]) while true do end"
	if err := talkTo(t, s.Addr()).conn.Send("EVAL", endless, "1", "precious"); err != nil {
		t.Fatal(err)
	}
	var index string
	s.WaitFor("the log line", func() error {
		m := regexp.MustCompile(`commands=EVAL .*foxtail recover \S+ --before (\d+)`).FindStringSubmatch(s.Log())
		if m == nil {
			return errors.New("no line names the entry")
		}
		index = m[1]
		return nil
	})
	says := func(code int, part string, args ...string) {
		t.Helper()
		if out := recoverDir(t, code, append([]string{s.Dir, "--before"}, args...)...); !strings.Contains(out, part) {
			t.Errorf("%q is not in the output for %q:\n%s", part, args, out)
		}
	}
	says(1, "stop the node first", index)
	s.Kill()
	c.Nodes[1].Kill()
	says(1, "first stop "+c.Nodes[2].Addr(), index, "--yes")
	c.Nodes[2].Kill()
	says(1, "log ends at", "1000000", "--yes")
	says(2, `EVAL "precious"`, index)
	says(0, "the state before entry "+index+" has 1 keys", index, "--yes")
	says(1, "has probably completed", index, "--yes")

	s.Start()
	s.WaitReady()
	do(t, s, "SET", "after", "1")
	c.Nodes[1].Dir, c.Nodes[1].Join = t.TempDir(), s.Addr()
	for _, n := range c.Nodes[1:] {
		n.Launch()
	}
	for _, n := range c.Nodes {
		n.WaitFor("the recovered data", func() error {
			if v, err := harness.Ask(n.Addr(), "EXISTS", "precious", "after"); err != nil || v.Int != 2 {
				return fmt.Errorf("%d of 2 keys: %v", v.Int, err)
			}
			return nil
		})
	}
	restoreBefore(t, filepath.Join(s.Dir, "dropped-"+index), index)
}

// restoreBefore checks that foxtail restore can create a new node from the data directory dir, with the state before
// the log entry index.
func restoreBefore(t *testing.T, dir, index string) {
	t.Helper()
	number, err := strconv.Atoi(index)
	if err != nil {
		t.Fatal(err)
	}
	n := harness.NewNode(t, "restored")
	command(t, n.Exe, "restore", dir, "--at", strconv.Itoa(number-1), "--dir", n.Dir)
	n.Start()
	n.WaitReady()
	if got := do(t, n, "GET", "precious"); got != "1" {
		t.Errorf("the restored node has %q", got)
	}
}
