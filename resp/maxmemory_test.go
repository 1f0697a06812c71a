package resp

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/memory"
)

// Above maxmemory, commands that may need more memory are refused before they reach the log. Reads, and commands that
// free memory, still run.
func TestMaxMemoryRejectsOnlyCommandsThatNeedMemory(t *testing.T) {
	h := newHarness(t, "--maxmemory", "10kb")
	c := h.dial()
	c.expect("+OK\r\n", "SET", "big", strings.Repeat("x", 20<<10))
	c.expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n", "SET", "a", "1")
	c.expect("$-1\r\n", "GET", "a")
	c.expect("+OK\r\n", "MULTI")
	c.expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n", "SET", "a", "1")
	c.expect("-EXECABORT Transaction discarded because of previous errors.\r\n", "EXEC")
	c.expect(":1\r\n", "DEL", "big")
	c.expect("+OK\r\n", "SET", "a", "1")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "0")
	c.expect("+OK\r\n", "SET", "big", strings.Repeat("x", 20<<10))
	c.expect("+OK\r\n", "SET", "b", "1")
}

// Under an eviction policy, writes get OOM if the leader has evicted nothing for some time while memory is over the
// limit. Writes are accepted again as soon as eviction resumes.
func TestWritesAreRefusedWhileEvictionStalls(t *testing.T) {
	h := newHarness(t, "--maxmemory", "1mb", "--maxmemory-policy", "allkeys-lru")
	c := h.dial()
	c.expect(fmt.Sprintf(":%d\r\n", 2*memory.StallOverMin+1), "SETRANGE", "big", fmt.Sprint(2*memory.StallOverMin), "x")
	h.now.Mono += memory.StallTime
	for range memory.StallEntries {
		c.expect("+OK\r\n", "SET", "a", "1")
	}
	c.expect("-"+string(errOOM)+"\r\n", "SET", "a", "1")
	h.srv.EvictKeys()
	c.expect("+PONG\r\n", "PING")
	c.expect(":0\r\n", "EXISTS", "big")
	c.expect("+OK\r\n", "SET", "a", "1")
}

func TestEvictionBeginsOneByteAboveMaxmemory(t *testing.T) {
	h := newHarness(t, "--maxmemory-policy", "allkeys-lru")
	c := h.dial()
	c.expect("+OK\r\n", "SET", "k", strings.Repeat("x", 1000))
	used := emptyNodeBytes + h.rep.eng.MemoryUsed()
	for excess, exists := range []string{":1\r\n", ":0\r\n"} {
		c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", fmt.Sprint(used-excess))
		h.srv.EvictKeys()
		c.expect("+PONG\r\n", "PING")
		c.expect(exists, "EXISTS", "k")
	}
}

// If maxmemory is not set, the lowest container memory limit among the nodes determines the limit for the data.
func TestSmallestContainerSetsDefaultMemoryLimit(t *testing.T) {
	h := newHarness(t)
	members := &h.rep.status.Groups[0].Members
	*members = append(*members,
		nodestatus.Member{Number: 2, Memory: 2 << 30}, nodestatus.Member{Number: 3, Memory: 40 << 10})
	h.now.Mono += 2 * time.Second
	h.srv.Flush(h.now)
	if h.srv.lim.maxMemory != 10<<10 {
		t.Errorf("a node without clients lets the data take %d bytes", h.srv.lim.maxMemory)
	}
	c := h.dial()
	c.expect("+OK\r\n", "SET", "big", strings.Repeat("x", 20<<10))
	c.expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n", "SET", "a", "1")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "30kb")
	c.expect("+OK\r\n", "SET", "a", "1")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "0")
	c.expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n", "SET", "a", "1")
	*members = (*members)[:2]
	h.now.Mono += 2 * time.Second
	c.expect("+PONG\r\n", "PING")
	c.expect("+OK\r\n", "SET", "a", "1")
}

func TestContainerLimitsTheFirstWritesAfterLoading(t *testing.T) {
	h := newHarness(t)
	h.srv.SetLoading(true)
	h.srv.Flush(h.now)
	members := &h.rep.status.Groups[0].Members
	*members = append(*members, nodestatus.Member{Number: 2, Memory: 40 << 10})
	h.srv.SetLoading(false)

	c := h.dial()
	c.expect("+OK\r\n", "SET", "big", strings.Repeat("x", 20<<10))
	c.expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n", "SET", "a", "1")
}

func TestTinyMaxmemoryRejectsFirstWrite(t *testing.T) {
	newHarness(t, "--maxmemory", "1").dial().expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n",
		"SET", "a", "1")
}

