package copies

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// REPLICAOF NO ONE replies OK when the cluster has the data of its source, or when nothing is there to have.
//
//ci:race
func TestCutoverRequiresCompletedFullSync(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, _ := redisServer(t, "--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "1")
	if v, err := harness.Ask(from, "SET", "k", "theirs"); err != nil || v.IsError() {
		t.Fatal(v, err)
	}
	host, port, _ := net.SplitHostPort(from)
	n := harness.Start(t, 3, "--appendonly", "no").Nodes[2]
	expect := func(want string, args ...string) {
		t.Helper()
		v, err := harness.Ask(n.Addr(), args...)
		if !strings.HasPrefix(v.Str, want) {
			t.Fatalf("%s: %v %v, want %q", args, v, err, want)
		}
	}
	do(t, n, "SET", "k", "ours")

	expect("OK", "REPLICAOF", host, strconv.Itoa(harness.FreePort(t)))
	expect("OK", "REPLICAOF", "NO", "ONE")
	expect("ours", "GET", "k")

	expect("OK", "CONFIG", "SET", "masterauth", "wrong")
	expect("OK", "REPLICAOF", host, port)
	expect("ERR there is no complete copy of "+from+" (ERR", "REPLICAOF", "NO", "ONE")
	expect("READONLY", "SET", "k", "too early")
	expect("OK", "REPLICAOF", "NO", "WAIT")
	expect("ours", "GET", "k")

	expect("OK", "CONFIG", "SET", "masterauth", "")
	expect("OK", "REPLICAOF", host, port)
	expect("OK", "REPLICAOF", "NO", "ONE")
	expect("theirs", "GET", "k")
	expect("OK", "SET", "k", "new")
}
