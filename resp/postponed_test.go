package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/memory"
)

// A full cache of 64 MB has 40 MB left below its ceiling, so a string of 48 MB needs eviction.
const (
	growLarge  = "SETRANGE big 50331647 x"
	largeReply = ":50331648 "
	callLarge  = "call('setrange','big',50331647,'x')"
)

// fullCache returns a node with 63 keys of 1 MB, of which so many expire. Bloom filters allocate their pages on demand,
// which keeps the tests quick.
func fullCache(t *testing.T, policy string, expiring int) (*harness, *testConn) {
	h := newHarness(t, "--maxmemory", "64mb", "--maxmemory-policy", policy)
	h.rep.eng.OnLong(0, new(engine.Verdicts).Final) // Scripts then get savepoints, as on a real node.
	c := h.dial()
	c.expect(":0\r\n", "DEL", "big") // raises the level
	for i := range 63 {
		addMegabyte(c, fmt.Sprint("old:", i))
		if i < expiring {
			c.expect(":1\r\n", "EXPIRE", fmt.Sprint("old:", i), "1000")
		}
	}
	return h, c
}

func addMegabyte(c *testConn, key string) { c.expect("+OK\r\n", "BF.RESERVE", key, "0.01", "755000") }

// lead runs some turns of a leader, and returns the replies to c in one line.
func (h *harness) lead(c *testConn) string {
	for range 8 {
		h.rest(c)
		h.srv.EvictKeys()
	}
	h.rest(c)
	return strings.ReplaceAll(c.got(), "\r\n", " ")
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
			c.sendAll(tt.requests)
			if got := h.lead(c); got != tt.want || h.srv.stats.Errors > 0 {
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
			c.sendAll(tt.requests + "|DBSIZE")
			c.sock.in = []byte(strings.ReplaceAll(string(c.sock.in), "\x00", " ")) // sendAll splits words at blanks
			if got := h.lead(c); !strings.Contains(got, "OOM ") || !strings.HasSuffix(got, " :63 ") {
				t.Errorf("got %q", got)
			}
			c.expect(":63\r\n", "DBSIZE")
		})
	}
}

// Other clients are served during the wait, and cannot use up the room. Later writes of the same client wait.
func TestRoomIsKeptForAPostponedWrite(t *testing.T) {
	h, c := fullCache(t, "allkeys-lrm", 0)
	other := h.dial()
	c.sendAll(growLarge)
	h.rest(c)
	c.sendAll("DEL big")
	h.rest(c)
	h.srv.writes.isRetrying = true // stands for a slow follower
	for i := range 60 {
		addMegabyte(other, fmt.Sprint("new:", i))
		h.lead(other)
	}
	h.srv.writes.isRetrying = false
	h.commitAll(c)
	if got := c.got(); got != ":50331648\r\n:1\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestPostponedWriteIsRefusedIfNothingIsEvicted(t *testing.T) {
	h, c := fullCache(t, "allkeys-lru", 0)
	c.sendAll(growLarge + "|INCR n")
	for range 20 {
		h.commitAll(c)
		h.now.Mono += memory.StallTime
	}
	if got := h.lead(c); !strings.HasPrefix(got, "-OOM ") || !strings.HasSuffix(got, " :1 ") {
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
	if got := h.lead(c); !strings.HasPrefix(got, "-NOPERM ") {
		t.Errorf("got %q", got)
	}
}

func TestPostponedWriteInsideOnceRunsOnce(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	request := "ONCE " + strings.Fields(c.do("ONCE", "NEW"))[1] + " 1 BF.RESERVE big 0.01 36000000"
	c.sendAll(request + "|" + request)
	if got := h.lead(c); got != "+OK +OK " {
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
	if got := h.lead(c); got != ":1 " {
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
			h.rep.atOnce = false
			c.sendAll(growLarge + "|PUBLISH news written|BLPOP jobs 0")
			h.rest(c)
			leave(h, c)
			h.commitAll(subscriber)
			h.rep.atOnce = true
			if got := h.lead(subscriber); got != "" || !c.sock.closed || len(h.srv.writes.postponed) > 0 {
				t.Errorf("the subscriber got %q, the socket is closed: %v, and %d batches wait", got, c.sock.closed,
					len(h.srv.writes.postponed))
			}
			other.expect(":0\r\n", "EXISTS", "big")
			other.expect(":1\r\n", "LLEN", "jobs")
		})
	}
}

