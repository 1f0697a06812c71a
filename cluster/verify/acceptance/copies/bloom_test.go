package copies

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// Bloom filters are copied between clusters by export, import and REPLICAOF. The target's different defaults for new
// filters must not change the copies.
func TestBloomFiltersAreCopied(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, to := startOne(t), startOne(t)
	do(t, to, "CONFIG", "SET", "bf-initial-size", "7", "bf-error-rate", "0.2", "bf-expansion-factor", "0")
	do(t, from, strings.Fields("BF.INSERT small CAPACITY 2 ITEMS a b c")...)
	// This filter is so large that it is restored in pieces.
	do(t, from, strings.Fields("BF.INSERT large CAPACITY 4000000 ITEMS a b c")...)
	file := filepath.Join(t.TempDir(), "dump.rdb")
	foxtail(t, 0, "export", "--from", from.Addr(), file)
	foxtail(t, 0, "import", "--to", to.Addr(), file)
	verify := []string{"import", "--to", to.Addr(), "--verify", "redis://" + from.Addr()}
	foxtail(t, 0, verify...)
	do(t, to, "BF.ADD", "small", "d")
	if out := foxtail(t, 1, verify...); !strings.Contains(out, "the same: 1; different: 1") {
		t.Errorf("import --verify: %s", out)
	}

	replicaOf(t, to.Addr(), from.Addr())
	waitForText(t, "master_link_status:up", replyOf(to.Addr(), "INFO", "replication"))
	for _, key := range []string{"small", "large", "new"} {
		do(t, from, "BF.MADD", key, "a", "e", "f", "g", "h", "i")
	}
	do(t, from, "SET", "last", "arrived")
	waitForText(t, "arrived", replyOf(to.Addr(), "GET", "last"))
	foxtail(t, 0, verify...)
}

// A Redis replica may lack the Bloom module, so replication stops at the first Bloom filter. The replica must keep its
// data, and its log must name the directive repl-bloom.
func TestReplicaWithoutBloomModuleKeepsItsData(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	addr, dir := redisServer(t, "--logfile", "log", "--appendonly", "no")
	if !canFollow(t, dial(t, addr)) {
		t.Skip("the server is too old")
	}
	n := startOne(t)
	do(t, n, "SET", "a", "before")
	replicaOf(t, addr, n.Addr())
	waitForText(t, "before", replyOf(addr, "GET", "a"))
	do(t, n, "BF.ADD", "f", "x")
	do(t, n, "SET", "a", "after")
	waitForText(t, "CONFIG SET repl-bloom yes", func() string {
		log, err := os.ReadFile(filepath.Join(dir, "log"))
		return fmt.Sprint(string(log), err)
	})
	if got := replyOf(addr, "GET", "a")(); !strings.Contains(got, "before") {
		t.Errorf("the replica has %s", got)
	}
	do(t, n, "DEL", "f")
	waitForText(t, "after", replyOf(addr, "GET", "a"))
}
