package resp

import (
	"fmt"
	"strings"
	"testing"
)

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

// HELLO names Redis 7.4, so what that has added is there.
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
