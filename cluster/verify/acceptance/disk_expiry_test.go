package acceptance

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// repliesWith returns a check that a command's reply, or its error, contains a text.
func repliesWith(n *harness.Node, want string, args ...string) func() error {
	return func() error {
		v, err := harness.Ask(n.Addr(), args...)
		got := v.Str
		if err != nil {
			got = err.Error()
		} else if got == "" {
			got = fmt.Sprint(v.Int)
		}
		if !strings.Contains(got, want) {
			return fmt.Errorf("%s: %.40q replies %.80q", n.Name, args, got)
		}
		return nil
	}
}

// expiresOnAFullDisk checks that a key and a hash field still expire, and a blocking command still times out, after
// fill has filled the disks.
func expiresOnAFullDisk(t *testing.T, nodes []*harness.Node, fill func()) {
	n := nodes[0]
	do(t, n, "SET", "stays", "1")
	do(t, n, "SET", "session", "secret", "PX", "3000")
	do(t, n, "HSET", "hash", "stays", "1", "goes", "1")
	do(t, n, "HPEXPIRE", "hash", "3000", "FIELDS", "1", "goes")
	worker, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer worker.Close()
	worker.Timeout = harness.WaitMax
	if err := worker.Send("BLPOP", "jobs", "3"); err != nil {
		t.Fatal(err)
	}
	within(t, harness.WaitMax, "BLPOP to block", repliesWith(n, "blocked_clients:1", "INFO", "clients"))
	fill()
	if v, err := worker.Receive(); err != nil || v.IsError() {
		t.Errorf("BLPOP: %v, %v", v, err)
	}
	for _, n := range nodes {
		within(t, harness.WaitMax, "the expiry", func() error {
			return errors.Join(repliesWith(n, "-2", "TTL", "session")(), repliesWith(n, "1", "HLEN", "hash")(),
				repliesWith(n, "1", "GET", "stays")(), repliesWith(n, "NOSPACE", "SET", "refused", "1")())
		})
	}
}

func writeUntilFull(t *testing.T, n *harness.Node, bytes int) {
	within(t, harness.WaitMax, "a full disk", repliesWith(n, "NOSPACE", "SET", "large", strings.Repeat("x", bytes)))
}

func TestExpiryAtTheQuota(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, test := range []struct{ nodes, bytes int }{{1, 1 << 20}, {1, 12 << 20}, {3, 1 << 20}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			t.Parallel()
			c := harness.Start(t, test.nodes, "--dir-quota", "1gb")
			expiresOnAFullDisk(t, c.Nodes, func() {
				for _, n := range c.Nodes {
					do(t, n, "CONFIG", "SET", "dir-quota", "1")
				}
				for _, n := range c.Nodes {
					writeUntilFull(t, n, test.bytes)
				}
			})
			for _, n := range c.Nodes {
				do(t, n, "CONFIG", "SET", "dir-quota", "1gb")
			}
			within(t, harness.WaitMax, "a write", repliesWith(c.Nodes[0], "OK", "SET", "after", "1"))
		})
	}
}
