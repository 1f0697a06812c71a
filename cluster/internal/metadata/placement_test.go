package metadata

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

func TestInvalidOrUnsupportedMoveIsRefused(t *testing.T) {
	m := New(ShardLevel, new(uint64))
	m.ClusterID, m.Level = "c", 1
	m.Groups = []GroupRecord{{ID: 0}, {ID: 1, Voters: []uint64{1, 2, 3}}, {ID: 2, Shard: true,
		Voters: []uint64{4, 5, 6}}, {ID: 3, Shard: true, Voters: []uint64{7}}, {ID: 4, Shard: true}}
	if _, err := m.apply(Op{Kind: "move", DB: 1, Shard: 2}); !errors.Is(err, ErrRefused) {
		t.Errorf("while a node has an older program: %v", err)
	}
	m.Level = ShardLevel
	for _, test := range []struct {
		db    int
		to    uint32
		error string
	}{
		{1, 0, "there is no shard 0"},
		{1, 1, "database 1 is on shard 1"},
		{1, 3, "fewer voters"},
		{1, 4, "there is no shard 4"},
		{1, 5, "there is no shard 5"},
		{-1, 2, "there is no database -1"},
		{80, 2, "there is no database 80"},
		{16, 2, "database 0 is not partitioned"},
		{1, 2, ""},
		{1, 2, "database 1 is moving to shard 2"},
		{15, 2, ""},
	} {
		_, err := m.apply(Op{Kind: "move", DB: test.db, Shard: test.to})
		if (err == nil) != (test.error == "") ||
			err != nil && (!errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), test.error)) {
			t.Errorf("database %d to shard %d: %v", test.db, test.to, err)
		}
	}
}

// Once database 0 is partitioned, its slot ranges can move, but the database as a whole cannot.
func TestPartitionedDatabaseMovesOnlyBySlotRange(t *testing.T) {
	m := New(ShardLevel, new(uint64))
	m.ClusterID, m.Level = "c", ShardLevel
	m.Groups = []GroupRecord{{ID: 0}, {ID: 1, Voters: []uint64{1}}}
	m.Nodes = []NodeRecord{{Number: 1}, {Number: 2, Shard: 2, ID: "2"}}
	do := func(fault string, op Op) {
		t.Helper()
		_, err := m.apply(op)
		if (err == nil) != (fault == "") || err != nil &&
			(!errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), fault)) {
			t.Fatalf("%+v: %v", op, err)
		}
	}
	do("there is no other shard", Op{Kind: "cut"})
	m.Groups = append(m.Groups, GroupRecord{ID: 2, Shard: true, Voters: []uint64{2}, Founder: 2})
	do("", Op{Kind: "move", Shard: 2})
	do("database 0 is moving to shard 2", Op{Kind: "cut"})
	do("", Op{Kind: "moved", Move: 1, Arrived: true})
	do("database 0 is not partitioned", Op{Kind: "divided"})
	for range 2 {
		do("", Op{Kind: "cut"})
	}
	for range 2 {
		do("", Op{Kind: "divided"})
	}
	do("database 0 is partitioned", Op{Kind: "move", Shard: 1})
	do("the slot range 256-511 is on shard 2", Op{Kind: "move", DB: 17, Shard: 2})
	// Database 0 itself moves with its last slot range, so that shard 2 becomes empty and can be removed.
	for i := range MaxDBNumbers - MaxDatabases {
		if m.ShardOf(0) != 2 || m.ShardOf(MaxDatabases+i) != 2 {
			t.Fatalf("part %d: %+v", i, m.Places)
		}
		do("last voter", Op{Kind: "remove", NodeID: "2"})
		do("", Op{Kind: "move", DB: MaxDatabases + i, Shard: 1})
		do("", Op{Kind: "moved", Move: uint64(i) + 2, Arrived: true})
	}
	if m.ShardOf(0) != 1 {
		t.Errorf("database 0 is at %d: %+v", m.ShardOf(0), m.Places)
	}
	do("", Op{Kind: "remove", NodeID: "2"})
}

// The last node of a shard can be removed only when the shard owns no database. A new node can then bootstrap the shard
// again.
func TestLastNodeOfEmptyShardCanBeRemoved(t *testing.T) {
	m := New(ShardLevel, new(uint64))
	do := func(op Op) error {
		_, err := m.apply(op)
		m.recomputeLevels()
		return err
	}
	admit := func(id string, port int) {
		t.Helper()
		if err := do(Op{Kind: "admit", NodeID: id, Addr: nodestatus.Addr{Host: "h", BusPort: port}, Level: ShardLevel,
			Shard: 2}); err != nil {
			t.Fatal(err)
		}
	}
	if err := do(Op{Kind: "init", ClusterID: "c", MaxVoters: 5, Groups: 1, NodeID: "1",
		Addr: nodestatus.Addr{Host: "h", BusPort: 1}, Level: ShardLevel}); err != nil {
		t.Fatal(err)
	}
	admit("2", 2)
	admit("3", 3)
	for _, step := range []struct {
		op Op
		ok bool
	}{
		{Op{Kind: "found", NodeID: "2"}, true},
		{Op{Kind: "move", DB: 3, Shard: 2}, true},
		{Op{Kind: "remove", NodeID: "3"}, true},
		{Op{Kind: "remove", NodeID: "2"}, false}, // A database is moving to the shard.
		{Op{Kind: "moved", Move: 1, Arrived: true}, true},
		{Op{Kind: "remove", NodeID: "2"}, false},
		{Op{Kind: "move", DB: 3, Shard: 1}, true},
		{Op{Kind: "moved", Move: 2, Arrived: true}, true},
		{Op{Kind: "voter", NodeID: "2", NonVoter: true}, false},
		{Op{Kind: "remove", NodeID: "1"}, false}, // The first shard can never be removed.
		{Op{Kind: "remove", NodeID: "2"}, true},
	} {
		if err := do(step.op); (err == nil) != step.ok {
			t.Fatalf("%+v: %v", step.op, err)
		}
	}
	if len(m.Groups) != 2 {
		t.Fatalf("%+v", m.Groups)
	}
	admit("4", 4)
	if err := do(Op{Kind: "found", NodeID: "4"}); err != nil || len(m.WantedVoters(2)) != 1 {
		t.Errorf("a new shard 2: %v, %v", m.WantedVoters(2), err)
	}
}

// As long as no database has moved, the encoded metadata has no fields for moves, so that an older version can read it.
func TestMetadataWithoutMovesKeepsOldFormat(t *testing.T) {
	m := New(ShardLevel, new(uint64))
	b, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(b, []byte("place")) || bytes.Contains(b, []byte("move\"")) ||
		bytes.Contains(b, []byte("moves")) || bytes.Contains(b, []byte("cut")) || bytes.Contains(b, []byte("divided")) {
		t.Errorf("%s", b)
	}
	if b := EncodeOp(Op{Kind: "voter"}); bytes.Contains(b, []byte("db")) || bytes.Contains(b, []byte("move")) ||
		bytes.Contains(b, []byte("arrived")) {
		t.Errorf("%s", b)
	}
}
