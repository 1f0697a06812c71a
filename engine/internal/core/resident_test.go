package core

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// shape is a way to fill a database, and to remove most of it again.
type shape struct {
	name        string
	keys, items int    // items of each key
	add, remove string // commands; K is the number of the key, I that of the item, V a value or vector
	kept        int    // one of so many items is not removed
	valueBytes  int
	isQuick     bool // runs in the default tier
}

var shapes = []shape{
	{"small strings", 1, 400_000, "SET I V", "DEL I", 1, 16, false},
	{"mass deletion", 1, 400_000, "SET I V", "DEL I", 50, 100, false},
	{"mass deletion with deadlines", 1, 200_000, "SET I V EX 9999", "DEL I", 50, 100, false},
	{"mass deletion of objects", 1, 100_000, "HSET I f V", "DEL I", 50, 100, false},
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
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// each runs a command for the items of all keys for which wanted returns true.
func (s *shape) each(n *node, form string, wanted func(item int) bool) {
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
			n.settle()
		}
	}
	n.settle()
	if n.e.Links.NeedWork() {
		n.linkAll()
	}
	n.log, n.reply.out, n.batch = nil, nil, BatchWriter{}
}

// settle applies the batch, and lets the engine finish its maintenance.
func (n *node) settle() {
	n.apply()
	for n.log, n.reply.out = nil, n.reply.out[:0]; n.e.Maintain(1000); {
	}
}

// The heap stays near the memory that maxmemory counts, also after most of a value has been removed.
func TestHeapFollowsAccountedMemory(t *testing.T) {
	tier.Medium(t)
	for _, s := range shapes {
		if !s.isQuick && !testmain.IsLong() {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			n := newSearchNode(t)
			before := liveHeap()
			s.each(n, s.add, func(int) bool { return true })
			peakHeap, peak, peakKeys := liveHeap()-before, n.e.MemoryUsed(), n.e.data.lenOf(0)
			s.each(n, s.remove, func(item int) bool { return item%s.kept != 0 })
			heap, accounted := liveHeap()-before, n.e.MemoryUsed()
			t.Logf("full: heap %d kB, accounted %d kB (%.2f); then %d kB and %d kB (%.2f)", peakHeap>>10, peak>>10,
				float64(peakHeap)/float64(peak), heap>>10, accounted>>10, float64(heap)/float64(accounted))
			// A keyspace keeps 512 kB of deletions, up to 1 MB of free slots, and 12 bytes for each object that it had
			// at once.
			if heap > accounted+accounted/2+512<<10+1<<20+12*(peakKeys-n.e.data.lenOf(0)) {
				t.Errorf("the heap has %d bytes, of which %d are accounted for", heap, accounted)
			}
		})
	}
}
