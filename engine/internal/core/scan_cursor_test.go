package core

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

func TestScanLeavesItsCallbackOnTheStack(t *testing.T) {
	space := keyspace.New([4]uint64{1, 2, 3, 4})
	space.Set([]byte("key"), []byte("value"), keyspace.SetOptions{})
	allocations := testing.AllocsPerRun(10, func() {
		seen := 0
		scanSpace(space, false, 0, scanGrain, 10, func(keyspace.Record) bool {
			seen++
			return true
		})
		if seen != 1 {
			t.Errorf("the scan visited %d keys, want 1", seen)
		}
	})
	if allocations != 0 {
		t.Errorf("a scan allocates %v times, want 0", allocations)
	}
}
