package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// onSuspend makes the engine call f at each point in the middle of an entry where the entry can be suspended.
func (h *harness) onSuspend(f func()) {
	h.rep.eng.OnPause(1, func(between bool) {
		h.srv.Suspend(h.rep.applying, between)
		if !between {
			f()
		}
		h.srv.Resume()
	})
}

func TestClientsWhileAnEntryIsSuspended(t *testing.T) {
	h := newHarness(t)
	writer, other, waits := h.dial(), h.dial(), h.dial()
	writer.do("HELLO", "3")
	writer.expect(">3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n", "SUBSCRIBE", "c")
	writer.do("MULTI")
	writer.do("SET", "k", "v")
	writer.do("SET", "k", "w")
	seen := 0
	h.onSuspend(func() {
		seen++
		other.expect("+PONG\r\n", "PING")
		other.expect(":1\r\n", "PUBLISH", "c", "m")
		if seen == 1 {
			waits.expect("", "GET", "k")
		}
	})
	push := ">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n"
	writer.expect(push+push+"*2\r\n+OK\r\n+OK\r\n", "EXEC")
	if seen != 2 {
		t.Fatalf("suspended %d times", seen)
	}
	h.srv.CaughtUp()
	h.runUntilIdle(waits)
	if got := waits.takeOutput(); got != "$1\r\nw\r\n" {
		t.Errorf("the read that waited: %q", got)
	}
}

func TestBusyErrorStartsAfterThreshold(t *testing.T) {
	h := newHarness(t, "--busy-reply-threshold", "300")
	waits, late := h.dial(), h.dial()
	h.srv.Suspend(nil, false)
	waits.expect("", "SET", "k", "v")
	h.now.Mono += 299 * time.Millisecond
	h.runUntilIdle(waits)
	if got := waits.takeOutput(); got != "" {
		t.Fatalf("before the threshold: %q", got)
	}
	h.now.Mono += time.Millisecond
	h.runUntilIdle(waits)
	if got := waits.takeOutput(); !strings.HasPrefix(got, "-BUSY ") {
		t.Errorf("the write that waited: %q", got)
	}
	late.expect("-"+string(errBusy)+"\r\n", "GET", "k")
	late.expect("+PONG\r\n", "PING")
	h.srv.Resume()
	h.srv.EntryDone()
	h.srv.CaughtUp()
	late.expect("$-1\r\n", "GET", "k")
}

// FUNCTION STATS shows the running function. SCRIPT KILL does not kill a function, and replies with the BUSY error for
// functions.
func TestFunctionStatsAndKillIdentifyRunningScript(t *testing.T) {
	h := newHarness(t)
	c, other := h.dial(), h.dial()
	c.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() for i = 1, 1e6 do end end)")
	const engines = "$7\r\nengines\r\n*2\r\n$3\r\nLUA\r\n*4\r\n$15\r\nlibraries_count\r\n:1\r\n$15\r\nfunctions_count\r\n:1\r\n"
	idle := "*4\r\n$14\r\nrunning_script\r\n$-1\r\n" + engines
	other.expect(idle, "FUNCTION", "STATS")
	suspended := 0
	h.onSuspend(func() {
		suspended++
		if suspended > 1 {
			return
		}
		h.now.Mono += 7 * time.Millisecond
		h.turn()
		other.expect("*4\r\n$14\r\nrunning_script\r\n*6\r\n$4\r\nname\r\n$1\r\nf\r\n$7\r\ncommand\r\n*3\r\n$5\r\nFCALL\r\n$1\r\nf\r\n$1\r\n0\r\n"+
			"$11\r\nduration_ms\r\n:7\r\n"+engines, "FUNCTION", "STATS")
		other.expect("-"+string(errBusyFunction)+"\r\n", "SCRIPT", "KILL")
	})
	c.expect("$-1\r\n", "FCALL", "f", "0")
	if suspended == 0 {
		t.Error("the function was never suspended")
	}
	h.srv.CaughtUp()
	other.expect(idle, "FUNCTION", "STATS")
}

