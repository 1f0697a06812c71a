package resp

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/memory"
)

// A full cache with maxmemory 64mb can still grow by 40 MB before it reaches its hard memory ceiling. These commands
// create a string of 48 MB, so they must wait for eviction.
const (
	growLarge  = "SETRANGE big 50331647 x"
	largeReply = ":50331648 "
	callLarge  = "call('setrange','big',50331647,'x')"
)

// fullCache returns a node with maxmemory 64mb and 63 keys of 1 MB, of which the number expiring have a TTL. The keys
// are Bloom filters, which allocate their pages on demand and so keep the tests quick.
func fullCache(t *testing.T, policy string, expiring int) (*harness, *testConn) {
	h := newHarness(t, "--maxmemory", "64mb", "--maxmemory-policy", policy)
	h.rep.eng.OnLong(0, new(engine.Verdicts).Final) // Scripts then get savepoints, as on a real node.
	c := h.dial()
	c.expect(":0\r\n", "DEL", "big") // The first write raises the feature level.
	for i := range 63 {
		addMegabyte(c, fmt.Sprint("old:", i))
		if i < expiring {
			c.expect(":1\r\n", "EXPIRE", fmt.Sprint("old:", i), "1000")
		}
	}
	return h, c
}

func addMegabyte(c *testConn, key string) { c.expect("+OK\r\n", "BF.RESERVE", key, "0.01", "755000") }

// runAsLeader runs several turns with eviction, as a leader does, and returns the replies to c as one line.
func (h *harness) runAsLeader(c *testConn) string {
	for range 8 {
		h.runUntilIdle(c)
		h.srv.EvictKeys()
	}
	h.runUntilIdle(c)
	return strings.ReplaceAll(c.takeOutput(), "\r\n", " ")
}

func TestFullCacheMakesRoomForALargeWrite(t *testing.T) {
	for _, tt := range []struct{ name, requests, want string }{
		{"string", growLarge, largeReply},
		{"bit", "SETBIT big 402653183 1", ":0 "},
		{"filter", "BF.RESERVE big 0.01 36000000", "+OK "},
		{"pipeline", "INCR n|" + growLarge + "|STRLEN big|INCR n|PING|MULTI|DEL big|EXEC|EXISTS big",
			":1 " + largeReply + largeReply + ":2 +PONG +OK +QUEUED *1 :1 :0 "},
		{"transaction", "MULTI|INCR n|SETRANGE a 25165823 x|SETRANGE b 25165823 x|EXEC",
			"+OK +QUEUED +QUEUED +QUEUED *3 :1 :25165824 :25165824 "},
		{"transaction with one write", "MULTI|PING|" + growLarge + "|EXEC",
			"+OK +QUEUED +QUEUED *2 +PONG " + largeReply},
		{"script", "EVAL redis.call('incr','n');redis." + callLarge + ";return(redis.call('incr','n')) 0", ":2 "},
		{"script that ignores errors", "EVAL redis.p" + callLarge + ";return(7) 0|STRLEN big", ":7 " + largeReply},
		{"script in a transaction", "MULTI|EVAL return(redis." + callLarge + ") 0|EXEC",
			"+OK +QUEUED *1 " + largeReply},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, c := fullCache(t, "volatile-lru", 63)
			c.sendPipeline(tt.requests)
			if got := h.runAsLeader(c); got != tt.want || h.srv.stats.Errors > 0 {
				t.Errorf("got %q and %d errors, want %q", got, h.srv.stats.Errors, tt.want)
			}
			if n := h.rep.eng.Stats().EvictedKeys; n < 8 || n > 50 {
				t.Errorf("%d keys of 1 MB were evicted for 48 MB", n)
			}
		})
	}
}

func TestWriteThatCannotFitEvictsNothing(t *testing.T) {
	for _, tt := range []struct {
		name     string
		expiring int
		requests string
	}{
		{"too few keys expire", 30, growLarge},
		{"larger than the limit", 63, "SETRANGE big 70000000 x"},
		{"transaction", 63, "MULTI|" + growLarge + "|SETRANGE other 50000000 x|EXEC"},
		{"loop", 63, "EVAL for\x00i=1,99\x00do\x00redis.call('bf.reserve',i,0.01,7000000)end 0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, c := fullCache(t, "volatile-lru", tt.expiring)
			c.sendPipeline(tt.requests + "|DBSIZE")
			// NUL stands for a space inside an argument, because sendPipeline splits at spaces.
			c.sock.in = []byte(strings.ReplaceAll(string(c.sock.in), "\x00", " "))
			if got := h.runAsLeader(c); !strings.Contains(got, "OOM ") || !strings.HasSuffix(got, " :63 ") {
				t.Errorf("got %q", got)
			}
			c.expect(":63\r\n", "DBSIZE")
		})
	}
}