// A second batch is in flight when the first is postponed. Only the client whose write lacks room waits for eviction.
func TestBatchesInFlightKeepTheirOrderBehindAPostponedWrite(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	other := h.dial()
	h.rep.atOnce = false
	for _, requests := range [][2]string{{growLarge, "SETRANGE k 0 a"}, {"DEL big|EXISTS big", "APPEND k b|STRLEN k"}} {
		c.sendAll(requests[0])
		other.sendAll(requests[1])
		h.rest(c, other)
	}
	if len(h.rep.queue) != 2 {
		t.Fatalf("%d batches are in flight, want 2", len(h.rep.queue))
	}
	h.commitAll(c, other)
	if got := other.got() + c.got(); got != ":1\r\n:2\r\n:2\r\n" {
		t.Errorf("got %q before eviction", got)
	}
	h.rep.atOnce = true
	if got := h.lead(c); got != largeReply+":1 :0 " {
		t.Errorf("got %q", got)
	}
}

// A client library closes its connection after a timeout, and repeats the write on another connection.
func TestEvictionForAPostponedWriteEndsWithItsClient(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	c.expect("", strings.Fields(growLarge)...)
	c.kill()
	again := h.dial()
	h.lead(again)
	again.expect(":63\r\n", "DBSIZE")
	again.sendAll(growLarge)
	if got, evicted := h.lead(again), h.rep.eng.Stats().EvictedKeys; got != largeReply || evicted > 50 {
		t.Errorf("got %q, and %d keys of 1 MB were evicted for 48 MB", got, evicted)
	}
}

// abandonedWrite returns a full cache with a postponed write that is neither retried nor withdrawn, as after the crash
// of the write's node, and another client.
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
			h.lead(again)
		}
		again.sendAll(growLarge)
		if got, evicted := h.lead(again), h.rep.eng.Stats().EvictedKeys; got != largeReply || evicted > 50 {
			t.Errorf("got %q, and %d keys of 1 MB were evicted for 48 MB", got, evicted)
		}
	}
}

func TestRoomForAnAbandonedWriteIsSoonGivenUp(t *testing.T) {
	h, other := abandonedWrite(t)
	h.lead(other)
	before := h.rep.eng.Stats().EvictedKeys
	h.now.UnixMs += 3_001
	for i := range 10 {
		addMegabyte(other, fmt.Sprint("new:", i))
	}
	h.lead(other)
	if before < 10 || h.rep.eng.Stats().EvictedKeys != before {
		t.Errorf("the evicted keys have grown from %d to %d", before, h.rep.eng.Stats().EvictedKeys)
	}
}

func TestLargeWritesThatFillAnEmptyCacheWaitForRoom(t *testing.T) {
	h := newHarness(t, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")
	c := h.dial()
	c.expect(":0\r\n", "DEL", "a")
	for i := range 3 {
		c.sendAll(fmt.Sprint("BF.RESERVE large-filter:", i, " 0.01 36000000"))
	}
	if got := h.lead(c); got != "+OK +OK +OK " {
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
	if got := h.lead(clients[0]); got != ":1 " {
		t.Errorf("got %q", got)
	}
}

// loseRoom postpones a write, lets another client take its room so many times, and returns the reply to the write.
func loseRoom(t *testing.T, times int) string {
	h, c := fullCache(t, "allkeys-lru", 0)
	other := h.dial()
	c.expect("", "BF.RESERVE", "big", "0.01", "36000000")
	h.rep.atOnce = false
	for i := range times {
		// The other write follows the eviction in the log, but is applied only after the retry was proposed.
		h.srv.EvictKeys()
		h.rest(c)
		other.sendAll(fmt.Sprint("BF.RESERVE new:", i, " 0.01 45000000"))
		h.rest(other)
		if err := h.rep.applyOne(); err != nil {
			t.Fatal(err)
		}
		h.commitAll(c, other)
		if got := other.got(); got != "+OK\r\n" {
			t.Fatalf("got %q in round %d", got, i)
		}
		if got := c.got(); got != "" {
			return got
		}
	}
	h.rep.atOnce = true
	return h.lead(c)
}

func TestWriteWhoseRoomIsAlwaysTakenIsRefused(t *testing.T) {
	if got := loseRoom(t, 128); !strings.HasPrefix(got, "-OOM ") {
		t.Errorf("got %q", got)
	}
}

func TestWriteWhoseRoomIsTakenManyTimesStillRuns(t *testing.T) {
	if got := loseRoom(t, 100); got != "+OK " {
		t.Errorf("got %q", got)
	}
}