// As in Redis, used_memory minus mem_not_counted_for_evict is the figure that is compared with maxmemory.
func TestInfoReportsMemoryCountedForMaxMemory(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "big", strings.Repeat("x", 20<<10))
	info := c.do("INFO", "memory")
	field := func(name string) (n int) {
		_, rest, _ := strings.Cut(info, "\n"+name+":")
		if _, err := fmt.Sscan(rest, &n); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return n
	}
	used := field("used_memory")
	if want := emptyNodeBytes + h.rep.eng.MemoryUsed(); used != want || field("mem_not_counted_for_evict") != 0 {
		t.Errorf("%d bytes count, not %d", used, want)
	}
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", fmt.Sprint(used), "maxmemory-policy", "allkeys-lru")
	h.runAsLeader(c)
	c.expect(":1\r\n", "DBSIZE")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", fmt.Sprint(used*99/100))
	h.runAsLeader(c)
	c.expect(":0\r\n", "DBSIZE")
}

// On a node without free memory, these reads make several passes over their input instead of building the whole result.
// Their replies must not change.
func TestReadsOnAFullNodeReplyAsWithFreeMemory(t *testing.T) {
	tier.Medium(t)
	for _, kind := range []struct {
		fill  string
		reads []string
	}{
		{`for b = 0, 109999, 1000 do local t = {} for i = 1, 1000 do t[i] = (b + i) * 7919 % 50021 end
			redis.call('RPUSH', 'l', unpack(t)) end
			redis.call('MSET', 'w1', 5, 'w2', -1, 'w3', '', 'bad7', 'x')`, []string{
			"SORT_RO l", "SORT_RO l ALPHA DESC LIMIT 25000 30000", "SORT_RO l BY w* ALPHA DESC LIMIT 0 99 GET w* GET #",
			"SORT_RO l BY w* LIMIT 0 99", "SORT_RO l BY nosort DESC LIMIT 10 109999", "SORT_RO l BY bad*",
		}},
		{`for b = 0, 89999, 1000 do local t = {} for i = 1, 1000 do t[i] = b + i end
			redis.call('SADD', 's', unpack(t)) end
			redis.call('ZADD', 'z', 'inf', 5, 0.1, 6, -3, 'x')`, []string{
			"SUNION s none", "ZUNION 3 s z z WEIGHTS 0.7 3 0 WITHSCORES", "ZINTER 2 s s", "ZDIFF 2 s z",
		}},
		{`redis.call('FT.CREATE', 'i', 'SCHEMA', 'n', 'NUMERIC')
			for i = 1, 300 do redis.call('HSET', i, 'n', i % 7, 'v', ('x'):rep(60000)) end`, []string{
			"FT.AGGREGATE i * LOAD *", "FT.AGGREGATE i * LOAD * SORTBY 2 @n DESC LIMIT 2 295 FILTER @n>4",
		}},
	} {
		h := newHarness(t)
		c := h.dial()
		jobs := &backgroundJobs{}
		c.expect("$-1\r\n", "EVAL", kind.fill, "0")
		for c.do("SETRANGE", "ballast", "30000000", "x"); h.srv.engine().Maintain(16); {
		}
		h.srv.background = func(work, done func()) { *jobs = append(*jobs, func() { work(); done() }) }
		for _, read := range kind.reads {
			var replies []string
			for _, limit := range []string{"0", "1mb"} {
				c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", limit)
				reply, _ := exchange(jobs, c, read)
				replies = append(replies, reply)
			}
			if got, want := replies[1], replies[0]; got != want || (got[0] == '-') != strings.Contains(read, "bad") {
				t.Errorf("%s: got %d bytes, %.80q, want %d, %.80q", read, len(got), got, len(want), want)
			}
		}
	}
}

func TestSortedSetOperationOnAViewDoesNotCopyTheMembersOfASet(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	jobs := &backgroundJobs{}
	c.expect("$-1\r\n", "EVAL", `for i = 1, 8000 do redis.call('SADD', 's', ('x'):rep(2000) .. i) end`, "0")
	h.srv.background = func(work, done func()) { *jobs = append(*jobs, func() { work(); done() }) }
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	reply, _ := exchange(jobs, c, "ZDIFF 2 s s")
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; reply != "*0\r\n" || bytes > 8<<20 {
		t.Errorf("got %.80q, and %d bytes were allocated for a set of 16 MB", reply, bytes)
	}
}

