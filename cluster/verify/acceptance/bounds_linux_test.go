package acceptance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

const (
	boundsMaxMemory = 64 << 20
	pingMax         = 250 * time.Millisecond
)

// A hardRequest prepares data, and returns a function that sends a request which costs far more than its size. other
// is a follower that c is not connected to.
type hardRequest func(c talk, other *harness.Node) (run func())

var hardRequests = map[string]hardRequest{
	"query in a transaction": func(c talk, _ *harness.Node) func() {
		query := endlessQuery(c)
		return func() {
			c.has(c.sendTransaction([]string{"INCR", "n"}, []string{"FT.SEARCH", "i", query, "TIMEOUT", "1000"})(),
				"Timeout")
		}
	},
	"hybrid query in a transaction": func(c talk, _ *harness.Node) func() {
		query := endlessQuery(c)
		c.want("FT.ALTER i SCHEMA ADD v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2", "OK")
		return func() {
			hybrid := []string{"FT.HYBRID", "i", "SEARCH", query, "VSIM", "@v", "AA", "TIMEOUT", "1000"}
			c.has(c.sendTransaction([]string{"INCR", "n"}, hybrid)(), "Timeout")
		}
	},
	"cursors that nobody reads": func(c talk, _ *harness.Node) func() {
		c.want("FT.CREATE i SCHEMA n NUMERIC", "OK")
		text := strings.Repeat("x", 20_000)
		c.each(100, func(i int) []string { return []string{"HSET", fmt.Sprint("d", i), "t", text} })
		return func() {
			reply := ""
			for range 200 {
				reply = c.say("FT.AGGREGATE i * LOAD 1 t WITHCURSOR COUNT 1")
			}
			c.has(reply, text)
		}
	},
	"query in a killed script": func(c talk, other *harness.Node) func() {
		query := endlessQuery(c)
		return func() {
			c.send([]string{"EVAL", "redis.call('SET', 'k', 1) return redis.call('FT.SEARCH', 'i', ARGV[1])", "0",
				query})
			killWhenBusy(c.t, other)
			c.has(c.replies(1)[0], "killed by user")
		}
	},
	"nested phrase": func(c talk, _ *harness.Node) func() {
		c.want("FT.CREATE i SCHEMA t TEXT", "OK")
		c.each(1, func(int) []string { return []string{"HSET", "d", "t", "red fox"} })
		query := strings.Repeat("red (owl|(", 30) + "fox" + strings.Repeat("))", 30)
		search := []string{"FT.SEARCH", "i", query, "INORDER", "NOCONTENT", "DIALECT", "2"}
		return func() { c.has(c.sendTransaction([]string{"INCR", "n"}, search)(), "*2 1 *2 1 d") }
	},
	"filtered vector searches in a transaction": func(c talk, other *harness.Node) func() {
		c.each(20_000, func(i int) []string {
			return strings.Fields(fmt.Sprintf(`VADD v VALUES 2 %d 1 %d SETATTR {"n":%d}`, i, i, i))
		})
		search := []string{"VSIM", "v", "ELE", "1", "FILTER", strings.Repeat(".n * 3 + ", 999) + ".n < 0"}
		return func() {
			reply := c.sendTransaction(append(slices.Repeat([][]string{search}, 200), []string{"INCR", "n"})...)
			killWhenBusy(c.t, other)
			c.has(reply(), "changed nothing. 1")
		}
	},
	"unions in a transaction": func(c talk, other *harness.Node) func() {
		c.each(100_000, func(i int) []string { return []string{"ZADD", "z", "1", strconv.Itoa(i)} })
		union := strings.Fields("ZUNIONSTORE u 1000" + strings.Repeat(" z", 1000))
		return func() {
			reply := c.sendTransaction(append(slices.Repeat([][]string{union}, 100), []string{"INCR", "n"})...)
			killWhenBusy(c.t, other)
			c.has(reply(), "changed nothing. 1")
		}
	},
	"indexed keys expire together": func(c talk, _ *harness.Node) func() {
		r := rand.New(rand.NewPCG(1, 2))
		vocabulary := randomWords(r, 5000, hexDigits)
		c.want("FT.CREATE i SCHEMA t TEXT NOSTEM", "OK")
		c.each(5000, func(i int) []string {
			from := r.IntN(len(vocabulary) - 300)
			return []string{"HSET", fmt.Sprint("d", i), "t", strings.Join(vocabulary[from:from+300], " ")}
		})
		return func() {
			c.send([]string{"EVAL", "for i = 0, 4999 do redis.call('PEXPIRE', 'd' .. i, 1) end", "0"})
			c.replies(1)
			c.awaits("FT.SEARCH i * LIMIT 0 0", "*1 0")
		}
	},
	"large text": func(c talk, _ *harness.Node) func() {
		c.want("FT.CREATE i SCHEMA t TEXT NOSTEM", "OK")
		text := strings.Join(randomWords(rand.New(rand.NewPCG(1, 2)), 100_000, hexDigits), " ")
		return func() {
			c.each(1, func(int) []string { return []string{"HSET", "d", "t", text} })
			c.want("FT.CREATE later SCHEMA t TAG SEPARATOR ,", "OK")
			c.want("DEL d", "1")
		}
	},
	"index that does not fit": func(c talk, _ *harness.Node) func() {
		r := rand.New(rand.NewPCG(1, 2))
		c.each(30_000, func(i int) []string {
			return []string{"HSET", fmt.Sprint("d", i), "tags", strings.Join(randomWords(r, 100, hexDigits), ",")}
		})
		return func() {
			c.want("FT.CREATE i SCHEMA tags TAG", "OK")
			c.awaits("FT.SEARCH i * LIMIT 0 0", "-OOM")
			c.want("SET k v", "OK")
		}
	},
	"pipeline that multiplies values": func(c talk, _ *harness.Node) func() {
		return func() {
			for i := range 20 {
				c.send([]string{"SETRANGE", strconv.Itoa(i), "30000000", "x"})
			}
			c.has(c.replies(20)[19], "-OOM")
		}
	},
	"transaction that multiplies values": func(c talk, _ *harness.Node) func() {
		var commands [][]string
		for i := range 20 {
			commands = append(commands, []string{"SETRANGE", strconv.Itoa(i), "30000000", "x"})
		}
		return func() {
			c.has(c.sendTransaction(commands...)(), "-EXECABORT")
			c.has("<"+c.say("DBSIZE")+">", "<0>")
		}
	},
	"script that fills a table": func(c talk, _ *harness.Node) func() {
		return func() {
			c.send([]string{"EVAL", "local t = {} while true do t[#t + 1] = string.rep('x', 1000) .. #t end", "0"})
			c.has(c.replies(1)[0], "too much memory")
		}
	},
}