// While a large write waits for eviction, other clients are served, but cannot use up the memory that is freed for that
// write. Later writes of the same client wait.
func TestRoomIsKeptForAPostponedWrite(t *testing.T) {
	h, c := fullCache(t, "allkeys-lrm", 0)
	other := h.dial()
	c.sendPipeline(growLarge)
	h.runUntilIdle(c)
	c.sendPipeline("DEL big")
	h.runUntilIdle(c)
	h.srv.writes.isRetryingPostponed = true // Delay the retry, as a slow follower would.
	for i := range 60 {
		addMegabyte(other, fmt.Sprint("new:", i))
		h.runAsLeader(other)
	}
	h.srv.writes.isRetryingPostponed = false
	h.commitAll(c)
	if got := c.takeOutput(); got != ":50331648\r\n:1\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestPostponedWriteIsRefusedIfNothingIsEvicted(t *testing.T) {
	h, c := fullCache(t, "allkeys-lru", 0)
	c.sendPipeline(growLarge + "|INCR n")
	for range 20 {
		h.commitAll(c)
		h.now.Mono += memory.StallTime
	}
	if got := h.runAsLeader(c); !strings.HasPrefix(got, "-OOM ") || !strings.HasSuffix(got, " :1 ") {
		t.Errorf("got %q", got)
	}
	c.expect(":64\r\n", "DBSIZE")
}

func TestPostponedWriteIsCheckedAgainstNewPermissions(t *testing.T) {
	h, admin := fullCache(t, "allkeys-lru", 0)
	admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
	c := h.dial()
	c.expect("+OK\r\n", "AUTH", "app", "secret")
	c.expect("", strings.Fields(growLarge)...)
	admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "-setrange")
	if got := h.runAsLeader(c); !strings.HasPrefix(got, "-NOPERM ") {
		t.Errorf("got %q", got)
	}
}

func TestPostponedWriteInsideOnceRunsOnce(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	request := "ONCE " + strings.Fields(c.do("ONCE", "NEW"))[1] + " 1 BF.RESERVE big 0.01 36000000"
	c.sendPipeline(request + "|" + request)
	if got := h.runAsLeader(c); got != "+OK +OK " {
		t.Errorf("got %q", got)
	}
}

func TestSourceOfAPostponedCopyIsNotEvicted(t *testing.T) {
	h := newHarness(t, "--maxmemory", "200mb", "--maxmemory-policy", "allkeys-lrm")
	c := h.dial()
	c.expect(":0\r\n", "DEL", "source")
	c.expect("+OK\r\n", "BF.RESERVE", "source", "0.01", "53000000") // 70 MB, and the oldest key
	for i := range 128 {
		addMegabyte(c, fmt.Sprint("old:", i))
	}
	c.expect("", "COPY", "source", "copy")
	if got := h.runAsLeader(c); got != ":1 " {
		t.Errorf("got %q", got)
	}
}

func TestRequestsBehindAPostponedWriteEndWithTheirClient(t *testing.T) {
	for name, leave := range map[string]func(h *harness, c *testConn){
		"reset in flight": func(_ *harness, c *testConn) { c.kill() },
		"reset":           func(h *harness, c *testConn) { h.commitAll(c); c.kill() },
		"EOF":             func(h *harness, c *testConn) { h.commitAll(c); c.sock.eof = true; c.Readable() },
	} {
		t.Run(name, func(t *testing.T) {
			h, c := fullCache(t, "volatile-lru", 63)
			subscriber, other := h.dial(), h.dial()
			subscriber.do("SUBSCRIBE", "news")
			other.expect(":1\r\n", "RPUSH", "jobs", "job")
			h.rep.completesAtOnce = false
			c.sendPipeline(growLarge + "|PUBLISH news written|BLPOP jobs 0")
			h.runUntilIdle(c)
			leave(h, c)
			h.commitAll(subscriber)
			h.rep.completesAtOnce = true
			if got := h.runAsLeader(subscriber); got != "" || !c.sock.closed || len(h.srv.writes.postponed) > 0 {
				t.Errorf("the subscriber got %q, the socket is closed: %v, and %d batches wait", got, c.sock.closed,
					len(h.srv.writes.postponed))
			}
			other.expect(":0\r\n", "EXISTS", "big")
			other.expect(":1\r\n", "LLEN", "jobs")
		})
	}
}