func TestFullCacheAnswersALargeSortWithoutStore(t *testing.T) {
	tier.Medium(t)
	h := newHarness(t, "--maxmemory-policy", "allkeys-lru")
	c := h.dial()
	jobs := &backgroundJobs{}
	c.expect("$-1\r\n", "EVAL", `local t = {} for i = 1, 1000 do t[i] = i end
		for _ = 1, 500 do redis.call('RPUSH', 'l', unpack(t)) end`, "0")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "4mb")
	h.srv.background = func(work, done func()) { *jobs = append(*jobs, func() { work(); done() }) }
	if reply, _ := exchange(jobs, c, "SORT l LIMIT 499 2"); reply != "*2\r\n$1\r\n1\r\n$1\r\n2\r\n" {
		t.Errorf("got %q", reply)
	}
	once := "ONCE " + strings.Fields(c.do("ONCE", "NEW"))[1] + " 1 SORT a"
	c.sendPipeline("RPUSH a 2|SORT a|" + once + "|RPUSH a 1|SORT a store b|SORT b|" + once +
		"|MULTI|SORT b LIMIT 0 1|EXEC")
	if got := h.runAsLeader(c); got != ":1 *1 $1 2 *1 $1 2 :2 :2 *2 $1 1 $1 2 *1 $1 2 +OK +QUEUED *1 *1 $1 1 " {
		t.Errorf("the pipeline got %q", got)
	}
}

func TestWriteWithoutItsOptionalDestinationBypassesTheLogUnderAMemoryLimit(t *testing.T) {
	h := newHarness(t)
	c, admin := h.dial(), h.dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "100mb")
	c.expect(":1\r\n", "GEOADD", "g", "1", "1", "store")
	const member = "*1\r\n$5\r\nstore\r\n"
	for _, read := range []string{"SORT g BY store", "GEORADIUS g 1 1 5 km", "GEORADIUSBYMEMBER g store 5 km"} {
		c.expect(":1\r\n", strings.Fields(read+" STORE copy")...)
		admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
		c.expect("", strings.Fields(read)...) // As in Redis, CLIENT PAUSE WRITE holds any command with the write flag.
		admin.expect("+OK\r\n", "CLIENT", "UNPAUSE")
		h.runUntilIdle(c)
		if c.takeOutput() != member {
			t.Errorf("%s has a wrong reply after the pause", read)
		}
		h.rep.completesAtOnce = false
		c.sendPipeline(read)
		if entries, got := h.commitAll(c), c.takeOutput(); entries != 0 || got != member {
			t.Errorf("%s: got %q with %d log entries", read, got, entries)
		}
		h.rep.completesAtOnce = true
	}
}

func TestWriteWithItsOptionalDestinationGoesThroughTheLogUnderAMemoryLimit(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "100mb")
	c.expect(":1\r\n", "GEOADD", "g", "1", "1", "store")
	h.rep.completesAtOnce = false
	for _, write := range []string{
		"SORT g BY store store store",
		"SORT g BY limit GET by sToRe get",
		"SORT g ALPHA STORE a LIMIT 0 1 STORE b",
		"GEORADIUS g 1 1 5 km storedist store",
		"GEORADIUS g 1 1 5 km STOREDIST a STORE storedist ASC",
		"GEORADIUSBYMEMBER g store 5 km store g", // The destination is the source.
	} {
		c.sendPipeline(write)
		if entries, got := h.commitAll(c), c.takeOutput(); entries != 1 || got != ":1\r\n" {
			t.Errorf("%s: got %q with %d log entries", write, got, entries)
		}
	}
}

// The nodes have no memory limit.
func TestIdleTimeCountsTheReadsOfAllNodes(t *testing.T) {
	l := newLinkedNodes(t, 2)
	reader, cleaner := l.nodes[0].dial(), l.nodes[1].dial()
	pass := func(d time.Duration) {
		for _, h := range l.nodes {
			h.now.Mono += d
			h.now.UnixMs += d.Milliseconds()
			h.turn()
		}
		l.deliver()
	}
	for _, c := range []*testConn{reader, cleaner} {
		c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		c.expect("+OK\r\n", "MSET", "hot", "1", "cold", "1")
	}
	pass(time.Minute)
	reader.expect("$1\r\n1\r\n", "GET", "hot")
	pass(accessedKeysPeriod)
	cleaner.expect(":0\r\n", "OBJECT", "IDLETIME", "hot")
	cleaner.expect(":60\r\n", "OBJECT", "IDLETIME", "cold")

	// Reads may have been lost before a new connection.
	cleaner.h.srv.Reached()
	cleaner.expect(":0\r\n", "OBJECT", "IDLETIME", "cold")
}

func TestIdleTimeCountsABackgroundRead(t *testing.T) {
	h, b := newBackgroundHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	c.expect("+OK\r\n", "SET", "k", "1")
	h.now.UnixMs += 60_000
	c.send(append([]string{"MGET"}, slices.Repeat([]string{"k"}, engine.ShortRead+1)...)...)
	h.runUntilIdle(c)
	if len(*b) == 0 {
		t.Fatal("the read does not run in the background")
	}
	b.runAll(h, c)
	h.dial().expect(":0\r\n", "OBJECT", "IDLETIME", "k")
}
