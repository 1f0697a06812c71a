package cluster

import (
	"testing"
	"time"
)

// A transfer of leadership is short for reads as well: a new leader that can't confirm them yet keeps what the
// followers ask.
func TestReadsContinueDuringLeadershipTransfer(t *testing.T) {
	c := newTestCluster(t, 143, 3, nil)
	moved := 0
	for i := range 60 {
		old := c.leader()
		next := c.node(i%3 + 1)
		if next == old {
			continue
		}
		old.n.Transfer(1, next.n.NodeID, func(error) {})
		for range 20 {
			for _, d := range c.nodes {
				began := c.net.now
				r := d.read()
				c.until("a read", time.Second, func() bool { return r.done })
				if took := c.net.now - began; took > 50*time.Millisecond {
					t.Fatalf("transfer %d: a read takes %v", i, took)
				}
			}
		}
		if c.leader() != old {
			moved++
		}
	}
	if moved < 30 {
		t.Errorf("leadership moved %d times", moved)
	}
}

// With three voters, a read takes one round trip at any node, and at most half a round trip more beside other readers.
func TestReadTakesOneRoundTrip(t *testing.T) {
	const roundTrip = 40 * time.Millisecond
	c := newTestCluster(t, 144, 3, nil)
	c.net.delay = roundTrip / 2
	for _, d := range c.nodes {
		for _, others := range []bool{false, true} {
			var total time.Duration
			const reads = 20
			for i := range reads {
				for range i % 7 {
					c.step()
				}
				began := c.net.now
				r := d.read()
				c.until("a read", time.Second, func() bool {
					if others {
						d.read()
					}
					return r.done
				})
				total += c.net.now - began
			}
			limit := map[bool]float64{false: 1.1, true: 1.5}[others]
			if trips := float64(total) / reads / float64(roundTrip); trips > limit {
				t.Errorf("leader: %v, other readers: %v: %.2f round trips", d == c.leader(), others, trips)
			}
		}
	}
}
