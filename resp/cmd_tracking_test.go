package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/relay"
)

func TestTrackingMatchesRedis(t *testing.T) {
	compareTranscript(t, startOracle(t), 3, `
		A> CLIENT GETREDIR
		A> CLIENT TRACKINGINFO
		A> CLIENT CACHING YES
		A> CLIENT TRACKING
		A> CLIENT TRACKING x
		A> CLIENT TRACKING on x
		A> CLIENT TRACKING on REDIRECT
		A> CLIENT TRACKING on REDIRECT x
		A> CLIENT TRACKING on REDIRECT 12345
		A> CLIENT TRACKING on PREFIX a
		A> CLIENT TRACKING on BCAST OPTIN
		A> CLIENT TRACKING on OPTIN OPTOUT
		A> CLIENT TRACKING on BCAST PREFIX ab PREFIX a
		A> CLIENT TRACKING on
		A> CLIENT GETREDIR
		A> CLIENT TRACKINGINFO
		A> CLIENT TRACKING on BCAST
		A> CLIENT CACHING YES
		A> CLIENT CACHING NO
		A> GET a
		B> SET a 1
		B> SET a 2
		A> GET a
		A> GET a
		A> SET a 3
		B> SET a 3
		A> MGET a b c
		B> MSET a 1 b 2
		B> DEL c
		A> EXISTS a
		A> TTL a
		B> EXPIRE a 100
		A> HGETALL h
		B> HSET h f v
		A> TYPE h
		B> RENAME h g
		A> GET z
		B> FLUSHDB
		B> SET z 1
		A> GET z
		B> FLUSHALL
		A> GETSET z 1
		B> SET z 2
		A> MULTI
		A> GET z
		A> GET y
		A> EXEC
		B> SET z 1
		B> SET y 1
		A> MULTI
		A> GET z
		A> SET other 1
		A> EXEC
		B> SET z 3
		A> EVAL return{redis.call('set',KEYS[1],1)} 2 s1 s2
		B> MSET s1 2 s2 2
		A> EVAL return{redis.call('get',KEYS[2]),redis.call('get',KEYS[1])} 2 s1 s2
		B> MSET s1 2 s2 2
		B> MSET s1 2 s2 2
		A> MULTI
		A> EVAL return{redis.call('exists',KEYS[1])} 1 s1
		A> EXEC
		B> DEL s1
		A> CLIENT TRACKING off
		A> CLIENT TRACKING on OPTIN
		B> DEL s4
		A> EVAL return{redis.call('exists',KEYS[1])} 1 s2
		B> DEL s2
		A> CLIENT CACHING YES
		A> EVAL return{redis.call('exists',KEYS[1])} 1 s4
		B> DEL s4
		A> CLIENT TRACKING off
		A> CLIENT TRACKING on
		A> GET t
		A> CLIENT TRACKING off
		B> SET t 1
		A> CLIENT TRACKINGINFO
		A> CLIENT TRACKING on NOLOOP
		A> CLIENT TRACKINGINFO
		A> GET n
		A> SET n 1
		B> SET n 2
		A> GET n
		B> SET n 3
		A> CLIENT TRACKING on OPTIN
		A> CLIENT TRACKING on OPTOUT
		A> CLIENT TRACKINGINFO
		A> GET o
		B> SET o 1
		A> CLIENT CACHING YES
		A> CLIENT TRACKINGINFO
		A> GET o
		B> SET o 2
		A> GET o
		B> SET o 3
		A> CLIENT CACHING YES
		A> MULTI
		A> GET o
		A> PTTL o
		A> EXEC
		B> SET o 4
		A> CLIENT CACHING NO
		A> RESET
		A> HELLO 3 SETNAME
		A> CLIENT TRACKING on OPTOUT
		A> CLIENT CACHING NO
		A> CLIENT TRACKINGINFO
		A> GET o
		B> SET o 5
		A> GET o
		B> SET o 6
		A> CLIENT TRACKING off
		A> CLIENT TRACKING on BCAST PREFIX user: PREFIX item:
		A> CLIENT TRACKING on BCAST PREFIX user:1
		A> CLIENT TRACKING on BCAST PREFIX z
		A> CLIENT TRACKINGINFO
		B> SET user:1 x
		B> MSET user:1 x user:2 y other z item:1 1
		B> SET nope 1
		A> SET user:1 y
		A> CLIENT TRACKING on BCAST NOLOOP PREFIX q
		A> SET user:1 y
		B> FLUSHALL
		A> RESET
	`)
}

