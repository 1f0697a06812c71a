package sim

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// Each node restarts from a snapshot, and therefore applies the later writes before it has rebuilt its search index.
// The node must still reach the same state as the others, also in the last round, where the writes hit maxmemory.
func TestNodeWithUnbuiltIndexesReachesTheSameState(t *testing.T) {
	tier.Medium(t)
	for i := range tier.Size(1, 4, 40) {
		w := newScenarioWorld(layout{mode: Always, nodes: 3, seedOffset: i})
		w.cfg.snapshotBytes = 4 << 20 // Only the script takes snapshots.
		playIn(t, w, func(s scenario) {
			c := s.connect(s.leader(1))
			c.expect(history.OK, "CONFIG", "SET", "maxmemory", "4mb")
			c.expect(history.OK, "FT.CREATE", "i", "SCHEMA", "t", "TEXT")
			c.writeDocuments("first", 100)

			for round, p := range s.load.procs() {
				s.restartAfter(p, func(c *scriptedClient) {
					if refused := c.writeDocuments(fmt.Sprint("round", round), 20); refused > 0 {
						s.failf("%d writes were refused below the limit", refused)
					}
				})
			}

			s.restartAfter(s.leader(1), func(c *scriptedClient) {
				limit := c.p.core.State().MemoryUsed() + 50<<10
				c.expect(history.OK, "CONFIG", "SET", "maxmemory", strconv.Itoa(limit))
				if refused := c.writeDocuments("last", 40); refused < 20 || refused == 40 {
					s.failf("%d of 40 writes were refused at the limit", refused)
				}
			})
		})
	}
}

// writeDocuments sends one pipeline of hashes with new words, and returns how many were refused for lack of memory.
func (c *scriptedClient) writeDocuments(prefix string, count int) (refused int) {
	var commands [][]string
	for i := range count {
		key := fmt.Sprint(prefix, "x", i)
		var text strings.Builder
		for word := range 20 {
			fmt.Fprintf(&text, "%sx%d ", key, word)
		}
		commands = append(commands, []string{"HSET", key, "t", text.String()})
	}
	c.send(commands...)
	c.w.until("the documents are written", giveUpAfter, func() bool { return len(c.replies) == count })

	for _, reply := range c.replies {
		if strings.HasPrefix(reply, "-OOM") {
			refused++
		} else if reply != "1" {
			c.w.failf("node %d replies %q to HSET", c.p.i, reply)
		}
	}
	c.replies = nil
	return refused
}

// restartAfter lets p take a snapshot, calls write with a client of the leader, and restarts p. It then compares the
// states of all nodes.
func (s scenario) restartAfter(p *proc, write func(c *scriptedClient)) {
	hasSnapshot := false
	p.post(func() { p.node.Snapshot(sessionsGroup, func(err error) { hasSnapshot = err == nil }) })
	s.until("the node has a snapshot", healLimit, func() bool { return hasSnapshot })

	write(s.connect(s.leader(1)))
	s.runFor(time.Second)
	p.crash(false)
	p.revive()
	s.until("the cluster heals", healLimit, s.settled)

	for _, other := range s.faults.others(p) {
		s.until("the nodes have applied the same entries", healLimit, func() bool {
			isApplying := p.core.IsBehind() || other.core.IsBehind()
			return !isApplying && p.core.State().Applied() == other.core.State().Applied()
		})
		if p.machines[sessionsGroup].hash() != other.machines[sessionsGroup].hash() {
			s.failf("the state of node %d is not that of node %d", p.i, other.i)
		}
	}
}