func (c talk) has(reply, part string) {
	c.t.Helper()
	if !strings.Contains(reply, part) {
		c.t.Fatalf("the reply lacks %q: ...%s", part, reply[max(len(reply)-300, 0):])
	}
}

// awaits repeats a command until its reply contains part.
func (c talk) awaits(line, part string) {
	c.t.Helper()
	within(c.t, harness.WaitMax, line, func() error {
		if got := c.say(line); !strings.Contains(got, part) {
			return fmt.Errorf("got %s, want %s", got, part)
		}
		return nil
	})
}

// TestExpensiveRequestsKeepClusterResponsive sends each hard request to a follower. There must be no election, every
// node must answer PING in time and stay within its memory, and all must start again afterwards. The test needs a quiet
// machine.
//
//ci:quiet
func TestExpensiveRequestsKeepClusterResponsive(t *testing.T) {
	tier.Slow(t)
	for name, prepare := range hardRequests {
		t.Run(name, func(t *testing.T) {
			c := harness.Start(t, 3, "--maxmemory", strconv.Itoa(boundsMaxMemory), "--busy-reply-threshold", "0")
			followers := c.Followers()
			run := prepare(talkTo(t, followers[0].Addr()), followers[1])
			term := number(t, c.Leader(), "raft_term")
			if slowest := slowestPing(t, c, run); slowest > pingMax {
				t.Errorf("a PING took %v", slowest)
			} else {
				t.Logf("the slowest PING took %v", slowest)
			}
			if now := number(t, c.Leader(), "raft_term"); now != term {
				t.Errorf("there was an election: the term was %d, and is %d", term, now)
			}
			keys := do(t, c.Nodes[0], "DBSIZE")
			checkResident(t, c, boundsMaxMemory, "under the request")
			for _, n := range c.Nodes {
				n.Kill()
			}
			for _, n := range c.Nodes {
				n.Launch()
			}
			c.WaitReady()
			for _, n := range c.Nodes {
				if got := do(t, n, "DBSIZE"); got != keys {
					t.Errorf("%s has %s keys after a restart, and had %s", n.Name, got, keys)
				}
			}
			checkResident(t, c, boundsMaxMemory, "after a restart")
		})
	}
}

