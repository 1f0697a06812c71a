package copies

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// redisServer starts redis-server with an AOF and an RDB file, and returns its address and its directory.
func redisServer(t *testing.T, args ...string) (addr, dir string) {
	t.Helper()
	dir = t.TempDir()
	usual := []string{"--dir", dir, "--appendonly", "yes", "--save", "", "--repl-diskless-sync-delay", "0"}
	return startRedis(t, append(usual, args...)...), dir
}

// startRedis starts redis-server on a free port, and returns its address.
func startRedis(t *testing.T, args ...string) (addr string) {
	t.Helper()
	exe, err := exec.LookPath(*server)
	if err != nil {
		t.Skipf("%s is not installed", *server)
	}
	port := strconv.Itoa(harness.FreePort(t))
	redis := child.Command(exe, append(args, "--bind", "127.0.0.1", "--port", port)...)
	if err := redis.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		redis.Process.Kill()
		redis.Wait()
	})
	addr = "127.0.0.1:" + port
	deadline := time.Now().Add(harness.WaitMax)
	for ; ; time.Sleep(5 * time.Millisecond) { // The sleep is only the polling interval.
		if v, err := harness.Ask(addr, "PING"); err == nil && v.Str == "PONG" {
			return addr
		} else if time.Now().After(deadline) {
			t.Fatalf("redis-server does not answer: %v", err)
		}
	}
}

// aofIn returns the name of a server's AOF, which is a directory since Redis 7.0.
func aofIn(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "appendonlydir")); err != nil {
		return "appendonly.aof"
	}
	return "appendonlydir"
}

//ci:race
func TestImportReproducesRedisRDBAndAOF(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	// Build the binary first, because a build can take minutes, which would use up the TTLs that are set below.
	harness.Binary(t)
	// Otherwise Redis may reply before it has written the command to the AOF.
	from, dir := redisServer(t, "--appendfsync", "always")
	conns := map[string]*harness.Conn{}
	ask := func(addr string, args ...string) client.Value {
		t.Helper()
		if conns[addr] == nil {
			c, err := harness.Dial(addr)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			conns[addr] = c
		}
		v, err := conns[addr].Do(args...)
		if err != nil || v.IsError() {
			t.Fatalf("%s at %s: %v %v", args, addr, v, err)
		}
		return v
	}
	const fill = `for i = 1, 200 do
		redis.call('set', 's'..i, i, 'ex', 1000 + i)
		for j = 1, i % ARGV[1] == 0 and i or 1 do
			redis.call('rpush', 'l'..i, j, ('x'):rep(i))
			redis.call('sadd', 't'..i, j * i)
			redis.call('hset', 'h'..i, j, 'v'..j)
			redis.call('zadd', 'z'..i, j / 4, j)
		end
	end`
	// Every tenth collection has many elements, and every collection in the slow tier.
	ask(from, "EVAL", fill, "0", strconv.Itoa(amount(10, 1)))
	ask(from, "XADD", "x", "1-1", "f", "v")
	ask(from, "XGROUP", "CREATE", "x", "g", "0")
	ask(from, "SAVE")
	ask(from, "SET", "slate", "1") // This key is written after SAVE, so only the AOF has it.
	ask(from, "SET", "sgone", "1", "PX", "1")
	ask(from, "EVAL", "redis.call('set', 'ssoon', 1, 'px', 50); redis.call('persist', 'ssoon')", "0")
	for ask(from, "EXISTS", "sgone").Int > 0 {
	}

	n := harness.Start(t, 1, "--appendonly", "no").Nodes[0]
	run := func(file, want string, args ...string) {
		t.Helper()
		if !strings.Contains(file, "://") {
			file = filepath.Join(dir, file)
		}
		args = append([]string{"import", file, "--to", n.Addr()}, args...)
		out, err := child.Command(harness.Binary(t), args...).CombinedOutput()
		if !strings.Contains(string(out), want) {
			t.Fatalf("import of %s: %v\n%s\nwhich lacks %q", file, err, out, want)
		}
	}
	compare := func() {
		t.Helper()
		compareData(t, conns[n.Addr()], conns[from])
	}
	run("dump.rdb", "keys: 1001 (")
	run("dump.rdb", "the same: 1001; different: 0", "--verify")
	if ttl := ask(n.Addr(), "TTL", "s1").Int; ttl < 900 || ttl > 1001 {
		t.Errorf("a TTL is %d", ttl)
	}
	run("dump.rdb", "keys: 0; kept, as they already exist (--replace overwrites them): 1001")
	run(aofIn(dir), "keys: 2; kept, as they already exist (--replace overwrites them): 1001")
	ask(n.Addr(), "FLUSHALL")
	run(aofIn(dir), "commands: ")
	if size := ask(n.Addr(), "DBSIZE").Int; size != 1003 {
		t.Errorf("the AOF has %d keys", size)
	}
	compare()
	run("redis://"+from, "the same: 1003; different: 0", "--verify")
	ask(n.Addr(), "FLUSHALL")
	run("redis://"+from, "keys: 1003 (")
	compare()
	// Replace the keys to get exact expiry times, which the file has but a running Redis before 7.0 cannot report.
	run("dump.rdb", "keys: 1001 (", "--replace", "--allow-partial")
	ask(n.Addr(), "RPUSH", "l7", "more")
	run("dump.rdb", "key \"l7\" in database 0 has a different value", "--verify")

	out := filepath.Join(dir, "out.rdb")
	if said, err := child.Command(harness.Binary(t), "export", out, "--from", n.Addr()).CombinedOutput(); err != nil {
		t.Fatalf("export: %v\n%s", err, said)
	}
	run("out.rdb", "the same: 1003; different: 0", "--verify")
}

