package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// newSearchHarness returns a server with 3000 hashes, and an index over them that is not built yet.
func newSearchHarness(t *testing.T) (*harness, *backgroundJobs) {
	h, b := newBackgroundHarness(t)
	c := h.dial()
	c.expect("$-1\r\n", "EVAL", "for i = 1, 3000 do redis.call('HSET', 'd:' .. i, 'n', i) end", "0")
	c.expect("+OK\r\n", strings.Fields("FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC")...)
	return h, b
}

// A query waits until its index is built, also in a pipeline or a transaction. Other clients do not wait.
func TestQueryWaitsForIndex(t *testing.T) {
	h, b := newSearchHarness(t)
	c, multi, other := h.dial(), h.dial(), h.dial()
	c.send("HSET", "d:0", "n", "0")
	c.send("FT.SEARCH", "i", "*", "LIMIT", "0", "0")
	c.send("ECHO", "after")
	h.runUntilIdle(c)
	for _, line := range []string{"MULTI", "FT.SEARCH i * LIMIT 0 0", "EXISTS d:1", "EXEC"} {
		multi.send(strings.Fields(line)...)
	}
	h.runUntilIdle(multi)
	if got := c.takeOutput() + multi.takeOutput(); got != ":1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n" || len(*b) != 0 {
		t.Fatalf("before the index is complete: %q, %d beside", got, len(*b))
	}
	other.expect(":2\r\n", "DEL", "d:1", "d:999")
	for h.srv.engine().Maintain(16) {
	}
	for h.runUntilIdle(c); len(*b) > 0; h.runUntilIdle(c) {
		run := (*b)[0]
		*b = (*b)[1:]
		run()
	}
	if got := c.takeOutput() + multi.takeOutput(); got != "*1\r\n:2999\r\n$5\r\nafter\r\n*2\r\n*1\r\n:2999\r\n:0\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestQueryStopsWaitingForIndex(t *testing.T) {
	h, _ := newSearchHarness(t)
	c, other := h.dial(), h.dial()
	c.send("FT.SEARCH", "i", "*")
	h.runUntilIdle(c)
	h.now.Mono += indexWaitMax
	h.runUntilIdle(c)
	if got := c.takeOutput(); !strings.HasPrefix(got, "-LOADING The index is still being built") {
		t.Errorf("got %q", got)
	}
	c.send("FT.SEARCH", "i", "*")
	h.runUntilIdle(c)
	other.expect("+OK\r\n", "FT.DROPINDEX", "i")
	h.runUntilIdle(c)
	if len(h.srv.backgroundReads.awaitingIndex) != 0 {
		t.Error("a query waits for an index that is gone")
	}
}

// A user needs permission for all key prefixes of an index, whether the command runs directly, in a script or in a
// transaction.
func TestSearchFollowsACL(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	for _, line := range []string{
		"FT.CREATE mine PREFIX 2 a: b: SCHEMA t TAG", "FT.CREATE more PREFIX 2 a: c: SCHEMA t TAG",
		"FT.CREATE all SCHEMA t TAG", "FT.ALIASADD alias more", "ACL SETUSER u on nopass ~a* %R~b:* ~c:? +@all",
		"ACL SETUSER none on nopass ~* +@all -@search",
	} {
		admin.expect("+OK\r\n", strings.Fields(line)...)
	}
	const denied = "-NOPERM User does not have the required permissions to query the index\r\n"
	c.expect("+OK\r\n", "AUTH", "u", "x")
	c.expect("*1\r\n:0\r\n", "FT.SEARCH", "mine", "*")
	for _, line := range []string{
		"FT.SEARCH more *", "FT.SEARCH all *", "FT.SEARCH alias *", "FT.INFO more", "FT.TAGVALS more t",
		"FT.EXPLAIN more *", "FT.DROPINDEX more", "FT.DROPINDEX mine DD", "FT.DROP mine", "FT.ALIASDEL alias",
		"FT.ALIASUPDATE alias mine", "FT.ALIASADD other more", "FT.ALTER more SCHEMA ADD n NUMERIC",
	} {
		words := strings.Fields(line)
		c.expect(denied, words...)
		c.expect(denied, append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, words...)...)
		c.expect("+OK\r\n", "MULTI")
		c.expect("+QUEUED\r\n", words...)
		c.expect("*1\r\n"+denied, "EXEC")
	}
	admin.expect("*1\r\n:0\r\n", "FT.SEARCH", "more", "*")
	c.expect("+OK\r\n", "FT.DROPINDEX", "mine")
	c.expect("+OK\r\n", "AUTH", "none", "x")
	c.expect("-NOPERM User none has no permissions to run the 'ft.search' command\r\n", "FT.SEARCH", "all", "*")
}

func TestJSONAndSearchACLCategoriesAreEnforced(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", strings.Fields("FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC")...)
	for _, user := range []struct {
		rules        string
		json, search bool
		writes       bool
	}{
		{"+@json", true, false, true}, {"+@search", false, true, true},
		{"+@all -@write", true, true, false}, {"+@read", true, true, false},
	} {
		admin.expect("+OK\r\n", strings.Fields("ACL SETUSER u reset on nopass ~* "+user.rules)...)
		c.expect("+OK\r\n", "AUTH", "u", "x")
		try := func(may bool, line, reply string) {
			t.Helper()
			words := strings.Fields(line)
			if !may {
				reply = fmt.Sprintf("-NOPERM User u has no permissions to run the '%s' command", words[0])
			}
			c.expect(reply+"\r\n", words...)
		}
		try(user.json, "json.get none", "$-1")
		try(user.json && user.writes, "json.set k $ {}", "+OK")
		try(user.json && user.writes, "json.del k", ":1")
		try(user.search, "ft.search i *", "*1\r\n:0")
		try(user.search && user.writes, "ft.create j SCHEMA t TAG", "+OK")
		try(user.search && user.writes, "ft.aliasadd a j", "+OK")
		try(user.search && user.writes, "ft.dropindex j DD", "+OK")
	}
}

