package keyspace

import (
	"slices"
	"testing"
)

// Two keys of one leaf exchange their slots while their moves are still queued: key "a" moves twice, and ends in the
// slot that key "b" has left.
func TestQueuedMovesMayExchangeSlots(t *testing.T) {
	s := New(testSeed)
	set := func(key string, size int) handle {
		s.Set([]byte(key), make([]byte, size), SetOptions{Version: 1})
		_, h, _ := s.locate([]byte(key))
		return h
	}
	slotOfA, slotOfB := set("a", 10), set("b", 100)
	s.sort()
	set("a", 200)
	if set("b", 10) != slotOfA || set("a", 100) != slotOfB || s.order.moves.n != 2 {
		t.Fatal("the keys have not exchanged their slots within one queue")
	}
	var keys []string
	s.Range(nil, nil, false, func(r Record) bool {
		keys = append(keys, string(r.Key()))
		return true
	})
	if !slices.Equal(keys, []string{"a", "b"}) {
		t.Errorf("the keys are %q, want a and b", keys)
	}
	check(t, s)
}
