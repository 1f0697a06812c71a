package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestRunningNodeIsNotRecoveredBesideANewerLog(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		c := newTestCluster(t, 1, 5, func(cfg *Config) { cfg.Level, cfg.InMemory = epochLevel, inMemory })
		newer := c.leader()
		older := c.node(newer.i%5 + 1)
		c.net.cut(newer.addr.Bus(), older.addr.Bus())
		write := newer.propose("late")
		c.until("the write is applied", time.Second, func() bool { return write.applied > 0 })
		for _, d := range c.nodes {
			if d != newer && d != older {
				c.kill(d.i)
			}
		}
		c.run(3 * time.Second)
		check := func(d *testNode) (err error) {
			c.ask(d.i, func(n *Node, done func()) {
				CheckRecovery(n, func([]Addr) askFunc { return c.askNow },
					func(_ SurvivorState, e error) { err = e; done() })
			})
			return err
		}
		if err := check(older); err == nil || !strings.Contains(err.Error(), "newer at "+newer.addr.Client()) {
			t.Errorf("in memory %v: the check of the older node returns %v, want a refusal", inMemory, err)
		}
		if err := check(newer); err != nil {
			t.Errorf("in memory %v: the check of the newer node returns %v", inMemory, err)
		}
	}
}