// A second batch is already in flight when a write of the first is postponed. Only the client whose write lacks memory
// waits for eviction, and its requests keep their order.
func TestBatchesInFlightKeepTheirOrderBehindAPostponedWrite(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	other := h.dial()
	h.rep.completesAtOnce = false
	for _, requests := range [][2]string{{growLarge, "SETRANGE k 0 a"}, {"DEL big|EXISTS big", "APPEND k b|STRLEN k"}} {
		c.sendPipeline(requests[0])
		other.sendPipeline(requests[1])
		h.runUntilIdle(c, other)
	}
	if len(h.rep.proposed) != 2 {
		t.Fatalf("%d batches are in flight, want 2", len(h.rep.proposed))
	}
	h.commitAll(c, other)
	if got := other.takeOutput() + c.takeOutput(); got != ":1\r\n:2\r\n:2\r\n" {
		t.Errorf("got %q before eviction", got)
	}
	h.rep.completesAtOnce = true
	if got := h.runAsLeader(c); got != largeReply+":1 :0 " {
		t.Errorf("got %q", got)
	}
}

// A client library closes its connection after a timeout, and repeats the write on a new connection. The node must
// evict keys for only one of the two attempts.
func TestEvictionForAPostponedWriteEndsWithItsClient(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	c.expect("", strings.Fields(growLarge)...)
	c.kill()
	again := h.dial()
	h.runAsLeader(again)
	again.expect(":63\r\n", "DBSIZE")
	again.sendPipeline(growLarge)
	if got, evicted := h.runAsLeader(again), h.rep.eng.Stats().EvictedKeys; got != largeReply || evicted > 50 {
		t.Errorf("got %q, and %d keys of 1 MB were evicted for 48 MB", got, evicted)
	}
}

// abandonedWrite returns a full cache with a postponed write that is never retried or withdrawn, as if the node of that
// write had crashed. It also returns a new client.
func abandonedWrite(t *testing.T) (*harness, *testConn) {
	h, c := fullCache(t, "volatile-lru", 63)
	c.expect("", strings.Fields(growLarge)...)
	h.srv.writes.postponed = nil
	c.kill()
	return h, h.dial()
}

func TestRepeatOfAnAbandonedWriteDoesNotEmptyTheCache(t *testing.T) {
	for _, isRoomMade := range []bool{false, true} {
		h, again := abandonedWrite(t)
		if isRoomMade {
			h.runAsLeader(again)
		}
		again.sendPipeline(growLarge)
		if got, evicted := h.runAsLeader(again), h.rep.eng.Stats().EvictedKeys; got != largeReply || evicted > 50 {
			t.Errorf("got %q, and %d keys of 1 MB were evicted for 48 MB", got, evicted)
		}
	}
}

func TestMemoryReservedForAnAbandonedWriteIsSoonReleased(t *testing.T) {
	h, other := abandonedWrite(t)
	h.runAsLeader(other)
	before := h.rep.eng.Stats().EvictedKeys
	h.now.UnixMs += 3_001
	for i := range 10 {
		addMegabyte(other, fmt.Sprint("new:", i))
	}
	h.runAsLeader(other)
	if before < 10 || h.rep.eng.Stats().EvictedKeys != before {
		t.Errorf("the evicted keys have grown from %d to %d", before, h.rep.eng.Stats().EvictedKeys)
	}
}