// A RESP2 client can track keys with one connection, which redirects to its own ID and then subscribes.
func TestTrackingRedirectsToOwnConnection(t *testing.T) {
	const message = "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
	ours := newTranscriptRunner(t)
	id := strings.Trim(ours.step("A", []string{"CLIENT", "ID"})["A"], ":\r\n")
	ours.step("A", []string{"CLIENT", "TRACKING", "ON", "REDIRECT", id, "BCAST"})
	ours.step("A", []string{"SUBSCRIBE", "__redis__:invalidate"})

	if got, want := ours.step("B", []string{"SET", "a", "1"})["A"], message+"*1\r\n$1\r\na\r\n"; got != want {
		t.Errorf("after SET: got %q, want %q", got, want)
	}
	if got, want := ours.step("B", []string{"FLUSHALL"})["A"], message+"$-1\r\n"; got != want {
		t.Errorf("after FLUSHALL: got %q, want %q", got, want)
	}
}

// A client with NOLOOP gets no invalidation for its own write, so it keeps the value that it has read after the write.
func TestTrackingWithNoLoopKeepsAKeyThatIsReadAfterItsWrite(t *testing.T) {
	const invalidation = ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"
	const script = "redis.call('set', 'k', 1) return redis.call('get', 'k')"
	ours := newTranscriptRunner(t)
	session := strings.Fields(ours.step("A", []string{"ONCE", "NEW"})["A"])[1]

	for name, requests := range map[string][][]string{
		"transaction": {{"MULTI"}, {"SET", "k", "1"}, {"GET", "k"}, {"EXEC"}},
		"script":      {{"GET", "k"}, {"EVAL", script, "0"}},
		"ONCE":        {{"GET", "k"}, {"ONCE", session, "1", "EVAL", script, "0"}},
	} {
		ours.step("A", []string{"HELLO", "3"})
		ours.step("A", []string{"CLIENT", "TRACKING", "ON", "NOLOOP"})
		for _, request := range requests {
			if got := ours.step("A", request)["A"]; got[0] == '-' || strings.Contains(got, invalidation) {
				t.Errorf("%s: %s gets %q", name, request[0], got)
			}
		}

		if got := ours.step("B", []string{"SET", "k", "2"})["A"]; got != invalidation {
			t.Errorf("%s: got %q, want %q", name, got, invalidation)
		}
	}
}

