package cluster

import (
	"errors"
	"testing"
)

// disowning notes which databases a recovered shard lets go of.
type disowning struct {
	register
	left map[int]uint64
}

func (d *disowning) Disown(_ bool, of func(db int, last uint64) (number uint64, mayBeElsewhere bool)) {
	d.left = map[int]uint64{}
	for db := range maxDatabases {
		if number, left := of(db, 0); left {
			d.left[db] = number
		}
	}
}

// A node is cut off while a database leaves its shard. The shard then loses its other nodes, and goes on from this one,
// which lets go of the database: the other members know where it is.
func TestRecoveredShardReleasesDatabaseThatMovedAway(t *testing.T) {
	c := newEpochs(t, 41, 3, 3)
	d := c.node(1)
	d.paused = true
	v, err := c.wantMove(4, 3, 2)
	if err == nil {
		err = c.endMove(4, v.Number, true)
	}
	if err != nil {
		t.Fatal(err)
	}
	for i := 1; i <= 3; i++ {
		c.kill(i)
	}
	n, _, err := d.openSurvivor()
	if err != nil {
		t.Fatal(err)
	}
	if n.Places().ShardOf(3) != 1 {
		t.Fatal("it knows that already")
	}
	sm := &disowning{}
	n.groups.byID(1).sm = sm
	if err := errors.Join(n.Recover(), n.Close()); err != nil {
		t.Fatal(err)
	}
	if len(sm.left) != 1 || sm.left[3] != v.Number {
		t.Errorf("it lets go of %v, want database 3 by move %d", sm.left, v.Number)
	}
}
