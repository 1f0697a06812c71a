package resp

import (
	"fmt"
	"strings"
	"testing"
)

// HELLO names Redis 7.4, so what that has added is there.
func TestFieldsOfRedis74(t *testing.T) {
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
