package copies

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
)

// mustAsk returns the reply to a command. It waits longer than harness.Ask, because a failure ends the test.
func mustAsk(t *testing.T, addr string, args ...string) client.Value {
	t.Helper()
	v, err := process.AskWithin(harness.WaitMax, addr, args...)
	if err != nil {
		t.Fatalf("%.40q at %s: %v", args, addr, err)
	}
	return v
}

// A key that exceeds proto-max-bulk-len must be transferred in pieces, and never be visible incomplete. The test covers
// foxtail import, a full synchronization, and the replication stream.
func TestLargeKeyArrivesInPieces(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, dir := redisServer(t, "--appendonly", "no")
	values := make([]string, amount(5, 64))
	for i := range values {
		b := make([]byte, 1<<20)
		rand.Read(b)
		values[i] = string(b)
		mustAsk(t, from, "HSET", "h", strconv.Itoa(i), values[i])
	}
	mustAsk(t, from, "PEXPIREAT", "h", "4000000000000")
	mustAsk(t, from, "SAVE")
	n := harness.Start(t, 1, "--appendonly", "no", "--proto-max-bulk-len", "2mb").Nodes[0]
	check := func(key string, untilMs int64) {
		t.Helper()
		n.WaitFor("the key", func() error {
			if v, err := harness.Ask(n.Addr(), "HLEN", key); err != nil || v.Int == 0 {
				return fmt.Errorf("%v %v", v, err)
			} else if int(v.Int) != len(values) {
				t.Fatalf("%s is visible with %d fields", key, v.Int)
			}
			return nil
		})
		for i, want := range values {
			if mustAsk(t, n.Addr(), "HGET", key, strconv.Itoa(i)).Str != want {
				t.Fatalf("field %d of %s differs", i, key)
			}
		}
		if got := mustAsk(t, n.Addr(), "PEXPIRETIME", key).Int; got != untilMs {
			t.Errorf("%s expires at %d", key, got)
		}
	}
	for _, c := range [][2]string{{filepath.Join(dir, "dump.rdb"), "keys: 1 ("}, {"redis://" + from, "kept"}} {
		out, err := child.Command(harness.Binary(t), "import", c[0], "--to", n.Addr()).CombinedOutput()
		if err != nil || !strings.Contains(string(out), c[1]) {
			t.Fatalf("import of %s: %v\n%s", c[0], err, out)
		}
		check("h", 4000000000000)
	}

	mustAsk(t, from, "RENAME", "h", "copied")
	host, port, _ := strings.Cut(from, ":")
	mustAsk(t, n.Addr(), "REPLICAOF", host, port)
	check("copied", 4000000000000)
	payload := mustAsk(t, from, "DUMP", "copied").Str
	mustAsk(t, from, "RESTORE", "streamed", "0", payload)
	check("streamed", -1)
	mustAsk(t, from, "EVAL", "redis.call('del', 'copied'); redis.call('restore', 'both', 0, ARGV[1])", "0", payload)
	check("both", -1)
}

func TestRestoreKeysHandlesValueAboveProtoMaxBulkLen(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := harness.Start(t, 1, "--appendonly", "no", "--proto-max-bulk-len", "2mb").Nodes[0]
	values, dest := make([]string, 5), filepath.Join(t.TempDir(), "backup")
	for i := range values {
		b := make([]byte, 1<<20)
		rand.Read(b)
		values[i] = string(b)
		mustAsk(t, n.Addr(), "RPUSH", "large", values[i])
	}
	mustAsk(t, n.Addr(), "MSET", "a", "1", "z", "2")
	mustAsk(t, n.Addr(), "EXPIREAT", "large", "4000000000")
	foxtail(t, 0, "backup", "--from", n.Addr(), dest)
	mustAsk(t, n.Addr(), "FLUSHALL")
	if out := foxtail(t, 0, "restore", dest, "--keys", "*", "--to", n.Addr()); !strings.Contains(out, "3 keys") {
		t.Errorf("restore prints %q", out)
	}
	until, keys := mustAsk(t, n.Addr(), "EXPIRETIME", "large").Int, mustAsk(t, n.Addr(), "DBSIZE").Int
	if until != 4e9 || keys != 3 {
		t.Errorf("the deadline is %d, and there are %d keys", until, keys)
	}
	for i, want := range values {
		if mustAsk(t, n.Addr(), "LPOP", "large").Str != want {
			t.Errorf("element %d differs", i)
		}
	}
}