// A client in BCAST mode makes every write reach the tracking table. The table must still store only keys that a client
// has read.
func TestTrackingWithNoLoopAddsNoKeyThatIsOnlyWritten(t *testing.T) {
	ours := newTranscriptRunner(t)
	ours.step("B", []string{"HELLO", "3"})
	ours.step("B", []string{"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "other:"})
	for _, request := range []string{"HELLO 3", "CLIENT TRACKING ON NOLOOP", "MULTI", "MSET a 1 b 2", "GET a", "EXEC"} {
		ours.step("A", strings.Fields(request))
	}

	if got := ours.step("A", []string{"INFO", "stats"})["A"]; !strings.Contains(got, "tracking_total_keys:1\r\n") {
		t.Errorf("the table does not hold exactly the key that was read: %q", got)
	}
}

// Invalidations are redirected to a RESP2 connection, which later unsubscribes and disconnects. Every reply must match
// Redis.
func TestTrackingRedirectLikeRedis(t *testing.T) {
	redis := startOracle(t)
	theirs := &oracleTranscriptRunner{o: redis, conns: map[string]*oracleConn{}}
	defer theirs.close()
	ours := newTranscriptRunner(t)
	both := func(name string, words ...string) {
		t.Helper()
		want, got := theirs.step(name, words), ours.step(name, words)
		for c := range want {
			if want[c] != got[c] {
				t.Errorf("%s> %v: %s receives\n got %q\nwant %q", name, words, c, got[c], want[c])
			}
		}
	}
	id := func(answers map[string]string) string { return strings.Trim(answers["R"], ":\r\n") }
	redisID, ourID := id(theirs.step("R", []string{"CLIENT", "ID"})), id(ours.step("R", []string{"CLIENT", "ID"}))
	both("R", "SUBSCRIBE", "__redis__:invalidate")
	theirs.step("A", []string{"CLIENT", "TRACKING", "ON", "REDIRECT", redisID})
	ours.step("A", []string{"CLIENT", "TRACKING", "ON", "REDIRECT", ourID})
	both("A", "GET", "a")
	both("B", "SET", "a", "1")
	both("A", "GET", "a")
	both("B", "FLUSHALL")
	both("A", "GET", "a")
	both("R", "UNSUBSCRIBE")
	both("B", "SET", "a", "2")
	both("A", "GET", "a")
	both("R", "QUIT")
	// redis-server frees the connection as soon as it has sent the reply to QUIT, so the following steps already find
	// the redirect target gone.
	delete(theirs.conns, "R")
	delete(ours.conns, "R")
	both("B", "SET", "a", "3")
	both("A", "CLIENT", "TRACKING", "off")
	both("A", "CLIENT", "TRACKINGINFO")
}

func invalidationPush(keys ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, ">2\r\n$10\r\ninvalidate\r\n*%d\r\n", len(keys))
	for _, k := range keys {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(k), k)
	}
	return b.String()
}

func TestTrackingInvalidatesExpiredKeys(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("HELLO", "3")
	c.do("CLIENT", "TRACKING", "ON", "NOLOOP")
	c.do("SET", "a", "1", "PX", "100")
	c.do("GET", "a")
	h.rep.unixMs += 200
	other := h.dial()
	other.do("SET", "b", "1") // This entry advances the engine's clock, so the tracked key expires.
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != invalidationPush("a") {
		t.Errorf("got %q", got)
	}
}

// A node does not know which keys a restored snapshot has changed, so it invalidates all keys of tracking clients.
func TestSnapshotRestoreInvalidatesTrackedKeys(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("HELLO", "3")
	c.do("CLIENT", "TRACKING", "ON")
	c.do("GET", "a")
	h.srv.Restored()
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != ">2\r\n$10\r\ninvalidate\r\n_\r\n" {
		t.Errorf("got %q", got)
	}
}

// A read that waits for its ReadIndex round is tracked when it runs, so a write that is applied afterwards invalidates
// the key.
func TestDelayedReadIsTrackedWhenItRuns(t *testing.T) {
	h := newHarness(t)
	c, w := h.dial(), h.dial()
	c.do("HELLO", "3")
	c.do("CLIENT", "TRACKING", "ON")
	h.rep.completesAtOnce = false
	c.send("GET", "a")
	w.send("SET", "a", "1")
	h.turn(c, w)
	h.rep.completeReadRound()
	h.turn(c, w)
	if got := c.takeOutput(); got != "_\r\n" {
		t.Fatalf("GET answers %q", got)
	}
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.turn(c, w)
	if got := c.takeOutput(); got != invalidationPush("a") {
		t.Errorf("got %q", got)
	}
}

func TestTrackingTableIsBounded(t *testing.T) {
	h := newHarness(t, "--tracking-table-max-keys", "10")
	c := h.dial()
	c.do("HELLO", "3")
	c.do("CLIENT", "TRACKING", "ON")
	pushed := 0
	for i := range 50 {
		pushed += strings.Count(c.do("GET", fmt.Sprint(i)), "invalidate")
		if n := h.srv.pushes.tracking.Keys(); n > 10 {
			t.Fatalf("%d keys are tracked", n)
		}
	}
	if pushed != 40 {
		t.Errorf("%d invalidations, want 40", pushed)
	}
	h.dial().do("CONFIG", "SET", "tracking-table-max-keys", "4")
	h.runUntilIdle(c)
	if n := strings.Count(c.takeOutput(), "invalidate"); n != 6 {
		t.Errorf("%d invalidations as the table shrinks, want 6", n)
	}
}

