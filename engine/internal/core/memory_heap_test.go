package core

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// shape describes how to fill a database with one kind of data, and how to remove most of that data again.
type shape struct {
	name        string
	keys, items int    // number of keys, and of items in each key
	add, remove string // commands, in which K is the key's number, I the item's number, and V a value or vector
	keptOneIn   int    // One in this many items is not removed.
	valueBytes  int
	isQuick     bool // runs in the default tier
}

var shapes = []shape{
	{"small strings", 1, 400_000, "SET I V", "DEL I", 1, 16, false},
	{"mass deletion", 1, 400_000, "SET I V", "DEL I", 50, 100, false},
	{"mass deletion with deadlines", 1, 200_000, "SET I V EX 9999", "DEL I", 50, 100, false},
	{"mass deletion of objects", 1, 100_000, "SADD I V", "DEL I", 50, 100, false},
	{"mass deletion of inlined hashes", 1, 100_000, "HSET I f V", "DEL I", 50, 100, false},
	{"big strings", 1, 100, "SET I V", "SET I x", 10, 500_000, false},
	{"hash", 1, 200_000, "HSET K I V", "HDEL K I", 1, 100, false},
	{"shrunk hash", 1, 200_000, "HSET K I V", "HDEL K I", 20, 100, false},
	{"halved hash", 1, 100_000, "HSET K I V", "HDEL K I", 2, 400, false},
	{"shrunk hashes", 1000, 64, "HSET K I V", "HDEL K I", 64, 400, true},
	{"small tables", 20_000, 1, "HSET K I V", "", 1, 70, false},
	{"shrunk timed hashes", 1000, 100, "HSETEX K EX 9999 FIELDS 1 I V", "HDEL K I", 100, 60, false},
	{"shrunk set", 1, 300_000, "SADD K mI", "SREM K mI", 10, 0, false},
	{"shrunk sets", 1000, 200, "SADD K mI", "SREM K mI", 200, 0, false},
	{"zset", 1, 100_000, "ZADD K I mI", "", 1, 0, false},
	{"shrunk zset", 1, 300_000, "ZADD K I mI", "ZREM K mI", 4, 0, false},
	{"zset of long members", 1, 20_000, "ZADD K I IV", "ZREM K IV", 20, 2000, false},
	{"shrunk zsets", 1000, 200, "ZADD K I mI", "ZREM K mI", 200, 0, false},
	{"drained lists", 500, 40, "RPUSH K V", "LPOP K", 40, 400, true},
	{"list with small replacements", 1, 2000, "RPUSH K V", "LSET K I x", 100, 20_000, false},
	{"list", 1, 300_000, "RPUSH K V", "RPOP K", 2, 50, false},
	{"stream", 1, 200_000, "XADD K 1-I f V", "XDEL K 1-I", 300, 50, false},
	{"small streams", 10_000, 1, "XADD K * f V", "", 1, 20, false},
	{"groups", 10_000, 1, "XGROUP CREATE K g 0 MKSTREAM", "", 1, 20, false},
	{"shrunk document", 1, 100_000, `JSON.MERGE K $ {"mI":"V"}`, "JSON.DEL K $.mI", 100, 50, false},
	{"vectors", 1, 10_000, "VADD K FP32 V I", "", 1, 4 * 768, false},
	{"emptied vector sets", 4, 500, "VADD K FP32 V I NOQUANT", "VREM K I", 50, 4 * 768, true},
	{"thinned vector set", 1, 4000, "VADD K FP32 V I", "VREM K I", 8, 4 * 1536, false},
	{"linked vector set", 1, 20_000, `VADD K FP32 V I SETATTR {"n":I}`, "VREM K I", 4, 4 * 64, false},
	{"tiny vector sets", 5000, 1, "VADD K FP32 V I", "", 1, 4 * 4, false},
	{"single vectors", 3000, 1, `VADD K FP32 V I SETATTR {"n":I}`, "", 1, 4 * 768, false},
	{"small vector sets", 100, 45, "VADD K FP32 V I", "", 1, 4 * 768, true},
	{"projections", 2000, 1, "VADD K REDUCE 64 FP32 V I", "", 1, 4 * 4096, false},
}

