package resp

import (
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// The transaction is pipelined behind a WATCH that is refused, so the client cannot react to the error. EXEC must abort
// instead of running without the WATCH.
func TestExecAbortsAfterRefusedWatch(t *testing.T) {
	for code, refuse := range map[string]func(h *harness, c *testConn){
		"-MASTERDOWN": func(h *harness, c *testConn) {
			h.rep.completesAtOnce = false
			h.turn(c)
			h.rep.completesAtOnce = true
			h.srv.ReadsFailed(h.rep.ticket + 1)
		},
		"-BUSY": func(h *harness, c *testConn) {
			h.rep.completesAtOnce = false
			h.turn(c)
			h.srv.Suspend(nil, true)
			h.srv.busy.turn(h.now.Mono + maxTimeout/2)
			h.srv.Resume()
			h.srv.CaughtUp()
			h.rep.completesAtOnce = true
		},
		"-NOPERM": func(h *harness, _ *testConn) { h.dial().expect("+OK\r\n", "ACL", "SETUSER", "default", "-watch") },
	} {
		h := newHarness(t)
		c := h.dial()
		for _, line := range []string{"WATCH n", "MULTI", "INCR n", "EXEC", "MULTI", "INCR n", "EXEC"} {
			c.send(strings.Fields(line)...)
		}
		refuse(h, c)
		h.runUntilIdle(c)
		const rest = "\r\n+OK\r\n+QUEUED\r\n*-1\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n"
		if got := c.takeOutput(); !strings.HasPrefix(got, code) || !strings.HasSuffix(got, rest) {
			t.Errorf("%s: got %q", code, got)
		}
	}
}

func TestRefusedWatchLastsUntilUnwatch(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	for _, test := range [][2]string{{"WATCH other", "*-1\r\n"}, {"UNWATCH", "*1\r\n:1\r\n"}} {
		h.srv.gate.Set(flow.Loading, true)
		c.expectError("LOADING", "WATCH", "n")
		h.srv.gate.Set(flow.Loading, false)
		c.expect("+OK\r\n", strings.Fields(test[0])...)
		c.do("MULTI")
		c.do("INCR", "n")
		c.expect(test[1], "EXEC")
	}
}

func TestExecAbortsAfterAnotherShardRefusesWatch(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	s.expect(c, "+OK\r\n", "SELECT 3")
	s.expect(c, "+OK\r\n", "SET n 1")
	s.remote.srv.gate.Set(flow.Loading, true)
	s.expect(c, "-"+string(errLoading)+"\r\n", "WATCH n")
	s.remote.srv.gate.Set(flow.Loading, false)
	s.expect(c, "+OK\r\n+QUEUED\r\n*-1\r\n", "MULTI", "INCR n", "EXEC")
	s.expect(c, "+OK\r\n+QUEUED\r\n*1\r\n:2\r\n", "MULTI", "INCR n", "EXEC")
}

func TestExecAbortsAfterRefusedWatchOverHTTP(t *testing.T) {
	h := newHarness(t)
	h.dial().expect("+OK\r\n", "ACL", "SETUSER", "default", "-watch")
	const body = `[["WATCH","n"],["MULTI"],["INCR","n"],["EXEC"]]`
	web := h.dialHTTP()
	web.send("POST /pipeline HTTP/1.1\r\nHost: localhost\r\nContent-Length: " +
		strconv.Itoa(len(body)) + "\r\n\r\n" + body)
	if got := web.sock.out.String(); !strings.Contains(got, "NOPERM") {
		t.Errorf("got %q", got)
	}
	h.dial().expect("$-1\r\n", "GET", "n")
}

// Another shard forgets a client's watched keys when the forwarded session breaks, or when the database moves. EXEC
// must then abort instead of running without the WATCH.
func TestExecAbortsAfterForwardedWatchIsLost(t *testing.T) {
	for _, c := range []struct {
		name, want string
		commands   []string
		happens    func(s *shardPair)
	}{
		{"the session breaks", "+OK\r\n+QUEUED\r\n*-1\r\n", []string{"MULTI", "GET a", "EXEC"}, func(s *shardPair) {
			for _, p := range s.pipes {
				p.in = nil
				p.closed = true
			}
			s.pipes[0].owner.Closed()
		}},
		{"the database leaves", "+OK\r\n+QUEUED\r\n*-1\r\n", []string{"MULTI", "INCR a", "EXEC"}, func(s *shardPair) {
			s.giveUpDB(s.remote, 3)
			s.setPlacement(3, 1)
		}},
		{"the database leaves, inside ONCE", "+OK\r\n+QUEUED\r\n+QUEUED\r\n-" + string(errOnceMoved) + "\r\n",
			[]string{"MULTI", "ONCE", "INCR a", "EXEC"}, func(s *shardPair) {
				s.giveUpDB(s.remote, 3)
				s.setPlacement(3, 1)
			}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newShardPair(t)
			client, other := s.local.dial(), s.remote.dial()
			s.expect(client, "+OK\r\n+OK\r\n", "SELECT 3", "SET a 1")
			client.send("ONCE", "NEW")
			s.runTurns(client)
			session := strings.Fields(client.takeOutput())[1]
			s.expect(client, "+OK\r\n", "WATCH a")
			other.send("SELECT", "3")
			other.send("SET", "a", "2")
			s.remote.turn(other)
			for _, line := range c.commands {
				if line == "ONCE" {
					client.send("ONCE", session, "1")
					continue
				}
				client.send(strings.Fields(line)...)
			}
			s.local.turn(client)
			c.happens(s)
			s.expect(client, c.want)
		})
	}
}

// A write to the watched key precedes EXEC in the log, but is not yet applied when EXEC is proposed. The conflict can
// therefore be detected only when EXEC is applied.
func TestExecAbortsBehindAnUnappliedWrite(t *testing.T) {
	h := newHarness(t)
	watcher, writer := h.dial(), h.dial()
	watcher.do("WATCH", "k")
	watcher.do("MULTI")
	watcher.do("SET", "k", "watcher")

	h.rep.completesAtOnce = false
	writer.send("SET", "k", "writer")
	h.turn(writer)
	watcher.send("EXEC")
	h.commitAll(watcher, writer)

	if got := watcher.takeOutput(); got != "*-1\r\n" {
		t.Errorf("EXEC replies %q, want an abort", got)
	}
}
