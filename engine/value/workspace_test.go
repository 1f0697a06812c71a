package value

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// keyspace.Space.Mutate invalidates the key's record, so code that edits the object must not read that record. An
// object that was changed in place also need not be stored again.
func TestMutatedObjectsDoNotNeedTheirRecord(t *testing.T) {
	w := Workspace{Config: &Config{Limits: DefaultLimits()}}
	seed := new([4]uint64)
	table, z, l := newFieldTable(seed), newBigZset(seed), newList(listLimitsOf(-2))
	table.set([]byte("a"), nil)
	z.set([]byte("a"), 1)
	l.PushBack([]byte("a"))
	var invalid keyspace.Record

	h := w.Hash(invalid, true, table)
	h.Set([]byte("b"), nil)
	s := w.Set(invalid, true, table)
	s.Add([]byte("c"))
	zs := w.Zset(invalid, true, z)
	zs.Set([]byte("b"), 2)
	ls := w.List(invalid, true, l)
	ls.PushBack([]byte("b"))
	for _, got := range []Stored{h.Stored(), s.Stored(), zs.Stored(), w.StoredList(ls)} {
		if got.Len < 2 || got.Blob != nil || got.Object != nil {
			t.Errorf("%v: %d elements, stored again: %v", got.Type, got.Len, got.Object != nil || got.Blob != nil)
		}
	}
}
