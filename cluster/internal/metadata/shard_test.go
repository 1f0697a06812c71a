package metadata

import (
	"errors"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

func TestInvalidShardJoinIsRefused(t *testing.T) {
	for _, test := range []struct {
		level int
		shard uint32
		port  int
		ok    bool
	}{
		{1, 2, 9, false}, // A member's version does not support shards.
		{ShardLevel, 2, 9, true},
		{ShardLevel, 1, 9, false}, // Shard 1 is implicit, and cannot be requested.
		{ShardLevel, Slots + 1, 9, false},
		{ShardLevel, 2, 1, false}, // The address belongs to a node of shard 1.
	} {
		m := New(ShardLevel, new(uint64))
		if _, err := m.apply(Op{Kind: "init", ClusterID: "c", MaxVoters: 5, Groups: 1, NodeID: "1", Level: test.level,
			Addr: nodestatus.Addr{Host: "h", BusPort: 1}}); err != nil {
			t.Fatal(err)
		}
		m.recomputeLevels()
		_, err := m.apply(Op{Kind: "admit", NodeID: "2", Addr: nodestatus.Addr{Host: "h", BusPort: test.port},
			Replaces: m.NumberAtAddr(nodestatus.Addr{Host: "h", BusPort: test.port}),
			Level:    test.level, Shard: test.shard})
		if (err == nil) != test.ok || err != nil && !errors.Is(err, ErrRefused) {
			t.Errorf("%+v: %v", test, err)
		}
		if got := len(m.Groups) == 3; got != test.ok {
			t.Errorf("%+v: there are %d groups", test, len(m.Groups))
		}
	}
}
