package resp

import (
	"fmt"
	"strings"
	"testing"
)

func TestObjectFreqCountsUses(t *testing.T) {
	c := newHarness(t).dial()
	c.do("SET", "k", "v")
	if got := c.do("OBJECT", "FREQ", "k"); !strings.Contains(got, "policy is not selected") {
		t.Errorf("with noeviction: %q", got)
	}
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "lfu-log-factor", "0")
	for range 11 {
		c.do("GET", "k")
	}
	c.expect(":15\r\n", "OBJECT", "FREQ", "k")
	c.expect(":15\r\n", "OBJECT", "FREQ", "k") // OBJECT FREQ does not count as an access.
	c.expect("$-1\r\n", "OBJECT", "FREQ", "none")
}

func TestIncrexRepliesWithAllDigits(t *testing.T) {
	c := newHarness(t).dial()
	c.do("HELLO", "3")
	const want = "*2\r\n,1000000000000000000000\r\n,1000000000000000000000\r\n"
	c.expect(want, "INCREX", "a", "BYFLOAT", "1e21")
	c.do("MULTI")
	c.do("INCREX", "b", "BYFLOAT", "1e21")
	c.do("PING")
	c.expect("*2\r\n"+want+"+PONG\r\n", "EXEC")
}

func TestACLAcceptsRedisOnlyCommandsAndCategories(t *testing.T) {
	c := newHarness(t).dial()
	c.expect("+OK\r\n", "ACL", "SETUSER", "u", "~*", "+get", "-@array", "+@timeseries", "-pfdebug", "+TS.ADD")
	c.expect("+OK\r\n", "ACL", "DRYRUN", "u", "GET", "k")
	if got := c.do("ACL", "DRYRUN", "u", "SET", "k", "v"); !strings.Contains(got, "no permissions") {
		t.Errorf("SET: %q", got)
	}
	c.expect("*0\r\n", "ACL", "CAT", "array")
}

func TestSlowlogEntriesFollowTheirLimits(t *testing.T) {
	c := newHarness(t, "--commandlog-request-larger-than", "0").dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "slowlog-entry-max-argc", "3", "slowlog-entry-max-string-len", "4")
	c.do("MGET", "abcdefg", "b", "c")
	got := c.do("COMMANDLOG", "GET", "9", "large-request")
	if !strings.Contains(got, "abcd... (3 more bytes)") || !strings.Contains(got, "... (2 more arguments)") {
		t.Errorf("%q", got)
	}
}

func TestResetstatCountsItself(t *testing.T) {
	c := newHarness(t).dial()
	c.do("CONFIG", "RESETSTAT")
	if got := c.do("INFO", "commandstats"); !strings.Contains(got, "cmdstat_config|resetstat:calls=1,") {
		t.Errorf("%q", got)
	}
}

// Clients choose their commands by the reported versions, so the versions rise only with the feature level.
func TestReportedVersionFollowsTheLevel(t *testing.T) {
	for _, test := range []struct {
		level           int
		server, modules string
	}{{3, "7.4.0", ""}, {4, "7.4.0", "name=search,ver=80000"}, {5, "8.4.0", "name=search,ver=80400"}} {
		h := newHarness(t)
		h.rep.status.Level = test.level
		c := h.dial()
		for command, want := range map[string]string{
			"HELLO":        "version\r\n$5\r\n" + test.server,
			"INFO server":  "redis_version:" + test.server,
			"INFO modules": test.modules,
			"LOLWUT":       "(Redis " + test.server + ")",
		} {
			if got := c.do(strings.Fields(command)...); !strings.Contains(got, want) {
				t.Errorf("level %d: %s: %q lacks %q", test.level, command, got, want)
			}
		}
	}
}

// HELLO reports Redis 7.4, so the INFO fields and CLIENT KILL options that Redis added in 7.4 must exist.
func TestRepliesIncludeRedis74Fields(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	h.dial().do("WATCH", "a", "b")
	for i := range 503 {
		c.do("EVAL", fmt.Sprint("return ", i), "0")
	}
	got := c.do("HELLO") + c.do("INFO")
	for _, want := range []string{"\n7.4.0", "watching_clients:1", "total_watched_keys:2", "evicted_scripts:3"} {
		if !strings.Contains(got, want+"\r\n") {
			t.Errorf("HELLO and INFO lack %q", want)
		}
	}
	c.expect("-ERR maxage should be greater than 0\r\n", "CLIENT", "KILL", "MAXAGE", "0")
	c.expect(":0\r\n", "CLIENT", "KILL", "MAXAGE", "10000000000000")
}
