package keyspace

import (
	"fmt"
	"testing"
)

// A prefetch hint is looked up by the address of the key's bytes. The caller may have put a different key at that
// address since.
func TestStaleHintDoesNotMatchAnotherKey(t *testing.T) {
	s := New([4]uint64{1, 2, 3, 4})
	for i := range 100 {
		s.Set(fmt.Append(nil, i), fmt.Append(nil, "of ", i), SetOptions{})
	}
	key := []byte("11")
	for _, now := range []string{"11", "22", "no"} {
		copy(key, "11")
		(&Prefetcher{In: [PrefetchMax]*Space{s}}).Load([][]byte{key})
		copy(key, now)
		if r, found := s.Get(key); found != (now != "no") || found && string(r.Value()) != "of "+now {
			t.Errorf("Get(%s) after a hint for 11: found %v", key, found)
		}
		s.Set(key, []byte("new "+now), SetOptions{})
		if r, found := s.Get([]byte(now)); !found || string(r.Value()) != "new "+now {
			t.Errorf("Set(%s) after a hint for 11 is lost", key)
		}
	}
}
