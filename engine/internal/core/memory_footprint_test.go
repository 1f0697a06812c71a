package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// chargedShapes has each type in several sizes. Every shape takes a few megabytes, so that the fixed memory of an
// engine does not matter.
func chargedShapes() (list []shape) {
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
	for _, s := range chargedShapes() {
		if !s.isQuick && tier.Size(0, 1, 1) == 0 {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			n := newSearchNode(t)
			before := liveHeap()
			for _, form := range []string{s.add, "EXPIRE K 9999"} {
				s.each(n, form, func(item int) bool { return item == 0 || form == s.add })
				heap, charged := liveHeap()-before, n.e.MemoryUsed()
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
