package resp

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// requirepass and the rules of the default user change the same passwords, in any order, as in redis-server. But that
// does nothing if requirepass has the value already, though the user may have other passwords by now.
func TestRequirepassAndACLAsRedis(t *testing.T) {
	o := startOracle(t)
	c := newHarness(t).dial()
	steps := [][]string{
		{"CONFIG", "SET", "requirepass", "a"}, {"CONFIG", "SET", "requirepass", "b"},
		{"CONFIG", "SET", "requirepass", ""},
		{"ACL", "SETUSER", "default", ">b"}, {"ACL", "SETUSER", "default", ">c"}, {"ACL", "SETUSER", "default", "<a"},
		{"ACL", "SETUSER", "default", "nopass"}, {"ACL", "SETUSER", "default", "resetpass"},
		{"ACL", "SETUSER", "default", "-debug"},
	}
	probes := [][]string{{"AUTH", "default", "a"}, {"AUTH", "default", "b"}, {"AUTH", "default", "c"}, {"ACL", "LIST"},
		{"CONFIG", "GET", "requirepass"}}
	r := rand.New(rand.NewPCG(1, 2))
	requirepass := ""
	for i := range 300 {
		step := steps[r.IntN(len(steps))]
		if step[0] == "CONFIG" {
			if step[3] == requirepass {
				continue
			}
			requirepass = step[3]
		}
		for _, words := range append([][]string{step}, probes...) {
			got, want := sizes.ReplaceAllString(c.do(words...), ""), sizes.ReplaceAllString(o.do(words...), "")
			if got != want {
				t.Fatalf("step %d, %q: after it, %q\n got %q\nwant %q", i, step, words, got, want)
			}
		}
	}
}

// CONFIG SET requirepass changes the directive only if the entry is applied, and before the next command runs.
func TestRequirepassDirectiveFollowsTheLog(t *testing.T) {
	h := newHarness(t, "--requirepass", "old")
	c := h.dial()
	c.expect("+OK\r\n", "AUTH", "old")
	h.rep.atOnce = false
	c.send("CONFIG", "SET", "requirepass", "dropped")
	h.turn(c)
	h.rep.failOne(ErrDropped)
	h.rep.atOnce = true
	h.rest(c)
	if reply, got := c.got(), h.cfg.Str("requirepass"); reply[0] != '-' || got != "old" {
		t.Errorf("after a dropped CONFIG SET, the reply is %q and requirepass is %q, want an error and old", reply, got)
	}
	c.send("CONFIG", "SET", "requirepass", "new")
	c.expect("+OK\r\n*2\r\n$11\r\nrequirepass\r\n$3\r\nnew\r\n", "CONFIG", "GET", "requirepass")
}

// While nothing can be proposed, the password of a start waits without asking for turns.
func TestPendingStartupPasswordDoesNotSpin(t *testing.T) {
	h := newHarness(t, "--requirepass", "new")
	h.srv.loading.upToDate = true
	h.srv.SetStart("old", func(string) {})
	h.rep.queue = make([]*Batch, batchesInFlight)
	h.srv.Begin(h.now)
	h.srv.ProposeBatch()
	if wake := h.srv.Flush(h.now); wake <= h.now.Mono {
		t.Errorf("the next turn is due at %v, now it is %v", wake, h.now.Mono)
	}
	h.rep.queue = nil
	if wake := h.srv.Flush(h.now); wake > h.now.Mono {
		t.Errorf("the next turn is due at %v, and there is work now, at %v", wake, h.now.Mono)
	}
}

// A setting that all nodes share goes through the log, and a start with another value changes it.
func TestSharedSettingsAreReplicatedThroughLog(t *testing.T) {
	h := newHarness(t, "--maxmemory", "1gb")
	h.rep.status.Level = 2
	h.dial().expect(":0\r\n", "DEL", "k") // raises the level of the log
	saved := ""
	before := engine.HashPassword(nil) + "\nmaxmemory 0\nmaxmemory-policy noeviction"
	h.srv.SetStart(before, func(given string) { saved = given })
	h.rest()
	h.turn()
	if values, _ := h.rep.eng.Settings(); values["maxmemory"] != "1073741824" {
		t.Errorf("after the start: %v", values)
	}
	if saved == "" || saved == before {
		t.Errorf("kept for the next start: %q", saved)
	}
	c := h.dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "2gb", "timeout", "7", "hash-max-ziplist-entries", "5")
	c.expect("*2\r\n$9\r\nmaxmemory\r\n$10\r\n2147483648\r\n", "CONFIG", "GET", "maxmemory")
	c.expect("*2\r\n$7\r\ntimeout\r\n$1\r\n7\r\n", "CONFIG", "GET", "timeout")
	if values, _ := h.rep.eng.Settings(); values["timeout"] != "" || values["hash-max-listpack-entries"] != "5" {
		t.Errorf("after CONFIG SET: %v", values)
	}
	if got := c.do("CONFIG", "SET", "bind", "127.0.0.2"); !strings.Contains(got, "immutable") {
		t.Errorf("bind has no effect before a restart: %s", got)
	}
	if got := c.do("CONFIG", "SET", "maxmemory", "much"); !strings.Contains(got, "must be a memory value") {
		t.Errorf("%s", got)
	}
}