// A read-only script that runs too long is aborted and runs again through the log. The script must keep its position
// among the other requests of its connection.
func TestLongReadOnlyScriptRerunsThroughLogInOrder(t *testing.T) {
	const long = "if redis.call('GET', KEYS[1]) ~= 'w' then for i = 1, 1000 do end end return redis.call('GET', KEYS[1])"
	for _, atOnce := range []bool{true, false} {
		h := newHarness(t)
		ended := 0
		h.rep.eng.OnLong(500, func(_ engine.LongScript, atEnd bool) engine.Verdict {
			if atEnd {
				ended++
			}
			return engine.Keep
		})
		c := h.dial()
		c.expect("+OK\r\n", "SET", "k", "w")
		c.expect("$1\r\nw\r\n", "EVAL_RO", long, "1", "k") // This first call caches the script.
		c.expect("$1\r\nw\r\n", "EVAL_RO", long, "1", "k")
		c.expect("+OK\r\n", "SET", "k", "v")
		h.rep.completesAtOnce = atOnce
		for _, line := range []string{"GET k", "EVAL_RO", "PING", "GET k", "SET k w", "EVAL_RO", "MULTI", "GET k",
			"EVAL_RO", "EXEC", "SET k v", "MULTI", "EVAL_RO", "GET k", "EXEC"} {
			words := strings.Fields(line)
			if line == "EVAL_RO" {
				words = append(words, long, "1", "k")
			}
			c.send(words...)
		}
		for range 10 {
			h.turn(c)
			for len(h.rep.proposed) > 0 {
				if err := h.rep.applyOldest(); err != nil {
					t.Fatal(err)
				}
			}
			h.rep.completeReadRound()
		}
		want := "$1\r\nv\r\n$1\r\nv\r\n+PONG\r\n$1\r\nv\r\n+OK\r\n$1\r\nw\r\n" +
			"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$1\r\nw\r\n$1\r\nw\r\n+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$1\r\nv\r\n$1\r\nv\r\n"
		if got := c.takeOutput(); got != want {
			t.Errorf("at once %v: got %q, want %q", atOnce, got, want)
		}
		if ended != 2 {
			t.Errorf("at once %v: %d long scripts ran through the log, not 2", atOnce, ended)
		}
	}
}

// A read must not see a half-applied entry (rule B1 in busy.go).
func TestReadThatIsConfirmedDuringAnEntryWaitsForItsEnd(t *testing.T) {
	h := newHarness(t)
	writer, reader := h.dial(), h.dial()
	h.rep.completesAtOnce = false
	reader.send("GET", "k")
	h.runUntilIdle(reader)

	isConfirmed := false
	h.onSuspend(func() {
		if !isConfirmed {
			isConfirmed = true
			h.rep.completeReadRound()
		}
	})
	writer.sendPipeline("MULTI|SET k half|SET k whole|EXEC")
	h.commitAll(writer)
	h.srv.CaughtUp()
	h.runUntilIdle(reader)

	if got := reader.takeOutput(); got != "$5\r\nwhole\r\n" {
		t.Errorf("the read sees a half-applied entry: %q", got)
	}
}

// Only a log entry advances the clock of scripts.
func TestReadOnlyScriptGetsTheCurrentTime(t *testing.T) {
	for _, clock := range []string{
		"redis.call('TIME')[1]", "select(2, pcall(redis.pcall, 'TIME'))[1]", "select(2, pcall(os.clock))",
		"coroutine.wrap(function() return os.clock() end)()",
	} {
		h := newHarness(t)
		h.rep.eng.OnLong(0, new(engine.Verdicts).Final)
		c := h.dial()
		script := "return ARGV[1] == 'time' and math.floor(" + clock + ") or 0"
		sha := strings.Fields(c.do("SCRIPT", "LOAD", script))[1]
		for _, step := range []struct {
			arg                       string
			startsInLog, needsAnEntry bool
		}{{"time", false, true}, {"time", true, true}, {"none", true, true}, {"none", false, false}} {
			h.rep.unixMs += 60_000
			request := [][]byte{[]byte("EVALSHA_RO"), []byte(sha), []byte("0")}
			startsInLog := h.rep.eng.ReadsThroughLog(engine.Lookup(request[0]), request)
			before := h.rep.eng.Applied()
			got := c.do("EVALSHA_RO", sha, "0", step.arg)

			want := ":0\r\n"
			if step.arg == "time" {
				want = fmt.Sprintf(":%d\r\n", h.rep.unixMs/1000)
			}
			hasEntry := h.rep.eng.Applied() > before
			if got != want || startsInLog != step.startsInLog || hasEntry != step.needsAnEntry {
				t.Errorf("%s, %+v: got %q, want %q; starts in the log %v, has an entry %v", clock, step, got, want,
					startsInLog, hasEntry)
			}
		}
	}
}
