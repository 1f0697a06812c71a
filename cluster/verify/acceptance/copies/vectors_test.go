package copies

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// vectorSets maps the key of each test set to the options that VADD gets before and after the vector.
var vectorSets = map[string][2]string{
	"q8": {"", "Q8"}, "bin": {"", "BIN M 8"}, "floats": {"", "NOQUANT"}, "reduced": {"REDUCE 12", ""},
}

func randomValues(r *rand.Rand) string {
	values := "VALUES 24"
	for range 24 {
		values += fmt.Sprintf(" %.3f", r.NormFloat64())
	}
	return values
}

// addVectors adds random vectors with the numbers in the range [from, to) to each set in vectorSets.
func addVectors(t *testing.T, addr string, from, to int) {
	t.Helper()
	c, r := dial(t, addr), rand.New(rand.NewPCG(uint64(from), 1))
	for i := from; i < to; i++ {
		values := randomValues(r)
		for key, o := range vectorSets {
			line := fmt.Sprintf(`VADD %s %s %s e%d %s SETATTR {"n":%d}`, key, o[0], values, i, o[1], i)
			if v, err := c.Do(strings.Fields(line)...); err != nil || v.IsError() {
				t.Fatalf("%s: %v, %v", line, v, err)
			}
		}
	}
}

func found(t *testing.T, c *harness.Conn, line string) (names []string) {
	t.Helper()
	v, err := c.Do(strings.Fields(line)...)
	if err != nil || v.IsError() {
		t.Fatalf("%s: %v, %v", line, v, err)
	}
	for _, name := range v.Elems {
		names = append(names, name.Str)
	}
	return names
}

// findsAlike checks that approximate searches at the server copy have a recall of at least 95%, compared with exact
// searches at the server original.
func findsAlike(t *testing.T, copy, original string, size int) {
	t.Helper()
	there, here, r := dial(t, copy), dial(t, original), rand.New(rand.NewPCG(2, 2))
	for key := range vectorSets {
		waitForText(t, fmt.Sprintf("e%d", size-1), replyOf(copy, "VSIM", key, "ELE", "e0", "COUNT", "1", "TRUTH",
			"FILTER", fmt.Sprint(".n==", size-1)))
		const queries = 20
		hits, wide := 0, 12
		if key == "bin" { // With binary quantization, many vectors have the same distance, so accept more of them.
			wide = 50
		}
		for range queries {
			query := "VSIM " + key + " " + randomValues(r)
			truth := found(t, here, fmt.Sprint(query, " TRUTH COUNT ", wide))
			for _, name := range found(t, there, query) {
				if slices.Contains(truth, name) {
					hits++
				}
			}
		}
		if hits < queries*10*95/100 {
			t.Errorf("the copy of %s finds %d of %d", key, hits, queries*10)
		}
	}
}

// Vector sets are copied between clusters by export, import and REPLICAOF.
//
//ci:race
func TestVectorSetsAreCopied(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, to := startOne(t), startOne(t)
	addVectors(t, from.Addr(), 0, 20)
	file := filepath.Join(t.TempDir(), "dump.rdb")
	foxtail(t, 0, "export", "--from", from.Addr(), file)
	foxtail(t, 0, "import", "--to", to.Addr(), file)
	findsAlike(t, to.Addr(), from.Addr(), 20)
	verify := []string{"import", "--to", to.Addr(), "--verify", "redis://" + from.Addr()}
	foxtail(t, 0, verify...)
	do(t, to, "VSETATTR", "bin", "e1", "")
	do(t, to, strings.Fields("VADD q8 "+randomValues(rand.New(rand.NewPCG(3, 3)))+" e1")...)
	if out := foxtail(t, 1, verify...); !strings.Contains(out, "the same: 2; different: 2") {
		t.Errorf("import --verify: %s", out)
	}

	replicaOf(t, to.Addr(), from.Addr())
	waitForText(t, "master_link_status:up", replyOf(to.Addr(), "INFO", "replication"))
	addVectors(t, from.Addr(), 20, 22)
	findsAlike(t, to.Addr(), from.Addr(), 22)
	foxtail(t, 0, verify...)
}

func knowsVectorSets(addr string) bool {
	return !strings.Contains(replyOf(addr, "VCARD", "a")(), "unknown command")
}

