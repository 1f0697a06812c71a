package keyspace

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A process's resident memory includes the free parts of the Go allocator's spans, so the test bounds the spans in use
// as well as the live heap.
func TestHeapFollowsAccountedMemoryWhileLargeValuesReplaceTinyKeys(t *testing.T) {
	tier.Slow(t)
	const keys = 1_000_000
	heap := func() (live, spans int) {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc), int(m.HeapInuse)
	}
	name, large := make([]byte, 0, 16), make([]byte, 1000)
	key := func(prefix byte, i int) []byte { return fmt.Appendf(name, "%c%012d", prefix, i*982451653%2000000011) }
	victims := rand.New(rand.NewPCG(1, 2)).Perm(keys)
	liveBefore, spansBefore := heap()
	s := New([4]uint64{0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9, 0x94d049bb133111eb, 0xd6e8feb86659fd93})
	s.unsorted.most = keys / 5000 // As in a cache of a gigabyte, most keys are in the ordered tree.
	for i := range keys {
		s.Set(key('k', i), large[:1], SetOptions{Version: 1})
	}
	limit := s.Footprint()
	for i, victim := range victims {
		s.Delete(key('k', victim), 2)
		if s.Footprint() < limit {
			s.Set(key('l', i), large, SetOptions{Version: 2})
		}
		if i%64 == 0 {
			s.Maintain(0)
		}
		if i%(keys/16) == 0 {
			live, spans := heap()
			live, spans = (live-liveBefore)*100/limit, (spans-spansBefore)*100/limit
			if live > 113 || spans > 120 {
				t.Errorf("after %d evictions, the heap is %d %% of the charge, and its spans %d %%", i, live, spans)
			}
		}
	}
}
