package resp

import (
	"strings"
	"testing"
)

func TestVectorSetACLCategoryIsEnforced(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", strings.Fields("ACL SETUSER u on nopass ~v* +@vectorset -@write")...)
	admin.expect(":1\r\n", strings.Fields("VADD v VALUES 1 1 a")...)
	c.expect("+OK\r\n", "AUTH", "u", "x")
	c.expect("*1\r\n$1\r\na\r\n", "VSIM", "v", "ELE", "a")
	for _, line := range []string{"VREM v a", "VSIM other ELE a", "GET v"} {
		if got := c.do(strings.Fields(line)...); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%s: %q", line, got)
		}
	}
}

// A write that modifies a vector set aborts a WATCH, invalidates client-side caches and appears in change streams. A
// write that modifies nothing does none of these.
func TestVectorSetWritesNotifyWatchTrackingAndStreams(t *testing.T) {
	h := newHarness(t)
	writer, watcher, cache := h.dial(), h.dial(), h.dial()
	writer.expect(":1\r\n", strings.Fields("VADD v FP32 "+strings.Repeat("1234", 16)+" a")...)
	writer.do(strings.Fields("FOXTAIL CHANGES log MATCH v")...)
	cache.do("HELLO", "3")
	cache.expect("+OK\r\n", "CLIENT", "TRACKING", "ON")
	for _, write := range []struct {
		line    string
		changes bool
	}{
		{"VREM v none", false}, {"VSETATTR v none {}", false}, {"VADD v VALUES 1 1 b", false},
		{"VADD v VALUES 16" + strings.Repeat(" 0.5", 16) + " b", true}, {"VSETATTR v b {}", true}, {"VREM v b", true},
	} {
		words := strings.Fields(write.line)
		cache.do("VSIM", "v", "ELE", "a")
		watcher.expect("+OK\r\n", "WATCH", "v")
		writer.do(words...)
		watcher.expect("+OK\r\n", "MULTI")
		isAborted := watcher.do("EXEC") == "*-1\r\n"
		isInvalidated := strings.Contains(cache.do("PING"), "invalidate")
		isLogged := strings.Contains(writer.do("XREVRANGE", "log", "+", "-", "COUNT", "1"), strings.ToLower(words[0]))
		if isAborted != write.changes || isInvalidated != write.changes || isLogged != write.changes {
			t.Errorf("%s: aborted %v, invalidated %v, logged %v", write.line, isAborted, isInvalidated, isLogged)
		}
	}
}
