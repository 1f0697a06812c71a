package resp

import (
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
)

// duringWritingScript calls f once, while a script that has written is suspended. The script has had the given number
// of short runs before.
func (h *harness) duringWritingScript(shortRuns int, f func()) {
	h.t.Helper()
	const script = "redis.call('INCR', 'n') for i = 1, ARGV[1] do end"
	h.rep.eng.OnLong(0, func(engine.LongScript, bool) engine.Verdict { return engine.Keep })
	c := h.dial()
	for range shortRuns {
		c.expect("$-1\r\n", "EVAL", script, "0", "1")
	}

	isCalled := false
	h.onSuspend(func() {
		if !isCalled {
			isCalled = true
			f()
		}
	})
	c.expect("$-1\r\n", "EVAL", script, "0", "1000000")
	if !isCalled {
		h.t.Fatal("the script was never suspended")
	}
}

func (h *harness) expectKills(want ...string) {
	h.t.Helper()
	if got := h.rep.operator.calls; !slices.Equal(got, want) {
		h.t.Errorf("the replica has got %q, want %q", got, want)
	}
}

func TestScriptKillEndsAScriptThatCanBeUndone(t *testing.T) {
	h := newHarness(t)
	killer := h.dial()
	h.duringWritingScript(1, func() { killer.expect("+OK\r\n", "SCRIPT", "KILL") })
	h.expectKills("kill false")
}

func TestOnlyFoxtailKillEndsAScriptWithLastingWrites(t *testing.T) {
	h := newHarness(t)
	killer := h.dial()
	killer.expect("-"+string(errNotBusy)+"\r\n", "FOXTAIL", "KILL")
	h.duringWritingScript(20, func() {
		killer.expect("-"+string(errUnkillable)+"\r\n", "SCRIPT", "KILL")
		killer.expect("+OK\r\n", "FOXTAIL", "KILL")
	})
	h.expectKills("kill true")
}

// newLeaderAndFollower returns two linked nodes, of which the first leads.
func newLeaderAndFollower(t *testing.T) (l *linkedNodes, leader, follower *harness) {
	l = newLinkedNodes(t, 2)
	leader, follower = l.nodes[0], l.nodes[1]
	follower.rep.isFollower = true
	follower.rep.status.Groups = []nodestatus.Group{{Group: 1, Role: "follower", Leader: 1}}
	return l, leader, follower
}

func TestFollowerPassesAKillToTheLeader(t *testing.T) {
	l, leader, follower := newLeaderAndFollower(t)
	killer := follower.dial()
	leader.duringWritingScript(20, func() {
		l.expect(killer, "-"+string(errUnkillable)+"\r\n", "SCRIPT", "KILL")
		l.expect(killer, "+OK\r\n", "FOXTAIL", "KILL")
	})
	leader.expectKills("kill true")

	// The script has ended at the leader, so its outcome is decided.
	leader.srv.CaughtUp()
	follower.duringWritingScript(1, func() { l.expect(killer, "-"+string(errNotBusy)+"\r\n", "SCRIPT", "KILL") })
	follower.expectKills()
}

func TestFollowerKillsByItselfIfTheLeaderIsSilent(t *testing.T) {
	_, _, follower := newLeaderAndFollower(t)
	killer := follower.dial()
	follower.duringWritingScript(1, func() {
		killer.expectPending("SCRIPT", "KILL")
		follower.now.Mono += killReplyTimeout
		follower.turn()
		if got := killer.takeOutput(); got != "+OK\r\n" {
			t.Errorf("SCRIPT KILL replies %q", got)
		}
	})
	follower.expectKills("kill false")
}
