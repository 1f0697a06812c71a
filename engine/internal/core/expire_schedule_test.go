package core

import (
	"fmt"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

func TestLevelAndSweepDecideHowManyKeysExpire(t *testing.T) {
	tier.Medium(t)
	const keys = dueMax + 100
	for _, tt := range []struct{ level, sweep, removed, shown int }{
		{5, 0, 20_000, 100}, {6, 0, 256, 0}, {6, 777, 777, 0}, {6, 1 << 30, 20_000, 0},
	} {
		n := newNode(t)
		for i := range keys {
			n.batch.Command(0, args(fmt.Sprintf("SET %d v PX 10", i)))
		}
		n.batch.SetLevel(tt.level)
		n.apply()
		n.nowMs += 10
		if tt.sweep > 0 {
			n.batch.data = n.e.expiry.SweepEntry(tt.sweep)
		}
		n.apply()
		view := n.e.ReadView(0)
		stored := n.e.data.lenOf(0)
		live, frozen := stored-n.e.expiry.unremoved(0), stored-view.e.expiry.unremoved(0)
		view.Release()
		if keys-stored != tt.removed || live != tt.shown || frozen != tt.shown {
			t.Errorf("%+v: %d keys were removed; DBSIZE is %d, and %d on a view", tt, keys-stored, live, frozen)
		}
	}
}

func TestLeaseEndsAheadOfAnExpiryBacklog(t *testing.T) {
	n := newNode(t)
	for i := range 10 * dueStep {
		n.batch.Command(0, args(fmt.Sprintf("SET %d v PX 10", i)))
	}
	n.batch.Command(0, args("LOCK l 20"))
	n.batch.Command(0, args("LOCK l 20 BLOCK 0"))
	for _, tt := range []struct {
		passedMs int64
		blocked  int
	}{{0, 1}, {19, 1}, {1, 0}} {
		n.nowMs += tt.passedMs
		n.apply()
		if n.e.Blocked() != tt.blocked {
			t.Fatalf("%+v: %d calls are blocked", tt, n.e.Blocked())
		}
	}
}
