package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/memory"
)

// Over maxmemory, commands that need more of it are refused before they reach
// the log; those that free it, and reads, are not.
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

// A cache refuses writes if the leader evicts nothing, for whatever reason, and takes them again as soon as it does.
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

// Without maxmemory, the smallest container of all nodes limits the data.
func TestSmallestContainerSetsDefaultMemoryLimit(t *testing.T) {
	h := newHarness(t)
	members := &h.rep.status.Groups[0].Members
	*members = append(*members, MemberStatus{Number: 2, Memory: 2 << 30}, MemberStatus{Number: 3, Memory: 40 << 10})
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

func TestTinyMaxmemoryRejectsFirstWrite(t *testing.T) {
	newHarness(t, "--maxmemory", "1").dial().expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n", "SET", "a", "1")
}

// What counts for maxmemory can be told from INFO as with Redis.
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
	if want := emptyBytes + h.rep.eng.MemoryUsed(); used != want || field("mem_not_counted_for_evict") != 0 {
		t.Errorf("%d bytes count, not %d", used, want)
	}
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", fmt.Sprint(used), "maxmemory-policy", "allkeys-lru")
	h.lead(c)
	c.expect(":1\r\n", "DBSIZE")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", fmt.Sprint(used*99/100))
	h.lead(c)
	c.expect(":0\r\n", "DBSIZE")
}
