package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestBasicCommandsReplyCorrectly(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+PONG\r\n", "PING")
	c.expect("$2\r\nhi\r\n", "PING", "hi")
	c.expect("+OK\r\n", "SET", "a", "1")
	c.expect("$1\r\n1\r\n", "GET", "a")
	c.expect("$-1\r\n", "GET", "b")
	c.expect(":2\r\n", "INCR", "a")
	c.expect("-ERR wrong number of arguments for 'get' command\r\n", "GET")
	c.expect("-ERR unknown command 'nosuch', with args beginning with: 'x' \r\n", "nosuch", "x")
	c.expect("+OK\r\n", "SELECT", "3")
	c.expect("$-1\r\n", "GET", "a")
	c.expect("-ERR DB index is out of range\r\n", "SELECT", "16")
}

func TestPipelineRepliesInOrderAndReadsOwnWrites(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	for _, w := range [][]string{{"SET", "a", "1"}, {"GET", "a"}, {"PING"}, {"INCR", "a"}, {"GET", "a"}, {"NOSUCH"},
		{"ECHO", "x"}, {"GET", "a"}} {
		c.send(w...)
	}
	h.runUntilIdle(c)
	want := "+OK\r\n$1\r\n1\r\n+PONG\r\n:2\r\n$1\r\n2\r\n-ERR unknown command 'NOSUCH', with args beginning with: \r\n$1\r\nx\r\n$1\r\n2\r\n"
	if got := c.takeOutput(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestGetAndSetDoNotAllocateInSessionLayer(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "key", "value")
	c.send("SET", "key", "other")
	set := c.sock.in
	c.sock.in = nil
	c.send("GET", "key")
	get := c.sock.in
	c.sock.in = nil
	h.rep.skipsEngine = true // Bypass the engine, whose allocations have their own tests.
	for name, in := range map[string][]byte{"SET": set, "GET": get} {
		run := func() {
			c.sock.in = in
			h.turn(c)
			c.sock.out.Reset()
		}
		for range 10 {
			run()
		}
		if n := testing.AllocsPerRun(1000, run); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

// A pipeline of common commands on existing keys must not allocate anywhere on its path: in the parser, session, batch,
// engine or reply.
func TestPipelinesDoNotAllocate(t *testing.T) {
	value := strings.Repeat("v", 64)
	for _, words := range [][]string{
		{"PING"}, {"GET", "key"}, {"SET", "key", value}, {"INCR", "counter"}, {"MGET", "key", "counter"},
		{"MSET", "key", value, "other", value},
	} {
		h := newHarness(t)
		c := h.dial()
		c.send("MSET", "key1", value, "counter1", "1000", "key2", value, "counter2", "1000", "other1", "", "other2", "")
		h.turn(c)
		for i := range 16 {
			numbered := []string{words[0]}
			for j, w := range words[1:] {
				if words[0] != "MSET" && words[0] != "SET" || j%2 == 0 {
					w = fmt.Sprint(w, 1+i%2)
				}
				numbered = append(numbered, w)
			}
			c.send(numbered...)
		}
		in := c.sock.in
		if a := testing.AllocsPerRun(200, func() {
			c.sock.in = in
			h.turn(c)
			c.sock.out.Reset()
		}); a != 0 {
			t.Errorf("16 times %s: %v allocations", words[0], a)
		}
	}
}

// BenchmarkPipeline measures the session layer and the engine without sockets, with 16 commands in each turn. ns/op is
// the time per command.
func BenchmarkPipeline(b *testing.B) {
	for _, words := range [][]string{
		{"PING"}, {"GET", "key"}, {"SET", "key", "value"}, {"EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "key"},
	} {
		for _, clock := range []bool{false, true} {
			name := words[0]
			if clock {
				name += "/timed"
			}
			b.Run(name, func(b *testing.B) {
				h := newHarness(b)
				if clock {
					began := time.Now()
					h.srv.clock = func() time.Duration { return time.Since(began) }
				}
				c := h.dial()
				for range 16 {
					c.send(words...)
				}
				in := c.sock.in
				b.ReportAllocs()
				for i := 0; i < b.N; i += 16 {
					c.sock.in = in
					h.turn(c)
					c.sock.out.Reset()
				}
			})
		}
	}
}
