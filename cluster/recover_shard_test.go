package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
)

// Two nodes of a shard are lost for ever. The third goes on with all that it has, as the same member, and new nodes
// join it. The other shard does not notice.
func TestShardRecoversFromOneSurvivor(t *testing.T) {
	for _, survivor := range []int{2, 4} {
		c := newShards(t, uint64(survivor))
		group, others := uint32(1+survivor/4), []int{1, 3}
		if group == 2 {
			others = []int{5, 6}
		}
		c.writeTo(1, "one", 1, 2, 3)
		c.writeTo(2, "two", 4, 5, 6)
		c.run(time.Second)
		ids := []string{c.node(others[0]).n.NodeID, c.node(others[1]).n.NodeID}
		for _, i := range others {
			c.kill(i)
		}
		d := c.node(survivor)
		d.n.Propose(group, &Proposal{Data: []byte("alone"), Proposer: &call{}})
		d.kicked = true
		c.run(time.Second)
		c.kill(survivor)
		if _, _, err := d.openSurvivor(); !errors.Is(err, ErrRefused) {
			t.Fatalf("before the others are removed: %v", err)
		}
		c.restart(survivor)
		for _, id := range ids {
			if err := c.remove(survivor, id); !errors.Is(err, ErrStillVotes) {
				t.Fatalf("the removal from a shard without a quorum: %v, want ErrStillVotes", err)
			}
		}
		c.run(time.Second)
		number := d.n.Number
		c.kill(survivor)
		n, r, err := d.openSurvivor()
		if err != nil || r.Shard != group || r.Meta || len(r.There) != 3 {
			t.Fatalf("%+v, %v", r, err)
		}
		if err := errors.Join(n.Recover(), n.Close()); err != nil {
			t.Fatal(err)
		}
		if err := d.recover(); !errors.Is(err, ErrNothingToRecover) {
			t.Errorf("a second time: %v", err)
		}
		c.restart(survivor)
		c.writeTo(group, "after", survivor)
		if want := []string{[]string{"one", "two"}[group-1], "after"}; d.n.Number != number ||
			!slices.Contains(d.sm.entries, want[0]) || !slices.Contains(d.sm.entries, want[1]) {
			t.Errorf("number %d, was %d; %q", d.n.Number, number, d.sm.entries)
		}
		if group == 2 {
			c.addNode()
			c.addNode()
			c.join(7, survivor)
			c.join(8, survivor)
			c.until("the shard has three voters", 20*time.Second, func() bool { return c.hasVoters(2, 4, 7, 8) })
			c.writeTo(1, "as before", 1, 2, 3)
		}
		if got := fmt.Sprint(c.node(others[0]).live(), c.node(others[1]).live()); got != "false false" {
			t.Errorf("the lost nodes are back: %s", got)
		}
	}
}
