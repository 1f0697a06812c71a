package search

import (
	"math/rand/v2"
	"runtime"
	"strconv"
	"sync"
	"testing"
)

// fixture is an index of hashes with three tags and two numbers. All values of a document are derived from the number
// n.
type fixture struct {
	*Index
	n    int
	room []byte
	name []byte
}

func newFixture(t testing.TB) *fixture {
	return &fixture{Index: NewIndex(create(t, "i SCHEMA half TAG kind TAG shop TAG price NUMERIC time NUMERIC"))}
}

func scramble(i int) uint64 {
	x := uint64(i+1) * 0x9E3779B97F4A7C15
	return (x ^ x>>31) * 0xD6E8FEB86659FD93 >> 24
}

// key returns the 16-byte key of document i. The order of the keys is unrelated to the order of the documents.
func (f *fixture) key(i int) []byte {
	f.name = strconv.AppendUint(append(f.name[:0], "item:"...), 1<<40|scramble(i), 16)
	return f.name
}

func (f *fixture) put(i, n int) {
	f.n = n
	f.Put(f.key(i), f)
}

func (f *fixture) Values(path int, into []Value) []Value {
	f.room = f.room[:0]
	if path < 3 {
		f.room = append(f.room, 't')
	}
	n := [...]int{f.n % 2, f.n % 20, f.n % 100, int(scramble(-f.n) % 1000), f.n}[path]
	f.room = strconv.AppendInt(f.room, int64(n), 10)
	return append(into, Value{Text: f.room})
}

const million = 1_000_000

func filled(t testing.TB, count int) *fixture {
	f := newFixture(t)
	for i := range count {
		f.put(i, i)
	}
	return f
}

var (
	fillOnce sync.Once
	full     *Index
)

func BenchmarkSearchAMillion(b *testing.B) {
	fillOnce.Do(func() { full = filled(b, million).Freeze() })
	for _, c := range [][2]string{
		{"tag1%+range10%", "`@shop:{t7} @price:[100 199]`"},
		{"tag5%+range10%", "`@kind:{t7} @price:[100 199]`"},
		{"tag5%+range10%,sorted", "`@kind:{t7} @price:[100 199]` SORTBY price"},
		{"tag5%+tag1%", "`@kind:{t7} @shop:{t7}`"},
		{"all", "*"},
		{"tag50%", "@half:{t0}"},
		{"tag5%,cheapest", "@kind:{t7} SORTBY price"},
		{"all,newest", "* SORTBY time DESC"},
		{"range10%", "`@price:[100 199]`"},
		{"times10%", "`@time:[500000 600000]`"},
		{"twoTags,scored", "@shop:{t7|t8}"},
		{"count", "@half:{t0} LIMIT 0 0"},
	} {
		b.Run(c[0], func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				result, err := Run([]*Index{full}, request(b, full.def, c[1]), Env{})
				if err != nil || result.Total == 0 {
					b.Fatal(result, err)
				}
			}
		})
	}
}

func BenchmarkChangeAMillion(b *testing.B) {
	f := filled(b, million)
	random := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		name   string
		change func(i int)
	}{
		{"nothing", func(i int) { f.put(i, i) }},
		{"allFields", func(i int) { f.put(i, random.IntN(million)) }},
		{"removeAndAdd", func(i int) { f.Remove(f.key(i)); f.put(i, i) }},
		{"freeze", func(int) { f.Freeze() }},
		{"freezeAndAllFields", func(i int) { f.Freeze(); f.put(i, random.IntN(million)) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c.change(random.IntN(million))
			}
		})
	}
}

func heapInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func BenchmarkBuildAMillion(b *testing.B) {
	before := heapInUse()
	var f *fixture
	for b.Loop() {
		f = filled(b, million)
	}
	b.ReportMetric(float64(heapInUse()-before)/million-16, "B/doc-beside-key")
	b.ReportMetric(float64(f.Bytes())/million-16, "counted-B/doc")
}

func TestMemoryIsSmallAndCounted(t *testing.T) {
	const count = 50_000
	before := heapInUse()
	f := filled(t, count)
	used := heapInUse() - before
	if counted := f.Bytes(); used > count*(16+64) || counted < used*3/4 || counted > used*5/4 {
		t.Errorf("a document takes %d bytes with its key, and counts as %d", used/count, counted/count)
	}
}

func TestChangesDoNotAllocate(t *testing.T) {
	f, n := filled(t, 1000), 0
	if allocations := testing.AllocsPerRun(100, func() { n++; f.put(5, n) }); allocations > 0 {
		t.Errorf("a change allocates %v times", allocations)
	}
}
