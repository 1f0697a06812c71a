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

// The password of a start changes the cluster's if it is another than at the last start of the node.
func TestPasswordOfStart(t *testing.T) {
	const absent = "(absent)"
	hash := func(password string) string { return engine.HashPassword([]byte(password)) }
	for _, test := range []struct {
		name, given, last, works string
		saves                    bool
	}{
		{"the same as before", "old", hash("old"), "cluster", false},
		{"another one", "new", hash("old"), "new", true},
		{"an empty one", "", hash("old"), "", true},
		{"no line any more", absent, hash("old"), "cluster", false},
		{"the first start", "new", "", "cluster", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			args := []string{"--requirepass", test.given}
			if test.given == absent {
				args = nil
			}
			h := newHarness(t, args...)
			saved, last := "", test.last
			h.srv.SetStart("", nil)
			_, settings, _ := strings.Cut(strings.Join(h.srv.start.given, "\n"), "\n")
			if last != "" {
				last += "\n" + settings
			}
			h.srv.SetStart(last, func(given string) { saved = given })
			h.srv.SetLoading(true)
			h.srv.writes.batch.enc.SetUser("default", nil, []string{"resetpass", "#" + hash("cluster")})
			h.srv.writes.own(nil)
			h.rest()
			h.srv.SetLoading(false)
			h.rest()
			h.turn()
			for _, password := range []string{"old", "new", "cluster"} {
				if got, want := h.srv.access.users.CanLogin("default", []byte(password)), test.works == "" ||
					password == test.works; got != want {
					t.Errorf("login with %q: %v, want %v", password, got, want)
				}
			}
			if want := hash(test.given) + "\n" + settings; test.saves && saved != want || !test.saves && saved != "" {
				t.Errorf("kept for the next start: %q, want %q: %v", saved, want, test.saves)
			}
		})
	}
}

// While nothing can be proposed, the password of a start waits without asking for turns.
func TestPasswordOfStartWaitsItsTurn(t *testing.T) {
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
func TestSharedSettings(t *testing.T) {
	h := newHarness(t, "--maxmemory", "1gb")
	h.rep.status.Level = 2
	saved := ""
	h.srv.SetStart("", nil)
	before := strings.Replace(strings.Join(h.srv.start.given, "\n"), "maxmemory 1073741824", "maxmemory 0", 1)
	h.srv.SetStart(before, func(given string) { saved = given })
	h.rest()
	h.turn()
	if values, _ := h.rep.eng.Settings(); len(values) != 1 || values["maxmemory"] != "1073741824" {
		t.Errorf("after the start: %v", values)
	}
	if saved == "" || saved == before {
		t.Errorf("kept for the next start: %q", saved)
	}
	c := h.dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "2gb", "timeout", "7", "hash-max-ziplist-entries", "5")
	c.expect("*2\r\n$9\r\nmaxmemory\r\n$10\r\n2147483648\r\n", "CONFIG", "GET", "maxmemory")
	c.expect("*2\r\n$7\r\ntimeout\r\n$1\r\n7\r\n", "CONFIG", "GET", "timeout")
	if values, _ := h.rep.eng.Settings(); len(values) != 2 || values["hash-max-listpack-entries"] != "5" {
		t.Errorf("after CONFIG SET: %v", values)
	}
	if got := c.do("CONFIG", "SET", "bind", "127.0.0.2"); !strings.Contains(got, "immutable") {
		t.Errorf("bind has no effect before a restart: %s", got)
	}
	if got := c.do("CONFIG", "SET", "maxmemory", "much"); !strings.Contains(got, "must be a memory value") {
		t.Errorf("%s", got)
	}
}
