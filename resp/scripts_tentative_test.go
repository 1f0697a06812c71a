package resp

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

const incrScript = "return redis.call('incr', KEYS[1])"

// trainScript calls a script until the node expects it only to read. It returns a request for the same script that
// runs body instead.
func (c *testConn) trainScript(body string) []string {
	c.h.t.Helper()
	c.h.rep.eng.OnLong(0, func(engine.LongScript, bool) engine.Verdict { return engine.Keep })
	script := "if ARGV[1] == 'read' then return redis.call('exists', 'absent') end " + body
	read := []string{"EVAL", script, "1", "n", "read"}
	if _, entries := c.exchange(read, read, read, read, read, read); entries != 4 {
		c.h.t.Fatalf("six reading calls take %d entries, want 4", entries)
	}
	return []string{"EVAL", script, "1", "n", "run"}
}

// startTriedScript sends a request, and leaves it waiting for its ReadIndex round.
func (c *testConn) startTriedScript(request []string) {
	c.h.t.Helper()
	c.h.rep.completesAtOnce = false
	if got := c.do(request...); got != "" || !c.isTryingScript() {
		c.h.t.Fatalf("the script does not wait as a read, and replies %q", got)
	}
}

// finishTriedScript completes the round of startTriedScript, and returns the output.
func (c *testConn) finishTriedScript() string {
	c.h.rep.completesAtOnce = true
	c.h.rep.completeReadRound()
	c.h.runUntilIdle(c)
	c.h.runUntilIdle(c)
	return c.takeOutput()
}

func TestTriedScriptEntersTheLogOnlyIfNecessary(t *testing.T) {
	tier.Medium(t)
	for _, tt := range []struct {
		body, reply string
		entries     int
	}{
		{"return redis.call('scard', 'dice')", ":1", 0},
		{"math.randomseed(1) return math.random(1)", ":1", 0},
		{incrScript, ":1", 1},
		{"return redis.pcall('incr', KEYS[1])", ":1", 1},
		{"pcall(redis.call, 'incr', KEYS[1]) return redis.call('get', KEYS[1]) + 0", ":1", 1},
		{"return coroutine.wrap(function() " + incrScript + " end)()", ":1", 1},
		{"return redis.call('publish', 'news', 'text')", ":0", 1},
		{"return select(2, pcall(math.random, 1))", ":1", 1},
		{"return redis.call('srandmember', 'dice') + 0", ":6", 1},
		{"return #redis.call('time')", ":2", 1},
		{"return pcall(os.clock)", ":1", 1},
		{"for i = 1, 2e7 do end return 1", ":1", 1},
	} {
		t.Run(tt.body, func(t *testing.T) {
			c := newHarness(t).dial()
			c.do("SADD", "dice", "6")
			request := c.trainScript(tt.body)
			if reply, entries := c.exchange(request); reply != tt.reply+"\r\n" || entries != tt.entries {
				t.Errorf("got %q after %d entries, want %q after %d", reply, entries, tt.reply, tt.entries)
			}
			request[4] = "read"
			if _, entries := c.exchange(request); entries != tt.entries {
				t.Errorf("the next call takes %d entries, want %d", entries, tt.entries)
			}
		})
	}
}

// Outside the log, all nodes would draw the same numbers.
func TestShebangDecidesWhetherAScriptIsTried(t *testing.T) {
	for script, want := range map[string]int{
		"#!lua\nreturn 1":                             6,
		"#!lua flags=no-writes\nreturn 1":             4,
		"#!lua flags=no-writes\nreturn math.random()": 6,
	} {
		h := newHarness(t)
		h.limitScripts()
		eval := []string{"EVAL", script, "0"}
		if _, entries := h.dial().exchange(eval, eval, eval, eval, eval, eval); entries != want {
			t.Errorf("six calls of %q take %d entries, want %d", script, entries, want)
		}
	}
}

func TestScriptIsNotTriedWhereARepetitionWouldShow(t *testing.T) {
	for name, prepare := range map[string]func(c *testConn){
		"monitor": func(c *testConn) { c.h.dial().do("MONITOR") },
		"keymiss": func(c *testConn) {
			c.do("CONFIG", "SET", "notify-keyspace-events", "Em")
			c.h.dial().do("PSUBSCRIBE", "*")
		},
		"no replies":   func(c *testConn) { c.do("CLIENT", "REPLY", "OFF") },
		"unsent reply": func(c *testConn) { c.send("ECHO", "first") },
		"flushed":      func(c *testConn) { c.do("SCRIPT", "FLUSH") },
		"soon evicted": func(c *testConn) {
			for i := range 100 {
				c.do("EVAL", fmt.Sprint("return ", i), "0")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newHarness(t).dial()
			request := c.trainScript("return 1")
			prepare(c)
			if _, entries := c.exchange(request); entries != 1 {
				t.Errorf("the script takes %d entries, want 1", entries)
			}
		})
	}
}

