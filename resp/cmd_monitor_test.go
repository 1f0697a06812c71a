package resp

import (
	"bufio"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The MONITOR lines are compared with those of Redis, except for the time and the address. As in Redis, the commands of
// a transaction appear before EXEC.
func TestMonitorLikeRedis(t *testing.T) {
	redis := startOracle(t)
	h := newHarness(t)
	m, c := h.dial(), h.dial()
	if got := redis.do("MONITOR"); got != "+OK\r\n" {
		t.Fatal(got)
	}
	m.expect("+OK\r\n", "MONITOR")
	client := &oracle{t: t, conn: dialOracle(t, redis)}
	client.r = bufio.NewReader(client.conn)
	shown := regexp.MustCompile(`\+\d+\.\d{6} \[(\d+) [^\]]*\]([^\r]*)\r\n`)
	lines := func(s string) string {
		var out []string
		for _, l := range shown.FindAllStringSubmatch(s, -1) {
			if !strings.Contains(l[2], "fence-") {
				out = append(out, l[1]+l[2])
			}
		}
		return strings.Join(out, "\n")
	}
	for _, words := range [][]string{
		{"SET", "a", "x\r\n\t\a\b\"\\\x00\xff y"}, {"get", "a"}, {"SELECT", "3"}, {"GET", "a"}, {"AUTH", "secret"},
		{"AUTH", "me", "secret"},
		{"HELLO", "2", "AUTH", "me", "secret", "SETNAME", "x"}, {"CONFIG", "SET", "maxclients", "9999"}, {"nosuch"},
		{"GET"}, {"PUBLISH", "a", "b"},
		{"EVAL", "redis.call('SELECT', 4) redis.call('SET', KEYS[1], 'x') redis.pcall('GET') return redis.call('get', 'a')", "1", "k"},
		{"EVAL_RO", "return redis.call('get', 'a')", "0"}, {"EVAL_RO", "return redis.call('get', 'a')", "0"},
	} {
		client.do(words...)
		client.do("ECHO", "fence-")
		seen := ""
		for !strings.Contains(seen, "fence-") {
			line, err := redis.r.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			seen += line
		}
		want := lines(seen)
		c.do(words...)
		h.runUntilIdle(m, c)
		if got := lines(m.takeOutput()); got != want {
			t.Errorf("%q: got %q, want %q", words, got, want)
		}
	}
}

func TestMonitorShowsTransactionsAndEnds(t *testing.T) {
	h := newHarness(t)
	m, c := h.dial(), h.dial()
	m.do("MONITOR")
	for _, words := range [][]string{{"MULTI"}, {"SET", "a", "1"}, {"GET", "a"}, {"EXEC"}} {
		c.do(words...)
	}
	h.runUntilIdle(m)
	if got := m.takeOutput(); strings.Count(got, "\r\n") != 4 || !strings.Contains(got, `"SET" "a" "1"`) {
		t.Errorf("got %q", got)
	}
	m.expect("+RESET\r\n", "RESET")
	c.do("GET", "a")
	h.runUntilIdle(m)
	if got := m.takeOutput(); got != "" {
		t.Errorf("after RESET: %q", got)
	}
}

func TestSlowMonitorIsDisconnected(t *testing.T) {
	h := newHarness(t, "--client-output-buffer-limit", "pubsub 10000 0 0")
	m, c := h.dial(), h.dial()
	m.do("MONITOR")
	m.sock.writeCapacity = 0
	for range 20 {
		c.do("SET", "a", strings.Repeat("x", 1000))
	}
	if !m.sock.closed || len(h.srv.monitors.conns) != 0 {
		t.Error("the slow monitor is still there")
	}
}

func dialOracle(t *testing.T, o *oracle) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", o.conn.RemoteAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return conn
}
