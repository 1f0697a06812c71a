package copies

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// sourceWrites is a Lua script that increments the counter n, and changes keys of all types atomically with it.
const sourceWrites = `
	local n = redis.call('incr', 'n')
	redis.call('set', 's'..n % 500, n)
	redis.call('rpush', 'l'..n % 7, n)
	if n % 3 == 0 then redis.call('lpop', 'l'..n % 7) end
	redis.call('hincrby', 'h'..n % 50, n % 11, n)
	redis.call('zincrby', 'z'..n % 50, 0.25, n % 13)
	redis.call('sadd', 't'..n % 50, n % 101)
	redis.call('spop', 't'..n % 49)
	redis.call('xadd', 'x', 'maxlen', 100, '*', 'n', n)
	if n % 10 == 0 then redis.call('set', 'e'..n % 1000, n, 'px', 20) end
	return n`

// loadSource writes to a server until stop is called, which returns the number of writes.
func loadSource(t *testing.T, addr, password string) (stop func() int64) {
	t.Helper()
	c, err := harness.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	if v, err := c.Do("AUTH", password); err != nil || v.IsError() {
		t.Fatal(v, err)
	}
	var last client.Value
	end := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		pace := time.NewTicker(time.Millisecond)
		defer pace.Stop()
		defer c.Close()
		for {
			if last, err = c.Do("EVAL", sourceWrites, "0"); err != nil || last.IsError() {
				return
			}
			select {
			case <-end:
				return
			case <-pace.C:
			}
		}
	})
	return func() int64 {
		t.Helper()
		close(end)
		running.Wait()
		if err != nil || last.IsError() {
			t.Fatal(last, err)
		}
		return last.Int
	}
}

// waitForSource waits until the counter n has changed at the node, which shows that writes of the Redis primary are
// arriving.
func waitForSource(t *testing.T, n *harness.Node) {
	t.Helper()
	before := do(t, n, "GET", "n")
	n.WaitFor("news of the source", func() error {
		v, err := harness.Ask(n.Addr(), "GET", "n")
		if err == nil && (v.IsError() || v.Str == before || v.Str == "") {
			err = fmt.Errorf("n is %s", v.Str)
		}
		return err
	})
}

// A cluster replicates from a redis-server under load, while its leader is killed and the replication link is broken
// repeatedly. After the cutover, the cluster must have every write.
func TestReplicationFromRedisSurvivesFailover(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const password = "of the source"
	addr, _ := redisServer(t)
	if v, err := harness.Ask(addr, "CONFIG", "SET", "requirepass", password); err != nil || v.IsError() {
		t.Fatal(v, err)
	}
	redis, err := harness.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Close()
	ask := func(args ...string) client.Value {
		t.Helper()
		v, err := redis.Do(args...)
		if err != nil || v.IsError() {
			t.Fatal(args, v, err)
		}
		return v
	}
	ask("AUTH", password)
	ask("SET", "old", "1", "EX", "100000")
	stop := loadSource(t, addr, password)

	c := harness.Start(t, 3)
	do(t, c.Nodes[0], "SET", "mine", "1")
	if got := do(t, c.Nodes[1], "CONFIG", "SET", "masterauth", password); got != "OK" {
		t.Fatal(got)
	}
	host, port, _ := strings.Cut(addr, ":")
	if got := do(t, c.Nodes[2], "REPLICAOF", host, port); got != "OK" {
		t.Fatal(got)
	}
	for _, n := range c.Nodes {
		n.WaitFor("the copy", func() error {
			v, err := harness.Ask(n.Addr(), "INFO", "replication")
			if err != nil || !strings.Contains(v.Str, "master_link_status:up") {
				return errors.Join(err, errors.New(v.Str))
			}
			return nil
		})
		if v, err := harness.Ask(n.Addr(), "SET", "n", "0"); err == nil || !strings.Contains(err.Error(), "READONLY ") {
			t.Errorf("a write at %s: %v %v", n.Name, v, err)
		}
	}
	if got := do(t, c.Nodes[0], "GET", "mine"); got != "" {
		t.Errorf("a key from before the copy is left: %q", got)
	}

	dead := c.Leader()
	dead.Kill()
	waitForSource(t, c.Leader())
	for range 3 {
		// New data does not prove that the leader has reconnected, because a slow disk delays earlier writes.
		within(t, harness.WaitMax, "a connection to break", func() error {
			if ask("CLIENT", "KILL", "TYPE", "replica").Int == 0 {
				return errors.New("no replica is connected")
			}
			return nil
		})
		waitForSource(t, c.Leader())
	}
	dead.Start()
	dead.WaitReady()
	waitForSource(t, dead)

	full, goesOn := 0, 0
	for _, n := range c.Nodes {
		info := do(t, n, "INFO", "stats")
		for name, sum := range map[string]*int{"source_sync_full": &full, "source_sync_partial": &goesOn} {
			k, err := strconv.Atoi(field(info, name))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			*sum += k
		}
		if k := field(info, "source_sync_partial"); k != "0" && field(info, "total_net_repl_input_bytes") == "0" {
			t.Errorf("%s has connected %s times, and got nothing", n.Name, k)
		}
	}
	// The count of full synchronizations can be 0, because the node that ran the only one has usually been restarted
	// since.
	if full > 1 || goesOn < 3 {
		t.Errorf("%d full copies, and %d connections that went on", full, goesOn)
	}

	written := stop()
	if got := do(t, dead, "REPLICAOF", "NO", "ONE"); got != "OK" {
		t.Fatal(got)
	}
	if got := do(t, c.Nodes[0], "GET", "n"); got != strconv.FormatInt(written, 10) {
		t.Errorf("n is %s, and was %d at the source", got, written)
	}
	for _, n := range c.Nodes {
		if got := do(t, n, "SET", "mine", "1"); got != "OK" {
			t.Errorf("a write at %s: %q", n.Name, got)
		}
	}
	do(t, c.Nodes[0], "DEL", "mine")
	here, err := harness.Dial(c.Nodes[1].Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	if n := compareData(t, redis, here); n < 100 {
		t.Errorf("there are only %d keys", n)
	}
	if v, err := here.Do("PTTL", "old"); err != nil || v.Int <= 0 || v.Int > 100000*1000 {
		t.Errorf("PTTL: %v %v", v, err)
	}
}

// The test runs the session scripts in engine/testdata against a redis-server. After each script, a node that
// replicates from that server must have the same data.
func TestReplicaMatchesRedisAfterSessionScripts(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	addr, _ := redisServer(t)
	n := harness.Start(t, 1, "--appendonly", "no").Nodes[0]
	host, port, _ := strings.Cut(addr, ":")
	if got := do(t, n, "REPLICAOF", host, port); got != "OK" {
		t.Fatal(got)
	}
	scripts, err := filepath.Glob("../../../../engine/testdata/*.txt")
	if err != nil || len(scripts) == 0 {
		t.Fatal("no session scripts", err)
	}
	here, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	isOld := !canFollow(t, dial(t, addr))
	for _, script := range scripts {
		redis, err := harness.Dial(addr)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := redis.Do("FLUSHALL"); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			line, isCommand := strings.CutPrefix(strings.TrimSpace(line), "> ")
			args, ok := wire.SplitArgs([]byte(line), nil)
			if !isCommand || !ok || len(args) == 0 || changesSession.MatchString(line) ||
				isOld && notOld.MatchString(line) {
				continue
			}
			if _, err := redis.Do(words(args)...); err != nil {
				t.Fatalf("%s: %s: %v", script, line, err)
			}
		}
		if _, err := redis.Do("DISCARD"); err != nil {
			t.Fatal(err)
		}
		for _, c := range [][]string{{"SELECT", "0"}, {"SET", "last", script}} {
			if _, err := redis.Do(c...); err != nil {
				t.Fatal(err)
			}
		}
		n.WaitFor("the end of "+script, func() error {
			if v, err := here.Do("GET", "last"); err != nil || v.Str != script {
				info, err := here.Do("INFO", "replication")
				return errors.Join(errors.New(info.Str), err)
			}
			return nil
		})
		compareData(t, redis, here)
		redis.Close()
	}
}