func TestRequestsBehindATriedScriptFollowItsWrite(t *testing.T) {
	c := newHarness(t).dial()
	c.startTriedScript(c.trainScript(incrScript))
	c.sendLines("GET n", "SET n 7", "GET n")
	c.h.runUntilIdle(c)
	if got, want := c.finishTriedScript(), ":1\r\n$1\r\n1\r\n+OK\r\n$1\r\n7\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTriedScriptFollowsChangesDuringItsRound(t *testing.T) {
	for _, tt := range []struct{ change, body, reply string }{
		{"SET n 5", "return redis.call('get', 'n') + 0", ":5"},
		{"ACL SETUSER shop -incr", incrScript, "-ERR ACL failure in script"},
		{"ACL SETUSER shop -eval", incrScript, "-NOPERM"},
		{"SCRIPT FLUSH", "return 1", ":1"},
	} {
		t.Run(tt.change, func(t *testing.T) {
			h := newHarness(t)
			admin, shop := h.dial(), h.dialAs("shop", "~* +@all")
			request := shop.trainScript(tt.body)
			h.rep.completesAtOnce = false
			admin.do(strings.Fields(tt.change)...)
			shop.startTriedScript(request)
			if err := h.rep.applyOldest(); err != nil {
				t.Fatal(err)
			}
			if got := shop.finishTriedScript(); !strings.HasPrefix(got, tt.reply) {
				t.Errorf("got %q, want %q", got, tt.reply)
			}
			admin.takeOutput()
			admin.expect("*1\r\n:1\r\n", "SCRIPT", "EXISTS", fmt.Sprintf("%x", sha1.Sum([]byte(request[1]))))
		})
	}
}

func TestTriedScriptWaitsForAPauseThatBeginsDuringItsRound(t *testing.T) {
	for name, end := range map[string]func(admin *testConn){
		"unpause":  func(admin *testConn) { admin.do("CLIENT", "UNPAUSE") },
		"deadline": func(admin *testConn) { admin.h.now.Mono += time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			admin, c := h.dial(), h.dial()
			c.startTriedScript(c.trainScript(incrScript))
			h.srv.pause.start(time.Second, false)
			c.sendLines("GET n")
			if got := c.finishTriedScript(); got != "" {
				t.Fatalf("the script replies %q during the pause", got)
			}
			admin.expect("$-1\r\n", "GET", "n")

			end(admin)
			if got, want := c.finishTriedScript(), ":1\r\n$1\r\n1\r\n"; got != want {
				t.Errorf("after the pause, got %q, want %q", got, want)
			}
		})
	}
}

func TestPauseOfWritesSparesATriedScriptThatCannotWrite(t *testing.T) {
	h := newHarness(t)
	h.limitScripts()
	c := h.dial()
	eval := []string{"EVAL", "#!lua flags=no-writes\nreturn 1", "0"}
	c.exchange(eval, eval, eval, eval)
	h.srv.pause.start(time.Second, false)
	c.startTriedScript(eval)
	if got := c.finishTriedScript(); got != ":1\r\n" {
		t.Errorf("the script replies %q during the pause", got)
	}
}

// A library repeats its whole pipeline after a close, and the script would then write twice.
func TestRefusalBehindATriedScriptDoesNotCloseTheConnection(t *testing.T) {
	c := newHarness(t).dial()
	c.do("CLIENT", "SETINFO", "LIB-NAME", "go-redis")
	c.startTriedScript(c.trainScript(incrScript))
	get := [][]byte{[]byte("GET"), []byte("n")}
	if c.closesAtRefusal(errMasterDown, c.table.find(get[0]), get) {
		t.Error("the connection closes although the script may still write")
	}
}

func TestWaitCoversTheDatabaseOfATriedScript(t *testing.T) {
	h := newHarness(t)
	request := h.dial().trainScript(incrScript)
	c := h.dial()
	c.do("SELECT", "3")
	c.startTriedScript(request)
	if !c.writtenDBs[3] {
		t.Error("WAIT would not ask the shard of database 3")
	}
}

func TestScriptMeetsOnlyItsOwnDueKeys(t *testing.T) {
	for _, command := range []string{"EVAL", "EVAL_RO"} {
		h := newHarness(t)
		c := h.dial()
		request := c.trainScript("return redis.call('exists', KEYS[1])")
		request[0] = command
		c.do("SET", "lasting", "v")
		c.do("SET", "brief", "v", "PX", "10")
		h.now.UnixMs += 20
		h.rep.unixMs = h.now.UnixMs

		request[3] = "lasting"
		if reply, entries := c.exchange(request); reply != ":1\r\n" || entries != 0 {
			t.Errorf("%s of a lasting key replies %q after %d entries", command, reply, entries)
		}
		request[3] = "brief"
		if reply, entries := c.exchange(request); reply != ":0\r\n" || entries != 1 {
			t.Errorf("%s of a due key replies %q after %d entries", command, reply, entries)
		}
	}
}

// A lagging node learns only during the round that other scripts have pushed the script toward its eviction.
func TestTriedScriptStaysCachedAlthoughItAgesDuringItsRound(t *testing.T) {
	const evalsMax = 500
	for _, command := range []string{"EVAL", "EVALSHA"} {
		h := newHarness(t)
		c := h.dial()
		request := c.trainScript("return 1")
		sha := fmt.Sprintf("%x", sha1.Sum([]byte(request[1])))
		if command == "EVALSHA" {
			request[0], request[1] = command, sha
		}

		c.startTriedScript(request)
		for i := range evalsMax - 1 {
			h.applyFromNode(7, "EVAL", fmt.Sprint("return -", i), "0")
		}
		if got := c.finishTriedScript(); got != ":1\r\n" {
			t.Fatalf("%s: got %q", command, got)
		}

		h.applyFromNode(7, "EVAL", "return 'new'", "0")
		c.expect("*1\r\n:1\r\n", "SCRIPT", "EXISTS", sha)
	}
}
