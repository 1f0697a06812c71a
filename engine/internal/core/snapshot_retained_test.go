package core

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

func TestSnapshotReportsRetainedMemory(t *testing.T) {
	e := New(Options{})
	const keys, size = 100, 10_000
	set := func(n int, version uint64) {
		for i := range n {
			val := bytes.Repeat([]byte{1}, size)
			e.data.spaceForWrite(0).Set(fmt.Append(nil, i), val, keyspace.SetOptions{Version: version})
		}
	}
	set(keys, 1)
	s := e.Snapshot()
	defer s.Release()
	check := func(when string, values int) {
		t.Helper()
		if r := e.Retained(s); r.Certain < values*size || r.Certain > values*(size+200) || r.Possible != 0 {
			t.Errorf("%s: %+v, want %d values", when, r, values)
		}
	}
	check("at first", 0)
	set(10, 2)
	set(10, 3)
	check("after ten keys were replaced twice", 10)
	e.data.dbs[0].space, e.data.dbs[1].space = nil, e.data.dbs[0].space
	check("after SWAPDB", 10)
	e.data.dbs[1].space = nil
	check("after FLUSHDB", keys)
}