// notOld matches the commands that make a Redis before 7.0 crash, lose an expiry time on its replicas, or compute a
// wrong one. changesSession matches the commands that block, or that close or reconfigure the connection.
var notOld = regexp.MustCompile(`(?i)^(restore bad|incrbyfloat d|[a-z]+ .*9223372036854)`)
var changesSession = regexp.MustCompile(
	`(?i)^(b[lrz]\w*|quit|reset|client|hello|debug|monitor|p?subscribe)\b|\bblock\b`)

func words(args [][]byte) (out []string) {
	for _, a := range args {
		out = append(out, string(a))
	}
	return out
}

// The cluster loses its leader for a few seconds during a full synchronization from Redis, so the log entries with the
// copied keys fail. The synchronization must continue afterwards instead of starting again.
func TestFullSyncSurvivesLeaderlessPeriod(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	keys := amount(100_000, 200_000)
	addr, _ := redisServer(t)
	redis := dial(t, addr)
	for i := range keys / 10_000 {
		ask(t, redis, "EVAL", "for i = 1, 10000 do redis.call('set', ARGV[1] .. i, ('v'):rep(i % 100)) end", "0",
			strconv.Itoa(i)+":")
	}
	// The test's connection must stay open while there is no leader.
	c := harness.Start(t, 3, "--close-clients-when-unavailable", "no")
	first, others := c.Leader(), c.Followers()
	connected := dial(t, first.Addr())
	host, port, _ := strings.Cut(addr, ":")
	ask(t, connected, "REPLICAOF", host, port)
	within(t, harness.WaitMax, "the first keys", func() error {
		v, err := connected.Do("INFO", "replication")
		if offset := field(v.Str, "slave_repl_offset"); err == nil && (offset == "0" || offset == "") {
			err = errors.New(v.Str)
		}
		return err
	})
	for _, n := range others {
		n.Pause()
	}
	within(t, harness.WaitMax, "the end of the leader", func() error {
		if !strings.Contains(first.Log(), "no leader") {
			return errors.New(first.Log())
		}
		return nil
	})
	for _, n := range others {
		n.Signal(syscall.SIGCONT)
	}
	copied := 0
	within(t, 4*harness.WaitMax, "the whole copy", func() error {
		info := ask(t, connected, "INFO")
		if field(info, "loading") == "0" {
			return nil
		}
		offset, err := strconv.Atoi(field(info, "slave_repl_offset"))
		if offset < copied {
			t.Fatalf("the copy began anew after %d keys", copied)
		}
		copied = offset
		return errors.Join(errors.New(info), err)
	})
	// Another node may briefly have connected to Redis too, without knowing of the first node's connection.
	waitForInfo(t, redis, "connected_slaves:1\r")
	if v, err := connected.Do("DBSIZE"); err != nil || v.Int != int64(keys) {
		t.Errorf("%v keys, %v", v, err)
	}
}