func TestSearchConfigAppliesToAllNodes(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Level = 2 // From level 2 on, settings are replicated to all nodes.
	c := h.dial()
	c.expect("+OK\r\n", strings.Fields("FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC")...)
	c.expect("+OK\r\n", "JSON.SET", "k", "$", `{"n":1}`)
	for dialect, n := range map[string]string{"1": "1", "3": "[1]"} {
		c.expect("+OK\r\n", "FT.CONFIG", "SET", "default_dialect", dialect)
		c.expect("*1\r\n*2\r\n+DEFAULT_DIALECT\r\n$1\r\n"+dialect+"\r\n", "FT.CONFIG", "GET", "DEFAULT_DIALECT")
		const hit = "*3\r\n:1\r\n$1\r\nk\r\n*2\r\n$1\r\nn\r\n$%d\r\n%s\r\n"
		c.expect(fmt.Sprintf(hit, len(n), n), "FT.SEARCH", "i", "*", "RETURN", "1", "n")
		c.expect(fmt.Sprintf(hit, 1, "1"), "FT.SEARCH", "i", "*", "RETURN", "1", "n", "DIALECT", "2")
	}
	c.expect("*0\r\n", "FT.CONFIG", "GET", "nothing")
	c.expect("-Invalid option\r\n", "FT.CONFIG", "SET", "nothing", "1")
	c.expect("+OK\r\n", "FT.CONFIG", "SET", "MAXEXPANSIONS", "5000")
	c.expect("*1\r\n*2\r\n+MAXPREFIXEXPANSIONS\r\n$4\r\n5000\r\n", "FT.CONFIG", "GET", "MAXPREFIXEXPANSIONS")
	c.expect("+OK\r\n", "FT.CONFIG", "SET", "MAXSEARCHRESULTS", "1000000")
	c.expect("-Not modifiable at runtime\r\n", "FT.CONFIG", "SET", "MAXSEARCHRESULTS", "1")
}

func TestSearchMinPrefix(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Level = 2 // From level 2 on, settings are replicated to all nodes.
	c := h.dial()
	c.expect("+OK\r\n", strings.Fields("FT.CREATE i SCHEMA w TEXT t TAG")...)
	c.expect(":2\r\n", "HSET", "k", "w", "fox", "t", "red")
	for _, least := range []int{2, 3, 1} {
		if least != 2 { // The first round tests the default of 2.
			c.expect("+OK\r\n", "FT.CONFIG", "SET", "MINPREFIX", fmt.Sprint(least))
		}
		c.expect(fmt.Sprintf("*1\r\n*2\r\n+MINPREFIX\r\n$1\r\n%d\r\n", least), "FT.CONFIG", "GET", "MINPREFIX")
		for query, length := range map[string]int{"f*": 1, "*x": 1, "@t:{r*}": 1, "fo*": 2, "@t:{re*}": 2, "fox*": 3} {
			want := "*1\r\n:1\r\n"
			if length < least {
				want = "*1\r\n:0\r\n"
			}
			c.expect(want, "FT.SEARCH", "i", query, "LIMIT", "0", "0")
		}
	}
	c.expect("*3\r\n:1\r\n$1\r\nk\r\n*2\r\n$1\r\nw\r\n$10\r\n<b>fox</b>\r\n",
		strings.Fields("FT.SEARCH i f* RETURN 1 w HIGHLIGHT")...)
}

// The write behind the transaction would force the transaction to take its view before the index is built.
func TestSearchCommandInATransactionWaitsForEarlierRequests(t *testing.T) {
	h, _ := newSearchHarness(t)
	c := h.dial()
	h.rep.completesAtOnce = false
	c.sendLines("SET k 1", "MULTI", "FT.INFO i", "EXEC", "SET k 2")
	h.turn(c)
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	if got := string(wire.Ask(h.rep.eng, 0, "GET", "k")); got != "$1\r\n1\r\n" {
		t.Errorf("the later write has entered the log before the transaction has run: k is %q", got)
	}
}

// A transaction with a session command takes its view at once, where a query would build a private copy of the index.
func TestQueryBesideASessionCommandFailsDuringTheBuild(t *testing.T) {
	h, b := newSearchHarness(t)
	c := h.dial()
	for _, want := range []string{"-" + string(engine.ErrIndexing) + "\r\n", "*1\r\n:3000\r\n"} {
		c.sendLines("MULTI", "PING", "FT.SEARCH i * LIMIT 0 0", "EXISTS d:1", "EXEC")
		h.runUntilIdle(c)
		b.runAll(h, c)
		if got := c.takeOutput(); !strings.HasSuffix(got, "*3\r\n+PONG\r\n"+want+":1\r\n") {
			t.Errorf("got %q, want the query's reply %q", got, want)
		}
		for h.srv.engine().Maintain(16) {
		}
	}
}