func liveHeap() int {
	runtime.GC()
	runtime.GC() // The second collection empties the sync.Pools.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// runForItems runs the command template form for every item of every key, if wanted returns true for the item.
func (s *shape) runForItems(n *node, form string, wanted func(item int) bool) {
	r, words := rand.New(rand.NewPCG(1, 2)), strings.Fields(form)
	value := strings.Repeat("v", s.valueBytes)
	for i := range s.keys * s.items {
		if !wanted(i % s.items) {
			continue
		}
		var command [][]byte
		for at, word := range words {
			switch {
			case word == "K":
				word = fmt.Sprint("key", i/s.items)
			case at > 0 && words[at-1] == "FP32":
				var vector []byte
				for range s.valueBytes / 4 {
					vector = binary.LittleEndian.AppendUint32(vector, math.Float32bits(r.Float32()-0.5))
				}
				word = string(vector)
			case at > 0 && (len(word) < 3 || strings.ToUpper(word) != word || word[0] == '1'):
				word = strings.ReplaceAll(strings.ReplaceAll(word, "I", fmt.Sprint(i%s.items)), "V", value)
			}
			command = append(command, []byte(word))
		}
		n.batch.Command(0, command)
		if n.batch.Size() > 64<<10 {
			n.applyAndMaintain()
		}
	}
	n.applyAndMaintain()
	if n.e.Links.NeedWork() {
		n.buildAllGraphs()
	}
	n.log, n.reply.out, n.batch = nil, nil, BatchWriter{}
}

// applyAndMaintain applies the batch, and lets the engine finish its maintenance.
func (n *node) applyAndMaintain() {
	n.apply()
	for n.log, n.reply.out = nil, n.reply.out[:0]; n.e.Maintain(1000); {
	}
}

// The live heap must stay close to the memory that maxmemory counts, even after most elements of a value have been
// removed.
func TestHeapFollowsAccountedMemory(t *testing.T) {
	tier.Medium(t)
	for _, s := range shapes {
		if !s.isQuick && !testmain.IsLong() {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			n := newSearchNode(t)
			before := liveHeap()
			s.runForItems(n, s.add, func(int) bool { return true })
			peakHeap, peak, peakKeys := liveHeap()-before, n.e.MemoryUsed(), n.e.data.keyCount(0)
			s.runForItems(n, s.remove, func(item int) bool { return item%s.keptOneIn != 0 })
			heap, accounted := liveHeap()-before, n.e.MemoryUsed()
			t.Logf("full: heap %d kB, accounted %d kB (%.2f); then %d kB and %d kB (%.2f)", peakHeap>>10, peak>>10,
				float64(peakHeap)/float64(peak), heap>>10, accounted>>10, float64(heap)/float64(accounted))
			// The bound allows for a keyspace's overhead: 512 kB of records of deleted keys, up to 1 MB of free slots,
			// and 12 bytes for each object that it held at its peak.
			if heap > accounted+accounted/2+512<<10+1<<20+12*(peakKeys-n.e.data.keyCount(0)) {
				t.Errorf("the heap has %d bytes, of which %d are accounted for", heap, accounted)
			}
		})
	}
}

