package value

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// change holds what a command needs to add one element to a key.
type change struct {
	w     *Workspace
	rec   keyspace.Record
	found bool
	obj   keyspace.Object
	n     int
	text  []byte // begins with 10 bytes that no other element has
	score float64
}

// heapShapes lists collection types with a bound on their heap usage: perKey bytes, plus perElement bytes for each
// element, plus 1.4 times the elements' text. That factor is reached right after a buffer has grown by a quarter and
// the allocator has rounded it up by an eighth.
var heapShapes = []struct {
	name               string
	perKey, perElement int
	add                func(c change) Stored
}{
	{"hash", 240, 32, func(c change) Stored {
		h := c.w.Hash(c.rec, c.found, c.obj)
		h.Set(c.text[:10], c.text)
		return h.Stored()
	}},
	{"hash with deadlines", 400, 70, func(c change) Stored {
		h := c.w.Hash(c.rec, c.found, c.obj)
		h.SetUntil(c.text[:10], c.text, 1<<41+int64(c.n))
		return h.Stored()
	}},
	{"set", 320, 20, func(c change) Stored {
		s := c.w.Set(c.rec, c.found, c.obj)
		s.Add(c.text)
		return s.Stored()
	}},
	{"sorted set", 1000, 68, func(c change) Stored {
		z := c.w.Zset(c.rec, c.found, c.obj)
		z.Set(c.text, c.score)
		return z.Stored()
	}},
	{"list from the tail", 300, 2, func(c change) Stored {
		l := c.w.List(c.rec, c.found, c.obj)
		l.PushBack(c.text)
		return c.w.StoredList(l)
	}},
	{"list from the head", 300, 2, func(c change) Stored {
		l := c.w.List(c.rec, c.found, c.obj)
		l.pushFront(c.text)
		return c.w.StoredList(l)
	}},
	{"stream", 3000, 12, func(c change) Stored {
		stored := Stored{Type: TypeStream}
		if !c.found {
			c.obj = NewStream()
			stored.Object = c.obj
		}
		c.obj.(*Stream).Append(StreamID{Ms: uint64(c.n + 1)}, [][]byte{c.text[:1], c.text}, &c.w.Config.Limits)
		return stored
	}},
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // The second collection empties the sync.Pools.
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// startSpareThreads makes the runtime start extra threads, which then stay idle. On a busy machine, the runtime would
// otherwise start a thread during a measurement, which takes 5 kB of the heap.
var startSpareThreads = sync.OnceFunc(func() {
	threads := 4 * runtime.GOMAXPROCS(0)
	var locked, ended sync.WaitGroup
	locked.Add(threads)
	for range threads {
		ended.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	ended.Wait()
})

// heapPerKey builds collections element by element. It returns the average heap bytes per key, and the last collection.
func heapPerKey(add func(change) Stored, count, length, totalBytes int) (int, keyspace.Object) {
	startSpareThreads()
	c, r := change{w: &Workspace{Config: &Config{Limits: DefaultLimits()}}}, rand.New(rand.NewPCG(1, 2))
	keys, space := 1+totalBytes/(count*(length+50)+100), keyspace.New([4]uint64{})
	before, padding := 0, strings.Repeat("x", length-10)
	for k := range 1 + keys {
		if k == 1 { // Start measuring after the first key, which has allocated the buffers that all keys share.
			before = liveHeap()
		}
		key := fmt.Appendf(nil, "key:%012d", k)
		for c.n = range count {
			c.text, c.score, c.obj = fmt.Appendf(c.text[:0], "f%09d%s", k*count+c.n, padding), r.Float64(), nil
			if c.rec, c.found = space.Get(key); c.found && c.rec.Object() != nil {
				c.obj, _ = space.Mutate(key, 1)
			}
			s := add(c)
			o := (keyspace.SetOptions{Type: uint8(s.Type), Encoding: s.Encoding})
			if s.Object != nil {
				c.obj = s.Object
				space.SetObject(key, s.Object, o)
			} else if s.Blob != nil {
				space.Set(key, s.Blob, o)
			}
		}
	}
	defer runtime.KeepAlive(space)
	defer runtime.KeepAlive(c.w)
	return (liveHeap() - before) / keys, c.obj
}

func TestCollectionsAreCompact(t *testing.T) {
	tier.Medium(t)
	counts, lengths := []int{4, 600, 1, 9, 20, 65, 130, 200, 400, 3000}, []int{100, 10, 36, 600}
	for _, shape := range heapShapes {
		for _, length := range lengths[:tier.Size(1, 4, 4)] {
			line := ""
			for _, count := range counts[:tier.Size(2, 10, 10)] {
				heap, obj := heapPerKey(shape.add, count, length, 500_000)
				if limit := shape.perKey + count*(shape.perElement+length*14/10); heap > limit {
					t.Errorf("%s, %d of %d bytes: %d bytes, at most %d", shape.name, count, length, heap, limit)
				}
				line += fmt.Sprintf(" %d:%d", count, heap/count)
				if o, ok := obj.(interface{ Footprint() int }); ok {
					const keyBytes = 125
					line += fmt.Sprintf("(%d)", (keyBytes+o.Footprint())/count)
				}
			}
			t.Logf("%s, length %d; count:heap(footprint) per element:%s", shape.name, length, line)
		}
	}
}

// The first two limits are 1.2 times the memory of Redis 8.8 for such hashes. The third hash is a small table.
func TestHashesWithDeadlinesAreCompact(t *testing.T) {
	tier.Medium(t)
	for _, c := range []struct{ count, length, limit int }{{5, 20, 434}, {20_000, 20, 1_980_000}, {4, 100, 900}} {
		heap, obj := heapPerKey(heapShapes[1].add, c.count, c.length, 5_000_000)
		space := keyspace.New([4]uint64{})
		space.SetObject(make([]byte, 16), obj, keyspace.SetOptions{Type: uint8(TypeHash)})
		estimate := space.Footprint()
		t.Logf("%d fields: a heap of %d bytes, and a footprint of %d", c.count, heap, estimate)
		if heap > c.limit || estimate < heap*85/100 || estimate > heap*115/100 {
			t.Errorf("want a heap of at most %d bytes, and a footprint within 15 %% of the heap", c.limit)
		}
	}
}