func TestLargeWritesThatFillAnEmptyCacheWaitForRoom(t *testing.T) {
	h := newHarness(t, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")
	c := h.dial()
	c.expect(":0\r\n", "DEL", "a")
	for i := range 3 {
		c.sendPipeline(fmt.Sprint("BF.RESERVE large-filter:", i, " 0.01 36000000"))
	}
	if got := h.runAsLeader(c); got != "+OK +OK +OK " {
		t.Errorf("got %q", got)
	}
}

func TestPostponedCopiesDoNotProtectTheWholeCache(t *testing.T) {
	h := newHarness(t, "--maxmemory", "200mb", "--maxmemory-policy", "allkeys-lru")
	clients := []*testConn{h.dial(), h.dial(), h.dial()}
	for i, c := range clients {
		c.expect(":0\r\n", "DEL", "copy")
		c.expect("+OK\r\n", "BF.RESERVE", fmt.Sprint("large-filter:", i), "0.01", "50000000") // 66 MB
	}
	for i, c := range clients {
		c.expect("", "COPY", fmt.Sprint("large-filter:", i), fmt.Sprint("copy:", i))
	}
	if got := h.runAsLeader(clients[0]); got != ":1 " {
		t.Errorf("got %q", got)
	}
}

// replyAfterLosingRoom postpones a large write, and lets another client use up the freed memory the given number of
// times. It returns the reply to the postponed write.
func replyAfterLosingRoom(t *testing.T, times int) string {
	h, c := fullCache(t, "allkeys-lru", 0)
	other := h.dial()
	c.expect("", "BF.RESERVE", "big", "0.01", "36000000")
	h.rep.completesAtOnce = false
	for i := range times {
		// The other write follows the eviction in the log, but is applied only after the retry was proposed.
		h.srv.EvictKeys()
		h.runUntilIdle(c)
		other.sendPipeline(fmt.Sprint("BF.RESERVE new:", i, " 0.01 45000000"))
		h.runUntilIdle(other)
		if err := h.rep.applyOldest(); err != nil {
			t.Fatal(err)
		}
		h.commitAll(c, other)
		if got := other.takeOutput(); got != "+OK\r\n" {
			t.Fatalf("got %q in round %d", got, i)
		}
		if got := c.takeOutput(); got != "" {
			return got
		}
	}
	h.rep.completesAtOnce = true
	return h.runAsLeader(c)
}

func TestWriteWhoseRoomIsAlwaysTakenIsRefused(t *testing.T) {
	if got := replyAfterLosingRoom(t, 128); !strings.HasPrefix(got, "-OOM ") {
		t.Errorf("got %q", got)
	}
}

func TestWriteWhoseRoomIsTakenManyTimesStillRuns(t *testing.T) {
	if got := replyAfterLosingRoom(t, 100); got != "+OK " {
		t.Errorf("got %q", got)
	}
}

// A result of about 2 MB outgrows the free memory of 1 MB while it is built. The cache must evict keys if and only if
// the whole result fits within maxmemory together with the keys that have no TTL.
func TestCacheEvictsOnlyIfTheWholeResultFits(t *testing.T) {
	tier.Medium(t)
	for _, tt := range []struct{ name, add, write, count string }{
		{"union", "'sadd','a',m", "SUNIONSTORE to a a", "SCARD"},
		{"sorted union", "'zadd','a',i,m", "ZUNIONSTORE to 4 a a a a", "ZCARD"},
		{"sorted intersection", "'zadd','a',i,m", "ZINTERSTORE to 2 a a", "ZCARD"},
		{"sorted difference", "'zadd','a',i,m", "ZDIFFSTORE to 2 a none", "ZCARD"},
		{"sort", "'rpush','a',m", "SORT a ALPHA STORE to", "LLEN"},
		{"restored set", "'sadd','a',m", "RESTORE to 0", "SCARD"},
		{"restored hash", "'hset','a',i,m", "RESTORE to 0", "HLEN"},
		{"restored list", "'rpush','a',m", "RESTORE to 0", "LLEN"},
		{"restored sorted set", "'zadd','a',i,m", "RESTORE to 0", "ZCARD"},
		{"restored stream", "'xadd','a','*','f',m", "RESTORE to 0", "XLEN"},
	} {
		for _, fits := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, "/", fits), func(t *testing.T) {
				h := newHarness(t, "--maxmemory-policy", "volatile-lru")
				c := h.dial()
				c.expect("$-1\r\n", "EVAL", "for i=1,1000 do local m=i..('x'):rep(2000) redis.call("+tt.add+") end",
					"0")
				write := strings.Fields(tt.write)
				if write[0] == "RESTORE" {
					_, payload, _ := strings.Cut(c.do("DUMP", "a"), "\r\n")
					write = append(write, strings.TrimSuffix(payload, "\r\n"))
				}
				limit := h.rep.eng.MemoryUsed() + map[bool]int{false: 1900_000, true: 7 << 20}[fits]
				c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", fmt.Sprint(limit))
				c.expect("+OK\r\n", "SETEX", "evictable", "1000", "v")
				for i := 0; h.srv.MemoryLimit().Ceiling()-h.rep.eng.MemoryUsed() > 1<<20; i++ {
					c.expect("+OK\r\n", "BF.RESERVE", fmt.Sprint("filler:", i), "0.01", "200000")
					c.expect(":1\r\n", "EXPIRE", fmt.Sprint("filler:", i), "1000")
				}
				got := c.do(write...)
				if waits := len(h.srv.writes.postponed) > 0; waits != fits || strings.HasPrefix(got, "-OOM") == fits {
					t.Fatalf("the reply is %q, and the write waits for eviction: %v", got, waits)
				}
				h.runAsLeader(c)
				c.expect(fmt.Sprint(":", 1000*b2i(fits), "\r\n"), tt.count, "to")
			})
		}
	}
}

