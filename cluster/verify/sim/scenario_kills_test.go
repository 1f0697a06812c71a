package sim

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// transfer moves one unit between two keys. ARGV[1] and ARGV[2] are the lengths of its loops before and between the
// writes.
const transfer = `for i = 1, ARGV[1] do end redis.call('DECR', 'from')
	for i = 1, ARGV[2] do end redis.call('INCR', 'to')`

// playWithShortTransfers plays a scenario on three nodes, in which transfer is short if its loops are.
func playWithShortTransfers(t *testing.T, seedOffset int, script func(s scenario)) {
	t.Helper()
	w := newScenarioWorld(layout{mode: Always, nodes: 3, seedOffset: seedOffset})
	w.cfg.extraSteps = 1000
	playIn(t, w, script)
}

// runShortTransfers runs transfer so often that its next run starts without a savepoint.
func (c *scriptedClient) runShortTransfers() {
	for range 20 {
		c.expect(history.Null, "EVAL", transfer, "0", "0", "0")
	}
}

// killUntilReplies requests a kill at each node every millisecond, until c has n replies. It returns those replies.
func (s scenario) killUntilReplies(c *scriptedClient, n int, isForced bool, nodes ...*proc) (replies string) {
	for end := s.now + giveUpAfter; len(c.replies) < n; s.runFor(time.Millisecond) {
		if s.now > end {
			s.failf("the client has only the replies %q\n%s", c.replies, s.describe())
		}
		for _, p := range nodes {
			if p.core.KillScript(isForced) {
				p.kick(s.now)
			}
		}
	}
	replies = strings.Join(c.replies, ";")
	c.replies = nil
	return replies
}

// requireTransferSum checks the sum of the keys of transfer at each node.
func (s scenario) requireTransferSum(want int, nodes ...*proc) {
	const sum = "return redis.call('GET', 'from') + redis.call('GET', 'to')"
	for _, p := range nodes {
		s.connect(p).expect(strconv.Itoa(want), "EVAL_RO", sum, "0")
	}
}

// Each node acts on the kills by itself, as when the leader does not answer. Some scripts become long before their
// first write, and others after it.
func TestUnforcedKillsLeaveNoScriptHalfDone(t *testing.T) {
	tier.Medium(t)
	early, late := []string{"EVAL", transfer, "0", "300000", "0"}, []string{"EVAL", transfer, "0", "0", "300000"}
	for seedOffset := range 3 {
		playWithShortTransfers(t, seedOffset, func(s scenario) {
			nodes := s.faults.others()
			c := s.connect(nodes[seedOffset])
			all := ""
			for _, commands := range [][][]string{{early}, {late}, {late, early, late},
				{{"MULTI"}, early, early, late, early, {"EXEC"}}} {
				c.runShortTransfers()
				c.send(commands...)
				all += s.killUntilReplies(c, len(commands), false, nodes...)
			}
			if !strings.Contains(all, killedScript) || !strings.Contains(all, history.Null) {
				s.failf("some scripts must be killed, and some must end: %s", all)
			}
			s.requireTransferSum(0, nodes...)
		})
	}
}

func TestForcedKillEndsAScriptWithLastingWrites(t *testing.T) {
	playWithShortTransfers(t, 0, func(s scenario) {
		leader, follower, other := s.voters(1)
		c := s.connect(leader)
		c.runShortTransfers()
		c.send([]string{"EVAL", transfer, "0", "0", "1e15"})
		if reply := s.killUntilReplies(c, 1, true, follower); !strings.Contains(reply, "first writes stay") {
			s.failf("the script's client gets %s", reply)
		}
		s.requireTransferSum(-1, leader, follower, other)
	})
}
