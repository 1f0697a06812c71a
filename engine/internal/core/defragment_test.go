package core

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/relocate"
)

// defragment runs one defragmentation pass in small steps.
func (n *node) defragment() {
	n.e.BeginDefragment()
	for n.e.Defragment(4 << 10) {
	}
}

// heapHoles returns the free bytes in the spans that are in use.
func heapHoles() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapInuse - m.HeapAlloc)
}

func TestDefragmentFreesTheHolesOfDeletedKeys(t *testing.T) {
	tier.Medium(t)
	for _, s := range []shape{
		{name: "flat hashes", keys: 16_000, items: 1, add: "HSET K I V", valueBytes: 1500},
		{name: "hashes with long values", keys: 5000, items: 2, add: "HSET K I V", valueBytes: 2500},
		{name: "hashes of many fields", keys: 16_000, items: 10, add: "HSET K I V", valueBytes: 70},
		{name: "field deadlines", keys: 50_000, items: 3, add: "HSETEX K EX 9999 FIELDS 1 I V", valueBytes: 60},
		{name: "sets of long members", keys: 5000, items: 2, add: "SADD K IV", valueBytes: 2500},
		{name: "sorted sets", keys: 800, items: 200, add: "ZADD K I IV", valueBytes: 70},
		{name: "lists", keys: 2000, items: 3, add: "RPUSH K V", valueBytes: 4500},
		{name: "streams", keys: 5000, items: 1, add: "XADD K * f V", valueBytes: 6300},
		{name: "documents", keys: 3000, items: 20, add: `JSON.MERGE K $ {"mI":"V"}`, valueBytes: 400},
	} {
		t.Run(s.name, func(t *testing.T) {
			n := newSearchNode(t)
			others := heapHoles()
			s.runForItems(n, s.add, func(int) bool { return true })
			r := rand.New(rand.NewPCG(1, 2))
			for i := range s.keys {
				if r.IntN(3) > 0 {
					n.batch.Command(0, args(fmt.Sprint("DEL key", i)))
				}
			}
			n.applyAndMaintain()
			state, accounted := snapshotBytes(t, n.e), n.e.MemoryUsed()
			before := heapHoles() - others
			if before < accounted/2 {
				t.Fatalf("the deletions have left only %d kB of holes", before>>10)
			}
			for range 2 * relocate.Phases {
				n.defragment()
				runtime.GC() // The collection frees the emptied spans.
			}
			after := heapHoles() - others
			t.Logf("%d kB of data had %d kB of holes, and have %d kB", accounted>>10, before>>10, after>>10)
			if after > before/3 {
				t.Error("more than a third of the holes remain")
			}
			if !bytes.Equal(snapshotBytes(t, n.e), state) || n.e.MemoryUsed() != accounted {
				t.Error("the state has changed")
			}
		})
	}
}

// Defragment moves a value in one step, even if that exceeds its budget. Later calls must then do nothing until their
// budgets add up to the value's size.
func TestDefragmentChargesLaterCallsForALargeValue(t *testing.T) {
	n := newSearchNode(t)
	s := shape{keys: 10, items: 100, add: "HSET K I V", valueBytes: 1000}
	s.runForItems(n, s.add, func(int) bool { return true })
	n.e.BeginDefragment()
	calls := 1
	for n.e.Defragment(1000) {
		calls++
	}
	if calls < 1000 || calls > 1100 {
		t.Errorf("visiting a megabyte took %d calls with a budget of a kilobyte", calls)
	}
}

// Copied values share memory, and a snapshot leaves behind dead records that point to the objects of live records.
// Defragmentation must not corrupt any of those values.
func TestDefragmentKeepsCopiedAndRenamedValuesApart(t *testing.T) {
	tier.Medium(t)
	forms := [][]string{
		{"HSET K I V", "HSET K I V", "HDEL K I"},
		{"HSETEX K EX 9999 FIELDS 1 I V", "HSET K I V", "HDEL K I"},
		{"SADD K mI", "SADD K IV", "SREM K mI"},
		{"ZADD K I mI", "ZINCRBY K 1 mI", "ZADD K I IV", "ZPOPMIN K"},
		{"RPUSH K V", "LPUSH K V", "LSET K 3 V", "LPOP K"},
		{"XADD K * f V", "XADD K MAXLEN 200 * f V"},
		{`JSON.MERGE K $ {"mI":"V"}`, `JSON.MERGE K $ {"mI":["V","V"]}`, "JSON.DEL K $.mI"},
	}
	for seed, commands := range forms {
		r := rand.New(rand.NewPCG(uint64(seed), 3))
		plain, moved := newSearchNode(t), newSearchNode(t)
		both := func(form string) {
			value := strings.Repeat(string(rune('a'+r.IntN(26))), 1<<r.IntN(12))
			line := strings.NewReplacer(" K", fmt.Sprint(" k", r.IntN(3)), " L", fmt.Sprint(" k", r.IntN(3)),
				"mI", fmt.Sprint("m", r.IntN(400)), " I", fmt.Sprint(" ", r.IntN(400))).Replace(form)
			line = strings.ReplaceAll(line, "V", value)
			if want, got := plain.do(args(line)), moved.do(args(line)); got != want {
				t.Fatalf("%.60s: got %.60q, want %.60q", line, got, want)
			}
		}
		for range 60 {
			frozen := moved.e.Snapshot()
			both([]string{"RENAME K L", "COPY K L", "DEL K"}[r.IntN(3)])
			frozen.Release()
			for range 40 {
				both(commands[r.IntN(len(commands))])
				moved.e.BeginDefragment()
				moved.e.Defragment(16 << 10)
			}
		}
		if !bytes.Equal(snapshotBytes(t, plain.e), snapshotBytes(t, moved.e)) {
			t.Errorf("%s: the states differ", commands[0])
		}
	}
}

// After FLUSHALL, no database knows of the open snapshots and views, but they may still read memory that a copied value
// shares. Defragmentation must wait until the last one is released.
func TestDefragmentWaitsForAllReaders(t *testing.T) {
	for name, open := range map[string]func(*Engine) (release func()){
		"snapshot": func(e *Engine) func() { return e.Snapshot().Release },
		"view":     func(e *Engine) func() { return e.ReadView(0).Release },
	} {
		n := newNode(t)
		n.want("SET k v", "+OK")
		releases := []func(){open(n.e), open(n.e)}
		n.want("FLUSHALL", "+OK")
		n.e.BeginDefragment()
		for i, release := range releases {
			if n.e.Defragment(1<<20) || n.e.BeginDefragment() {
				t.Errorf("%s: the pass has not waited after %d releases", name, i)
			}
			release()
		}
		if n.e.Defragment(1<<20) || !n.e.BeginDefragment() {
			t.Errorf("%s: the pass has not ended after the last release", name)
		}
	}
}

func TestPausedDefragmentationRetainsNoDeletedValues(t *testing.T) {
	tier.Medium(t)
	n := newSearchNode(t)
	s := shape{keys: 16_000, items: 1, add: "HSET K I V", valueBytes: 1500}
	empty := liveHeap()
	s.runForItems(n, s.add, func(int) bool { return true })
	n.e.BeginDefragment()
	if !n.e.Defragment(20 << 20) {
		t.Fatal("the pass has ended")
	}
	n.want("FLUSHALL", "+OK")
	defer n.e.Snapshot().Release()
	n.e.Defragment(1)
	if kept := liveHeap() - empty; kept > 512<<10 {
		t.Errorf("%d kB remain", kept>>10)
	}
}