// appender is a client that appends to its own key, so that the lengths in the replies show the order of its writes.
type appender struct {
	*testConn
	key           string
	appendedBytes []int // for each request, the bytes that it appends, or -1 if it lacks memory
}

func (a *appender) sendAny(rng *rand.Rand) {
	text := strings.Repeat("x", 1+rng.IntN(9))
	added := len(text)
	switch n := rng.IntN(30); {
	case n == 0:
		added = -1
		a.sendPipeline(growLarge)
	case n < 5:
		added = 0
		a.send("STRLEN", a.key)
	case n < 15:
		a.send("EVAL", "return redis.call('append', KEYS[1], ARGV[1])", "1", a.key, text)
	default:
		a.send("APPEND", a.key, text)
	}
	a.appendedBytes = append(a.appendedBytes, added)
}

func (a *appender) check(t *testing.T) {
	replies := strings.Split(a.takeOutput(), "\r\n")
	length := 0
	if replies = replies[:len(replies)-1]; len(replies) != len(a.appendedBytes) && !a.sock.closed {
		t.Fatalf("%s has %d replies for %d requests", a.key, len(replies), len(a.appendedBytes))
	}
	for i, reply := range replies {
		if strings.HasPrefix(reply, "-MASTERDOWN ") || a.appendedBytes[i] < 0 && strings.HasPrefix(reply, "-OOM ") {
			continue
		}
		length += a.appendedBytes[i]
		if reply != fmt.Sprint(":", length) {
			t.Fatalf("reply %d for %s is %q, want %d", i, a.key, reply, length)
		}
	}
}