// accountingShapes has each type in several sizes. Every shape takes a few megabytes, so that the fixed memory of an
// engine does not matter.
func accountingShapes() (list []shape) {
	add := func(name, form string, valueBytes, elements int, sizes ...int) {
		for _, items := range sizes {
			list = append(list, shape{name: fmt.Sprintf("%s of %dx%d bytes", name, items, valueBytes), add: form,
				keys: min(max(elements/items, 1), 40_000), items: items, valueBytes: valueBytes, isQuick: items == 1})
		}
	}
	for _, size := range []int{1, 100, 1100, 20_000, 70_000} {
		add("string", "SET K V", size, 8<<20/size, 1)
	}
	add("hash", "HSET K fI V", 10, 100_000, 4, 100, 600, 100_000)
	add("hash", "HSET K fI V", 100, 40_000, 2, 10, 100, 40_000)
	add("timed hash", "HSETEX K EX 9999 FIELDS 1 fI V", 20, 40_000, 4, 50, 1000)
	add("set", "SADD K mI", 0, 200_000, 10, 200, 3000, 200_000)
	add("integer set", "SADD K I", 0, 400_000, 20, 1000)
	add("sorted set", "ZADD K I mI", 0, 100_000, 5, 400, 100_000)
	add("list", "RPUSH K V", 30, 150_000, 5, 50, 200, 300, 700, 5000, 150_000)
	add("list", "RPUSH K V", 3000, 3000, 2, 10, 1000)
	add("stream", "XADD K * f V", 30, 100_000, 2, 10, 30, 150, 100_000)
	add("stream", "XADD K * f V", 1000, 5000, 2, 10, 5000)
	add("stream with groups", "XGROUP CREATE K gI 0 MKSTREAM", 0, 10_000, 2, 20)
	add("document", `JSON.MERGE K $ {"mI":"V"}`, 30, 60_000, 3, 60, 200, 1000, 60_000)
	add("document", `JSON.MERGE K $ {"mI":"V"}`, 1000, 5000, 10, 500)
	add("document", `JSON.MERGE K $ {"mI":I}`, 0, 150_000, 2000)
	add("Bloom filter", "BF.ADD K I", 0, 400_000, 20, 300)
	add("large Bloom filter", "BF.INSERT K CAPACITY 20000 ITEMS I", 0, 2000, 20)
	add("HyperLogLog", "PFADD K I", 0, 200_000, 10)
	add("vector set", "VADD K FP32 V I", 4*32, 20_000, 2, 20, 300)
	add("vector set", "VADD K FP32 V I", 4*768, 4000, 2, 45, 500)
	return list
}

// The memory that maxmemory counts is within 15 % of the heap, and is the same after a restart.
func TestAccountedMemoryApproximatesLiveHeap(t *testing.T) {
	tier.Medium(t)
	for _, s := range accountingShapes() {
		if !s.isQuick && tier.Size(0, 1, 1) == 0 {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			n := newSearchNode(t)
			before := liveHeap()
			for _, form := range []string{s.add, "EXPIRE K 9999"} {
				s.runForItems(n, form, func(item int) bool { return item == 0 || form == s.add })
				heap, charged := liveHeap()-before, n.e.MemoryUsed()
				if rec, _ := n.e.data.dbs[0].space.Get([]byte("key0")); isInlined(rec) {
					const unusedBytes = 110 // An inlined hash is charged for objects that it does not have.
					charged -= unusedBytes * s.keys
				}
				ratio := float64(charged) / float64(heap)
				t.Logf("%.6s: heap %d, charged %d per key: %.2f", form, heap/s.keys, charged/s.keys, ratio)
				if ratio < 0.85 || ratio > 1.15 {
					t.Fail()
				}
			}
			charged := n.e.MemoryUsed()
			n.restore()
			if n.e.MemoryUsed() != charged {
				t.Errorf("%d bytes are charged, and %d after a restart", charged, n.e.MemoryUsed())
			}
		})
	}
}

func TestOlderLevelsKeepTheirMemoryAccounting(t *testing.T) {
	n := newNode(t)
	n.batch.Command(0, args("SET key:000000000001 "+strings.Repeat("x", 100)))
	n.batch.SetLevel(5)
	n.apply()
	if n.e.MemoryUsed() != 204 {
		t.Errorf("level 5 charges %d bytes", n.e.MemoryUsed())
	}
	n.do(args("DEL other"))
	if n.e.MemoryUsed() != 157 {
		t.Errorf("level 6 charges %d bytes", n.e.MemoryUsed())
	}
}
