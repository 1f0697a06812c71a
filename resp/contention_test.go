package resp

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// leadingReplica is a leader whose read rounds never complete.
type leadingReplica struct{ *stubReplica }

func (leadingReplica) LeadsAndIsLevel() bool    { return true }
func (leadingReplica) RoundTrip() time.Duration { return 20 * time.Millisecond }

func TestWatchWaitsOnlyForANodeThatKeepsFailing(t *testing.T) {
	const own, other, third, attempt = 1, 2, 3, 80 * time.Millisecond
	h := newHarness(t)
	h.rep.atOnce, h.srv.replica = false, leadingReplica{h.rep}
	h.srv.SetOrigin(own)
	c := h.dial()
	pass := func(d time.Duration) {
		h.now.Mono += d
		h.rest(c)
	}
	exec := func(origin uint64, commits bool) {
		h.srv.Foreign().(engine.WatchSink).Watched(origin, []engine.Watch{{Key: []byte("hot")}}, commits)
		h.rest(c)
	}
	starve := func(origins ...uint64) {
		for range claimFailures {
			pass(attempt)
			for _, origin := range origins {
				exec(origin, false)
			}
		}
	}
	granted := func(when string, want bool) {
		t.Helper()
		if got := c.got(); (got == "+OK\r\n") != want {
			t.Fatalf("%s: the reply to WATCH is %q", when, got)
		}
		if want {
			c.expect("+OK\r\n", "UNWATCH")
		}
	}
	watch := func(key string) {
		c.send("WATCH", key)
		h.rest(c)
	}

	exec(other, false)
	watch("hot")
	granted("after one failure, and without a read round", true)

	starve(other, third)
	watch("cold")
	granted("for another key", true)
	watch("hot")
	granted("while two nodes starve", false)
	exec(other, true)
	granted("while one node starves", false)
	exec(third, true)
	granted("after both have committed", true)

	starve(other)
	watch("hot")
	pass(attempt)
	granted("during the next attempt", false)
	pass(attempt)
	granted("after the other client has given up", true)

	pass(claimForgetTime)
	starve(own)
	watch("hot")
	granted("while this node starves", true)
	exec(own, true)

	starve(other)
	watch("hot")
	for range 7 { // it fails because of writes without WATCH
		pass(attempt)
		exec(other, false)
	}
	granted("while the other node never commits", true)
}