func TestTrackingTableIsBoundedAfterAKilledScript(t *testing.T) {
	h := newHarness(t, "--tracking-table-max-keys", "10")
	h.rep.eng.OnLong(100_000, func(engine.LongScript, bool) engine.Verdict { return engine.Kill })
	c := h.dial()
	c.do("DEL", "n") // The first write raises the feature level.
	c.do("HELLO", "3")
	c.do("CLIENT", "TRACKING", "ON")
	script := "redis.call('incr', 'n') for i = 1, 50 do redis.call('get', 'k' .. i) end while true do end"
	if got := c.do("EVAL", script, "0"); !strings.Contains(got, "Script killed") {
		t.Fatalf("got %q", got)
	}
	if n := h.srv.pushes.tracking.Keys(); n != 10 {
		t.Errorf("%d keys are tracked, want 10", n)
	}
}

// 1,000 clients read the same key and disconnect. The tracking table must not keep an item for each of them.
func TestTrackingForgetsDisconnectedClients(t *testing.T) {
	h := newHarness(t)
	stays := h.dial()
	stays.do("HELLO", "3")
	stays.do("CLIENT", "TRACKING", "ON")
	stays.do("GET", "hot")
	for range 1000 {
		c := h.dial()
		c.do("HELLO", "3")
		c.do("CLIENT", "TRACKING", "ON")
		c.do("GET", "hot")
		c.Closed()
	}
	if n := h.srv.pushes.tracking.Items(); n > 20 {
		t.Errorf("%d clients of one key are remembered, one is there", n)
	}
	if h.srv.pushes.tracking.Clients() != 1 {
		t.Errorf("%d clients", h.srv.pushes.tracking.Clients())
	}
	stays.do("CLIENT", "TRACKING", "OFF")
	if tr := h.srv.pushes.tracking; tr.Keys()+tr.Items()+tr.Clients() != 0 {
		t.Errorf("%d keys, %d items, %d clients are left", tr.Keys(), tr.Items(), tr.Clients())
	}
}

// The server buffers a bounded number of invalidations for a client that does not read. When the client reads again, it
// gets one invalidation of all keys in place of the dropped ones.
func TestSlowTrackingClientGetsFullInvalidation(t *testing.T) {
	h := newHarness(t)
	c, w := h.dial(), h.dial()
	c.do("HELLO", "3")
	c.do("CLIENT", "TRACKING", "ON", "BCAST")
	c.sock.writeCapacity = 0
	key := strings.Repeat("k", 10000)
	for i := range 500 {
		w.do("SET", fmt.Sprint(key, i), "x")
	}
	if n := c.out.Len(); n > unsentInvalidationsMax+20000 {
		t.Errorf("%d bytes are kept", n)
	}
	if c.life.Is(flow.Closed) {
		t.Fatal("it was closed")
	}
	c.sock.writeCapacity = -1
	h.runUntilIdle(c)
	got := c.takeOutput()
	if !strings.HasSuffix(got, ">2\r\n$10\r\ninvalidate\r\n_\r\n") || strings.Count(got, "_\r\n") != 1 {
		t.Errorf("at the end it was not told: %q", got[max(0, len(got)-100):])
	}
	w.do("SET", "a", "1")
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != invalidationPush("a") {
		t.Errorf("then: %q", got)
	}
}

