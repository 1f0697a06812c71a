package keyspace

import (
	"encoding/binary"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestLoadKeepsTheOrderOfSeveralBatchesOfDeadlines(t *testing.T) {
	tier.Medium(t)
	const keys = loadDeadlines + 1001
	deadlineOf := func(i int64) int64 { return 1 + i*7919%keys } // each time from 1 to keys occurs once
	s := New([4]uint64{1, 2, 3, 4})
	var i int64
	err := s.Load(func() (Item, bool) {
		i++
		return Item{Key: binary.BigEndian.AppendUint64(nil, uint64(i)), DeadlineMs: deadlineOf(i)}, i <= keys
	})
	if err != nil {
		t.Fatal(err)
	}
	var last int64
	s.EachDueKey(new(DueCursor), keys, func(r Record) bool {
		last++
		if ms := deadlineOf(int64(binary.BigEndian.Uint64(r.Key()))); ms != last {
			t.Fatalf("key number %d in the order of expiry has the deadline %d", last, ms)
		}
		return true
	})
	if last != keys || s.Expires() != keys {
		t.Errorf("%d keys are due, and %d have a deadline, want %d", last, s.Expires(), keys)
	}
}