// redis8 starts the Redis server of the flag -server, and skips the test if that server has no vector sets.
func redis8(t *testing.T, args ...string) (addr, dir string) {
	if addr, dir = redisServer(t, append(args, "--appendonly", "no")...); !knowsVectorSets(addr) {
		t.Skip("the server has no vector sets: name a Redis 8 by -server")
	}
	return addr, dir
}

// Redis must be able to search the vector graphs that it receives from Foxtail, both in a full synchronization and
// through RESTORE. It must also apply later changes from the replication stream.
//
//ci:redis8
func TestVectorSetsReplicateToRedis(t *testing.T) {
	t.Parallel()
	addr, _ := redis8(t)
	n := startOne(t)
	do(t, n, "CONFIG", "SET", "vector-set-links-from", "500")
	addVectors(t, n.Addr(), 0, 1000)
	replicaOf(t, addr, n.Addr())
	findsAlike(t, addr, n.Addr(), 1000)

	ask(t, dial(t, addr), "CLIENT", "KILL", "TYPE", "master")
	do(t, n, "VREM", "q8", "e5")
	do(t, n, "MOVE", "floats", "1")
	inDatabase(t, n, 1, "return redis.call('MOVE', 'floats', 0)")
	addVectors(t, n.Addr(), 1000, 1100)
	findsAlike(t, addr, n.Addr(), 1100)
	waitForText(t, "sync_full:1\r\nsync_partial_ok:1", replyOf(n.Addr(), "INFO", "stats"))
	if v, err := harness.Ask(addr, "VCARD", "q8"); err != nil || v.Int != 1099 {
		t.Errorf("the replica has %v elements, %v", v, err)
	}
}

//ci:redis8
func TestVectorSetsAreCopiedFromRedis(t *testing.T) {
	t.Parallel()
	addr, dir := redis8(t)
	addVectors(t, addr, 0, 300)
	ask(t, dial(t, addr), "SAVE")
	file, n := filepath.Join(dir, "dump.rdb"), startOne(t)
	for _, from := range []string{file, "redis://" + addr} {
		do(t, n, "FLUSHALL")
		foxtail(t, 0, "import", "--to", n.Addr(), from)
		foxtail(t, 0, "import", "--to", n.Addr(), "--verify", from)
		findsAlike(t, n.Addr(), addr, 300)
	}

	started := harness.NewNode(t, "started")
	if err := os.MkdirAll(started.Dir, 0o700); err != nil {
		t.Fatal(err)
	} else if err := os.Link(file, filepath.Join(started.Dir, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	started.Start()
	started.WaitReady()
	findsAlike(t, started.Addr(), addr, 300)

	replicaOf(t, n.Addr(), addr)
	waitForText(t, "master_link_status:up", replyOf(n.Addr(), "INFO", "replication"))
	for _, line := range []string{
		"VREM q8 e5", `VSETATTR bin e1 {"m":1}`, "VADD new VALUES 1 1 a", "VADD new VALUES 1 2 b CAS",
	} {
		ask(t, dial(t, addr), strings.Fields(line)...)
	}
	addVectors(t, addr, 300, 350)
	findsAlike(t, n.Addr(), addr, 350)
	waitForText(t, "e1", replyOf(n.Addr(), "VSIM", "bin", "ELE", "e0", "FILTER", ".m"))
	waitForText(t, "b", replyOf(n.Addr(), "VRANGE", "new", "(a", "+"))
}

// Replication to a Redis without vector sets stops at the first vector set. The replica must keep its data, and its log
// must give the reason.
func TestReplicaWithoutVectorSetsKeepsItsData(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	addr, dir := redisServer(t, "--logfile", "log", "--appendonly", "no")
	if !canFollow(t, dial(t, addr)) || knowsVectorSets(addr) {
		t.Skip("the server is too old, or has vector sets")
	}
	n := startOne(t)
	do(t, n, "SET", "a", "before")
	replicaOf(t, addr, n.Addr())
	waitForText(t, "before", replyOf(addr, "GET", "a"))
	do(t, n, "VADD", "v", "VALUES", "1", "1", "e")
	do(t, n, "SET", "a", "after")
	waitForText(t, "is a vector set, and this replica may not know vector sets", func() string {
		log, err := os.ReadFile(filepath.Join(dir, "log"))
		return fmt.Sprint(string(log), err)
	})
	if got := replyOf(addr, "GET", "a")(); !strings.Contains(got, "before") {
		t.Errorf("the replica has %s", got)
	}
	do(t, n, "DEL", "v")
	waitForText(t, "after", replyOf(addr, "GET", "a"))
}