// A node that starts in the data directory of a Redis server imports the data at its first start. A restart must not
// import the files again, because that would bring back deleted keys.
//
//ci:race
func TestRedisDataIsImportedOnlyAtFirstStart(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	// Otherwise Redis may reply before it has written the command to the AOF.
	from, dir := redisServer(t, "--appendfsync", "always")
	for _, cmd := range [][]string{{"MSET", "a", "1", "b", "2"}, {"SAVE"}, {"SET", "c", "3"}} {
		if v, err := harness.Ask(from, cmd...); err != nil || v.IsError() {
			t.Fatal(v, err)
		}
	}
	get := func(n *harness.Node) string {
		return do(t, n, "GET", "a") + do(t, n, "GET", "b") + do(t, n, "GET", "c")
	}
	first := harness.NewNode(t, "first")
	first.Dir = dir
	first.Start()
	first.WaitReady()
	if got := get(first); got != "123" {
		t.Errorf("it begins with %s", got)
	}
	do(t, first, "DEL", "a")
	first.Kill()
	first.Start()
	first.WaitReady()
	if got := get(first); got != "23" {
		t.Errorf("after a restart it has %s", got)
	}

	memory := harness.NewNode(t, "memory", "--appendonly", "no")
	memory.Start()
	memory.WaitReady()
	do(t, memory, "SET", "a", "saved")
	do(t, memory, "SAVE")
	memory.Kill()
	memory.Start()
	memory.WaitReady()
	if got := get(memory); got != "saved" {
		t.Errorf("a node in memory has %q after SAVE and a restart", got)
	}

	second := harness.NewNode(t, "second")
	if err := copyAll(second.Dir, dir, aofIn(dir)); err != nil {
		t.Fatal(err)
	}
	second.Join = first.Addr()
	second.Start()
	second.WaitReady()
	if got := get(second); got != "23" || !strings.Contains(second.Log(), "were not loaded") {
		t.Errorf("a node that joins has %s, and says:\n%s", got, second.Log())
	}

	third := harness.NewNode(t, "third")
	file := filepath.Join(third.Dir, "dump.rdb")
	data, err := os.ReadFile(filepath.Join(dir, "dump.rdb"))
	if err == nil {
		err = errors.Join(os.MkdirAll(third.Dir, 0o700), os.WriteFile(file, data[:len(data)-12], 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	third.Launch()
	if err := third.WaitExit(); err == nil || !strings.Contains(third.Log(), file+": offset") {
		t.Errorf("with a damaged file it ends with %v:\n%s", err, third.Log())
	}
}
