package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestFollowerThatAppliesSlowlyBoundsItsLog(t *testing.T) {
	tier.Medium(t)
	for name, isNeeded := range map[string]bool{"the quorum continues": false, "the quorum needs the follower": true} {
		t.Run(name, func(t *testing.T) {
			const entries, entryBytes = 160, 256 << 10
			c := newPriorityCluster(t, 76, 3, withFullCache(true))
			l, f := c.node(1), c.node(2)
			isStuck := true
			f.n.cfg.Behind = func(group uint32) (behind, full bool) { return false, group == 1 && isStuck }
			if isNeeded {
				c.kill(3)
			}

			value := strings.Repeat("x", entryBytes)
			for range entries {
				l.propose(value)
				c.step()
			}
			c.run(500 * time.Millisecond)

			limit := f.n.groups.all[1].catchUp.logBudget()
			if size := f.n.store.log.Size(1); size > limit {
				t.Errorf("the follower's log has %d bytes, want at most %d", size, limit)
			}
			if applied := len(l.sm.entries); (applied < entries) != isNeeded {
				t.Errorf("the leader has applied %d of %d entries", applied, entries)
			}

			isStuck = false
			c.until("the follower has caught up", 10*time.Second, func() bool { return len(f.sm.entries) == entries })
		})
	}
}

// The followers' logs are full of unapplied entries while a long script waits for its verdict (keep or kill). The
// verdict is itself a log entry, so the followers must accept further entries despite the limit.
func TestFullFollowerLogsStillAcceptAScriptVerdict(t *testing.T) {
	tier.Medium(t)
	for name, losesLeader := range map[string]bool{"same leader": false, "new leader": true} {
		t.Run(name, func(t *testing.T) {
			c := newPriorityCluster(t, 78, 3, withFullCache(true))
			followers := c.nodes[1:]
			awaitsVerdict := false
			for _, f := range followers {
				f.n.cfg.Behind = func(group uint32) (behind, full bool) { return group == 1, group == 1 && !awaitsVerdict }
			}

			for range 100 {
				c.node(1).propose(strings.Repeat("x", 256<<10))
				c.step()
			}
			for _, f := range followers {
				c.until("the follower's log is full", time.Second, f.n.groups.all[1].logIntake.isFull)
			}
			if losesLeader {
				c.kill(1)
				c.run(2 * time.Second)
			}

			awaitsVerdict = true
			verdict := followers[0].propose("verdict")
			c.until("the verdict has arrived", time.Second, func() bool { return verdict.appliedCount == 1 })
		})
	}
}

func TestBatchLargerThanTheLogBudgetIsApplied(t *testing.T) {
	tier.Medium(t)
	c := newPriorityCluster(t, 79, 3, withFullCache(true))
	l := c.node(1)

	batch := l.proposeLarge(strings.Repeat("x", 2*int(l.n.groups.all[1].catchUp.logBudget())))
	c.until("all nodes have the batch", 5*time.Second, func() bool { return batch.appliedCount == 1 && c.settled() })
}