func TestTrackingBroadcastMergesTheInvalidationsOfOneTurn(t *testing.T) {
	h := newHarness(t)
	c, quiet, w := h.dial(), h.dial(), h.dial()
	for _, x := range []*testConn{c, quiet} {
		x.do("HELLO", "3")
		x.do("CLIENT", "TRACKING", "ON", "BCAST", "NOLOOP", "PREFIX", "a", "PREFIX", "b")
	}
	for _, words := range [][]string{{"SET", "a1", "1"}, {"SET", "b1", "1"}, {"SET", "a1", "2"}, {"SET", "z", "1"}} {
		w.send(words...)
	}
	c.send("SET", "a2", "1")
	c.send("SET", "a1", "1")
	h.runUntilIdle(c, quiet, w)
	if got, want := quiet.takeOutput(), invalidationPush("a2", "a1")+invalidationPush("b1"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := c.takeOutput(), "+OK\r\n+OK\r\n"+invalidationPush("a1")+invalidationPush("b1"); got != want {
		t.Errorf("the writer: got %q, want %q", got, want)
	}
}

// The server tracks the keys that a script reads, not the keys that it declares, as Redis does since 7.2.
func TestTrackingCoversKeysReadByScripts(t *testing.T) {
	k := newTranscriptRunner(t)
	k.step("A", []string{"HELLO", "3"})
	k.step("A", []string{"CLIENT", "TRACKING", "on"})
	for _, command := range []string{"EVAL", "EVAL_RO"} { // EVAL_RO runs as a read, without a log entry.
		k.step("A", []string{command, "return redis.call('get', 'read')", "1", "declared"})
		if got := k.step("B", []string{"SET", "declared", "1"})["A"]; got != "" {
			t.Errorf("%s: got %q for a key that was not read", command, got)
		}
		got := k.step("B", []string{"SET", "read", "1"})["A"]
		if want := ">2\r\n$10\r\ninvalidate\r\n*1\r\n$4\r\nread\r\n"; got != want {
			t.Errorf("%s: got %q", command, got)
		}
	}
}

func TestTrackingTableShrinksAtOnce(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Level = engine.Level
	reader, admin := h.dial(), h.dial()
	reader.do("HELLO", "3")
	reader.do("CLIENT", "TRACKING", "on")
	reader.do("MGET", "a", "b")
	admin.expect("+OK\r\n", "CONFIG", "SET", "tracking-table-max-keys", "1")
	h.runUntilIdle(reader)
	if got, want := reader.takeOutput(), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTrackingRedirectToAnotherNodeExplainsTheError(t *testing.T) {
	const missing = "-ERR The client ID you want redirect to does not exist"
	c := newLinkedNodes(t, 2).nodes[0].dial()

	c.expect(missing+" on this node: the ID is from another node. Keep both connections on one node, "+
		"or use RESP3 without REDIRECT\r\n", "CLIENT", "TRACKING", "ON", "REDIRECT", "77002")
	for _, id := range []string{"77001", "77003", "0", "-1"} {
		c.expect(missing+"\r\n", "CLIENT", "TRACKING", "ON", "REDIRECT", id)
	}
	c.expect(":-1\r\n", "CLIENT", "GETREDIR")
}

// A transaction that lacks memory is rolled back with its pushes. Those of the earlier operations in the entry must
// still reach the clients of a node that has not proposed the entry.
func TestRefusedTransactionKeepsThePushesOfEarlierWrites(t *testing.T) {
	proposer, other := newHarness(t, "--maxmemory", "20mb"), newHarness(t, "--maxmemory", "20mb")
	cache := other.dialTracking()
	cache.do("MGET", "k", "undone")
	cache.do("SUBSCRIBE", "c")

	proposer.rep.keepLog = true
	proposer.rep.index = other.rep.index
	c := proposer.dial()
	c.expect(":0\r\n", "DEL", "big") // The first write raises the feature level.
	c.sendLines("SET k new", "EVAL redis.call('PUBLISH','c','m') 0",
		"MULTI", "SET undone 1", "SETRANGE big 100000000 x", "EXEC")
	proposer.runUntilIdle(c)
	if got := c.takeOutput(); !strings.HasPrefix(got, "+OK") || !strings.Contains(got, "-EXECABORT") {
		t.Fatalf("the writer gets %q", got)
	}

	for _, entry := range proposer.rep.log {
		if err := other.rep.eng.Apply(entry, other.srv.Foreign()); err != nil {
			t.Fatal(err)
		}
	}
	other.runUntilIdle(cache)
	want := invalidationPush("k") + ">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n"
	if got := cache.takeOutput(); got != want {
		t.Errorf("the other node's client gets %q, want %q", got, want)
	}
}

// NOLOOP omits only a client's own changes. The change that a blocked call makes belongs to the client of that call.
func TestNoLoopReportsTheChangeOfAServedCall(t *testing.T) {
	for _, elements := range []int{1, engine.ShortRead + 1} { // The reply from a long list is buffered.
		h := newHarness(t)
		cache, worker := h.dialTracking("NOLOOP"), h.dial()
		cache.expect(":0\r\n", "LLEN", "active")
		worker.expectBlocks("BLMOVE", "jobs", "active", "LEFT", "RIGHT", "0")

		got := cache.do(strings.Fields("RPUSH jobs" + strings.Repeat(" j", elements))...)
		if want := fmt.Sprintf(":%d\r\n", elements) + invalidationPush("active"); got != want {
			t.Errorf("BLMOVE has changed the list, and the client gets %q, want %q", got, want)
		}
	}
}

// More keys expire than an entry removes in advance, so the client's own command comes across an expired key.
func TestNoLoopReportsAnExpiryThatTheOwnCommandFinds(t *testing.T) {
	h := newHarness(t)
	cache, writer := h.dialTracking("NOLOOP"), h.dial()
	writer.do("EVAL", "for i = 1, 5000 do redis.call('SET', i, 'v', 'PX', 50) end", "0")
	writer.expect("+OK\r\n", "SET", "k", "v", "PX", "100")
	cache.expect("$1\r\nv\r\n", "GET", "k")

	h.rep.unixMs += 200
	cache.expect(":0\r\n"+invalidationPush("k"), "COPY", "k", "other")
}

// A snapshot replaces a suspended entry of the client. The changes of later entries are not that client's own.
func TestNoLoopReportsTheChangesAfterAnAbandonedEntry(t *testing.T) {
	h := newHarness(t, "--close-clients-when-unavailable", "no")
	cache := h.dialTracking("NOLOOP")
	h.rep.completesAtOnce = false
	cache.expect("", "SET", "own", "1")

	batch := h.rep.proposed[0]
	batch.Reply(0)
	h.srv.Suspend(batch, false)
	h.srv.Abandon()
	h.rep.failOldest(ErrUncertain)
	h.srv.CaughtUp()
	h.srv.Restored()
	h.rep.completesAtOnce = true
	cache.expect("-"+string(errUncertain)+"\r\n"+allKeysPush+"_\r\n", "GET", "k")

	h.applyFromNode(7, "SET", "k", "new")
	cache.expect(invalidationPush("k")+"+PONG\r\n", "PING")
}

// The node is cut off while a transaction is suspended. The keys that the transaction has read must stay
// tracked, because its reply follows the invalidation of all keys.
func TestIsolationKeepsTheKeysOfASuspendedTransactionTracked(t *testing.T) {
	h := newHarness(t)
	cache := h.dialTracking()
	h.srv.pushes.relay.unreachable = func() bool { return true }
	h.onSuspend(func() {
		for range relay.PatienceTicks + 1 {
			h.srv.pushes.relay.watchIsolation(false)
		}
	})

	cache.sendLines("MULTI", "GET k", "SET other 1")
	h.runUntilIdle(cache)
	if got := cache.do("EXEC"); !strings.HasSuffix(got, allKeysPush+"*2\r\n_\r\n+OK\r\n") {
		t.Fatalf("got %q", got)
	}
	h.rep.eng.OnPause(0, nil)
	h.srv.CaughtUp()

	h.applyFromNode(7, "SET", "k", "new")
	cache.expect(invalidationPush("k")+"+PONG\r\n", "PING")
}
