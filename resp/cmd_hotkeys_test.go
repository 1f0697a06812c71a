package resp

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// hotKeysField returns a field of HOTKEYS GET, with its elements separated by spaces.
func hotKeysField(c *testConn, name string) string {
	c.h.t.Helper()
	v, err := client.ReadReply(bufio.NewReader(strings.NewReader(c.do("HOTKEYS", "GET"))), 0)
	if err != nil || len(v.Elems) != 1 {
		c.h.t.Fatalf("HOTKEYS GET: %v, %v", v, err)
	}
	var text func(v client.Value) string
	text = func(v client.Value) string {
		if v.Elems == nil && v.Str == "" {
			return fmt.Sprint(v.Int)
		}
		words := []string{v.Str}
		for _, e := range v.Elems {
			words = append(words, text(e))
		}
		return strings.TrimSpace(strings.Join(words, " "))
	}
	return text(v.Elems[0].Field(name))
}

func TestHotKeysReportsUsagePerKey(t *testing.T) {
	h := newHarness(t)
	var clock time.Duration
	h.srv.clock = func() time.Duration { clock += 3 * time.Microsecond; return clock }
	c := h.dial()
	c.expect("$-1\r\n", "HOTKEYS", "GET")
	c.expect("$-1\r\n", "HOTKEYS", "STOP")
	c.do("SET", "before", "1")
	c.expect("+OK\r\n", "HOTKEYS", "START", "METRICS", "2", "CPU", "NET", "COUNT", "2", "DURATION", "5")
	c.expect("-ERR hotkey tracking session already in progress\r\n", "HOTKEYS", "START", "METRICS", "1", "CPU")
	c.expect("-ERR hotkey tracking session in progress, stop tracking first\r\n", "HOTKEYS", "RESET")
	c.do("SET", "large", strings.Repeat("x", 1000)) // The request has 1033 bytes, and the reply has 5.
	for range 10 {
		c.do("GET", "often") // The request has 24 bytes, and the reply has 5.
	}
	c.do("MGET", "a", "b")
	h.now.Mono += 6 * time.Second
	c.do("SET", "late", strings.Repeat("x", 5000))
	for name, want := range map[string]string{
		"by-net-bytes": "large 1038 often 290", "by-cpu-time-us": "often 30 large 3", "tracking-active": "0",
		"collection-duration-ms": "5000", "selected-slots": "0 16383",
	} {
		if got := hotKeysField(c, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	c.expect(":0\r\n", "SLOWLOG", "LEN")
	c.expect(":0\r\n", "COMMANDLOG", "LEN", "large-request")
	if h.srv.meter.isLargeReply(1) || !h.srv.table.find([]byte("get")).stats.Cheap {
		t.Error("requests still pay for it")
	}
	c.expect("+OK\r\n", "HOTKEYS", "RESET")
	c.expect("$-1\r\n", "HOTKEYS", "GET")
}

func TestHotKeysFiltersBySlot(t *testing.T) {
	h := newHarness(t)
	h.listenerMode = Cluster
	c := h.dial()
	c.expect("+OK\r\n", strings.Fields("HOTKEYS START METRICS 1 NET SAMPLE 4 SLOTS 3 15495 6 5")...)
	for range 1000 {
		c.do("GET", "a") // The key is in slot 15495. The request has 20 bytes, and the reply has 5.
		c.do("GET", "b")
	}
	c.expect("+OK\r\n", "HOTKEYS", "STOP")
	var sampled int
	if _, err := fmt.Sscanf(hotKeysField(c, "by-net-bytes")+"\n", "a %d\n", &sampled); err != nil ||
		sampled < 5000 || sampled > 7500 {
		t.Errorf("a quarter of 25000 bytes: %q", hotKeysField(c, "by-net-bytes"))
	}
	slots, all := hotKeysField(c, "selected-slots"), hotKeysField(c, "net-bytes-all-commands-selected-slots")
	if slots != "5 6 15495" || all != "25000" {
		t.Errorf("slots %s have %s bytes", slots, all)
	}
}

func TestHotKeysRejectsInvalidArguments(t *testing.T) {
	c := newHarness(t).dial()
	for args, want := range map[string]string{
		"":                         "METRICS parameter is required",
		"METRICS 3 CPU NET CPU":    "METRICS count must be > 0 and <= 2",
		"METRICS 2 CPU":            "METRICS count does not match number of metric types provided",
		"METRICS 2 net net":        "METRICS NET defined more than once!",
		"METRICS 1 x":              "METRICS no valid metrics passed. Supported: CPU|NET",
		"METRICS 1 CPU COUNT 65":   "COUNT must be between 1 and 64",
		"METRICS 1 CPU DURATION 0": "DURATION must be between 1 and 1000000",
		"METRICS 1 CPU SAMPLE 0":   "SAMPLE ratio must be positive",
		"METRICS 1 CPU SLOTS 1 5":  "SLOTS parameter cannot be used in non-cluster mode",
		"METRICS 1 CPU COUNT":      "syntax error",
	} {
		c.expect("-ERR "+want+"\r\n", strings.Fields("HOTKEYS START "+args)...)
	}
}