// Evicting the 2,000-byte hashes fragments the heap, and the 4,000-byte strings that replace them do not fit into the
// gaps. The resident memory must stay within its bound nevertheless.
//
//ci:quiet
func TestCacheStaysWithinItsMemoryWhenValueSizesChange(t *testing.T) {
	tier.Slow(t)
	const maxMemory = 1 << 30
	c := harness.Start(t, 1, "--appendonly", "no", "--maxmemory", strconv.Itoa(maxMemory),
		"--maxmemory-policy", "allkeys-lru")
	cache := talkTo(t, c.Nodes[0].Addr())
	text := strings.Repeat("x", 4000)
	cache.each(600_000, func(i int) []string { return []string{"HSET", fmt.Sprint("h", i), "data", text[:2000]} })
	cache.each(200_000, func(i int) []string { return []string{"SET", fmt.Sprint("s", i), text} })
	checkResident(t, c, maxMemory, "after strings have replaced most hashes")
}

func number(t *testing.T, n *harness.Node, field string) int {
	t.Helper()
	value, err := infoNumber(n, field)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// slowestPing returns the longest latency of the PINGs that it sends to all nodes. It sends them while run executes,
// and until every node has applied the effects of run.
func slowestPing(t *testing.T, c *harness.Cluster, run func()) time.Duration {
	slowest, done := make([]time.Duration, len(c.Nodes)), make(chan struct{})
	var probes sync.WaitGroup
	for i, n := range c.Nodes {
		conn := talkTo(t, n.Addr()).conn
		probes.Go(func() {
			ticks := time.NewTicker(10 * time.Millisecond)
			defer ticks.Stop()
			for {
				began := time.Now()
				if _, err := conn.Do("PING"); err != nil {
					t.Errorf("PING at %s: %v", n.Name, err)
					return
				}
				slowest[i] = max(slowest[i], time.Since(began))
				select {
				case <-done:
					return
				case <-ticks.C:
				}
			}
		})
	}
	func() {
		defer probes.Wait()
		defer close(done)
		run()
		for _, n := range c.Nodes {
			do(t, n, "DBSIZE")
		}
	}()
	return slices.Max(slowest)
}

func checkResident(t *testing.T, c *harness.Cluster, maxMemory int, when string) {
	t.Helper()
	residentMax := maxMemory*5/4 + 128<<20
	most := 0
	for _, n := range c.Nodes {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", number(t, n, "process_id")))
		_, after, _ := strings.Cut(string(status), "VmHWM:")
		var kB int
		if _, scanErr := fmt.Sscan(after, &kB); err != nil || scanErr != nil {
			t.Fatalf("the peak memory of %s is unknown: %v, %v", n.Name, err, scanErr)
		}
		most = max(most, kB<<10)
	}
	t.Logf("%s, the highest resident memory is %d MB", when, most>>20)
	if most > residentMax {
		t.Errorf("that is above %d MB", residentMax>>20)
	}
}