// Nothing is evicted, so each large write is postponed as often as possible.
func TestPipelinesKeepTheirOrderWhenPostponedBatchesFail(t *testing.T) {
	for seed := range tier.Sample[uint64](5, 20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkPostponedOrder(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func checkPostponedOrder(t *testing.T, rng *rand.Rand) {
	h, _ := fullCache(t, "volatile-lru", 63)
	h.rep.completesAtOnce = false
	clients := make([]appender, 6)
	conns := make([]*testConn, 6)
	for i := range clients {
		conns[i] = h.dial()
		clients[i] = appender{testConn: conns[i], key: fmt.Sprint("client:", i)}
	}
	for range 400 {
		switch n, a := rng.IntN(200), &clients[rng.IntN(len(clients))]; {
		case n == 0:
			a.kill()
		case n < 80:
			a.sendAny(rng)
		case n < 120:
			h.now.Mono += memory.StallTime
			h.rep.completeReadRound()
		case len(h.rep.proposed) == 0:
		case n < 130:
			h.rep.fail(rng.IntN(len(h.rep.proposed)), ErrDropped)
		default:
			if err := h.rep.applyOldest(); err != nil {
				t.Fatal(err)
			}
		}
		h.turn(conns...)
	}
	for range 200 {
		h.commitAll(conns...)
		h.now.Mono += memory.StallTime
	}
	for i := range clients {
		clients[i].check(t)
	}
	names := leakedState(h)
	if len(h.srv.writes.postponed) > 0 || h.srv.writes.isRetryingPostponed {
		t.Errorf("writes still wait: %v", names)
	}
}

// luaTakeFunction defines the Lua function take(key, mb), which creates a key of mb megabytes.
const luaTakeFunction = "local function take(key, mb) return redis.call('bf.reserve', key, 0.01, mb * 755000) end "

func TestScriptWithSeveralLargeWritesRunsOrEvictsNothing(t *testing.T) {
	tier.Medium(t)
	for _, tt := range []struct {
		name, script string
		fits         bool
	}{
		{"equal steps", "take('a', 24) take('b', 24)", true},
		{"small step after a large one", "take('a', 45) take('b', 17)", true},
		{"many steps", "for i = 1, 30 do take(i, 2) end", true},
		{"temporary keys", "for i = 1, 3 do take(i, 48) redis.call('del', i) end", true},
		{"copy of the first step", "take('a', 30) redis.call('copy', 'a', 'b')", true},
		{"checked replies", "assert(take('a', 42).ok) assert(take('b', 21).ok)", true},
		{"waits for its write", "local reply = take('a', 48) while type(reply) ~= 'table' do end", true},
		{"second step is too much", "take('a', 48) take('b', 20)", false},
		{"later steps are too much", "take('a', 48) for i = 1, 30 do take(i, 1) end", false},
		{"endless", "take('a', 48) for i = 1, 1e9 do take(i, 1) end", false},
		{"endless with checked replies", "for i = 1, 1e9 do assert(take(i, 3).ok) end", false},
	} {
		for _, inMulti := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, "/", inMulti), func(t *testing.T) {
				h, c := fullCache(t, "volatile-lru", 63)
				h.rep.eng.OnLong(0, func(engine.LongScript, bool) engine.Verdict { return engine.Keep })
				request := []string{"EVAL", luaTakeFunction + tt.script + " return redis.call('incr', 'n')", "0"}
				want := ":1 "
				if inMulti {
					c.expect("+OK\r\n", "MULTI")
					c.expect("+QUEUED\r\n", request...)
					request = []string{"EXEC"}
					want = "*1 :1 "
				}
				got := c.do(request...) + h.runAsLeader(c)
				if tt.fits && got != want || !tt.fits && strings.Count(got, "OOM ") != 1 {
					t.Errorf("got %q", got)
				}
				if !tt.fits {
					c.expect(":63\r\n", "DBSIZE")
				}
			})
		}
	}
}

func TestScriptThatIsKilledInItsTrialRunChangesNothing(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	h.rep.eng.OnLong(100_000, func(engine.LongScript, bool) engine.Verdict { return engine.Kill })
	got := c.do("EVAL", luaTakeFunction+"take('a', 48) redis.call('incr', 'n') while true do end",
		"0") + h.runAsLeader(c)
	if !strings.HasPrefix(got, "-ERR Script killed") || strings.Count(got, "\n") != 1 {
		t.Errorf("got %q", got)
	}
	c.expect(":63\r\n", "DBSIZE")
}

// After 16 short runs, a script normally starts without a savepoint, so it cannot be rolled back to wait for eviction.
// A script that makes a large write must still be able to wait in later runs.
func TestFrequentScriptWithALargeWriteCanStillWait(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	script := luaTakeFunction + "local n = redis.call('incr', 'n') take(n, 60) redis.call('expire', n, 1000) return n"
	for n := 1; n <= 20; n++ {
		if got := c.do("EVAL", script, "0") + h.runAsLeader(c); strings.TrimSpace(got) != fmt.Sprint(":", n) {
			t.Fatalf("run %d got %q", n, got)
		}
	}
}

func TestTrialRunOfAScriptWithoutASavepointIsUndone(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	script := luaTakeFunction + "if ARGV[1] then take('a', 48) end return redis.call('incr', 'n')"
	for range 20 {
		c.do("EVAL", script, "0")
	}
	if got := c.do("EVAL", script, "0", "large") + h.runAsLeader(c); got != ":21 " {
		t.Errorf("got %q", got)
	}
}

func TestExpensiveCommandsShortenATrialRun(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	h.rep.eng.OnLong(0, func(engine.LongScript, bool) engine.Verdict { return engine.Keep })
	calls := 0
	h.rep.eng.OnScriptCall(func(int, [][]byte) { calls++ })
	script := "while redis.call('exists', 'big') == 0 do redis." + callLarge + " end return 7"
	if got := c.do("EVAL", script, "0") + h.runAsLeader(c); got != ":7 " || calls < 5 || calls > 1000 {
		t.Errorf("got %q after %d commands", got, calls)
	}
}
