package search

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// shape describes a kind of index whose heap usage is measured.
type shape struct {
	name, schema   string
	indexes, count int
	value          func(path, doc int) string // returns "" if the document has no value at the path
}

type shapedDocument struct {
	*shape
	doc int
}

func (d shapedDocument) Values(path int, into []Value) []Value {
	if text := d.value(path, d.doc); text != "" {
		into = append(into, Value{Text: []byte(text)})
	}
	return into
}

func fieldsOf(count int, kind string) (schema string) {
	for i := range count {
		schema += fmt.Sprintf(" f%d %s", i, kind)
	}
	return schema
}

func nameOf(i int) string { return strconv.FormatUint(scramble(i), 36) }

func namesOf(doc, count, among int, between string) string {
	names := make([]string, count)
	for i := range names {
		names[i] = nameOf(int(scramble(doc*count+i)) % among)
	}
	return strings.Join(names, between)
}

func oneIn(n, path, doc int) string {
	if (doc+path)%n == 0 {
		return "7"
	}
	return ""
}

var shapes = []shape{
	{"small indexes", fieldsOf(30, "TAG SORTABLE"), 100, 1, func(_, _ int) string { return "a" }},
	{"small numbers", fieldsOf(30, "NUMERIC"), 20, 130, func(_, doc int) string { return strconv.Itoa(doc) }},
	{"small texts", "t TEXT", 300, 2, func(_, doc int) string { return namesOf(doc, 3, 1<<30, " ") }},
	{"small vectors", "v VECTOR HNSW 6 TYPE FLOAT32 DIM 64 DISTANCE_METRIC L2", 200, 2,
		func(_, _ int) string { return strings.Repeat("\x00\x00\x80\x3f", 64) }},
	{"vectors", "v VECTOR FLAT 6 TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2", 1, 10000,
		func(_, _ int) string { return strings.Repeat("\x00\x00\x80\x3f", 16) }},
	{"empty indexes", fieldsOf(30, "TEXT"), 100, 0, nil},
	{"sparse numbers", fieldsOf(20, "NUMERIC"), 1, 10000, func(path, doc int) string { return oneIn(256, path, doc) }},
	{"sparse tags", fieldsOf(20, "TAG INDEXMISSING SORTABLE"), 1, 10000,
		func(path, doc int) string { return oneIn(256, path, doc) }},
	{"unique tags", "t TAG", 1, 10000, func(_, doc int) string { return namesOf(doc, 3, 1<<30, ",") }},
	{"shared tags", "t TAG", 1, 10000, func(_, doc int) string { return namesOf(doc, 4, 10000, ",") }},
	{"unique terms", "t TEXT NOSTEM", 1, 5000, func(_, doc int) string { return namesOf(doc, 5, 1<<30, " ") }},
	{"common terms", "t TEXT", 1, 4000, func(_, doc int) string { return namesOf(doc, 30, 300, " ") }},
	{"long terms", "t TEXT SORTABLE", 1, 2000, func(_, doc int) string { return strings.Repeat(nameOf(doc), 37) }},
	{"failures", "n NUMERIC", 1, 10000, func(_, doc int) string { return "x" + nameOf(doc) }},
}

// liveHeap returns the size of the live heap. It runs the collector twice, to empty the buffer pools that all indexes
// share.
func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestAccountedMemoryApproximatesHeap(t *testing.T) {
	tier.Medium(t)
	const noise = 24 << 10 // bytes that the runtime and package testing may allocate
	for n, s := range shapes {
		order := rand.New(rand.NewPCG(1, 2)).Perm(s.count)
		if n%2 == 0 { // Remove documents so that the remaining ones are spread evenly.
			for i := range order {
				order[i] = i * 100
			}
		}
		stays := make([]bool, s.count)
		for _, doc := range order[:(s.count+99)/100] {
			stays[doc] = true
		}
		indexes, before := make([]*Index, s.indexes), liveHeap()
		check := func(when string) {
			var counted int64
			for _, x := range indexes {
				counted += x.Bytes() + x.def.Bytes() + EmptyIndexBytes
			}
			used := liveHeap() - before
			t.Logf("%s, %s: %d bytes count as %d", s.name, when, used, counted)
			if used > counted*6/5+noise {
				t.Errorf("%s, %s: the heap is more than 1.2 times the counted memory", s.name, when)
			} else if counted > 3*used+noise {
				t.Errorf("%s, %s: the counted memory is more than 3 times the heap", s.name, when)
			}
		}
		for i := range indexes {
			indexes[i] = NewIndex(create(t, "i SCHEMA "+s.schema))
			fill(t, indexes[i], &s)
		}
		check("filled")
		for _, x := range indexes {
			for doc := range s.count {
				if !stays[doc] {
					x.Remove([]byte("key:" + nameOf(doc)))
				}
			}
		}
		check("after 99 % are removed")
		runtime.KeepAlive(indexes)
	}
}

// fill adds the documents of a shape. It checks that each document increases Bytes, but by no more than the estimate.
func fill(t *testing.T, x *Index, s *shape) {
	for doc := range s.count {
		key, before := []byte("key:"+nameOf(doc)), x.Bytes()
		x.Put(key, shapedDocument{s, doc})
		if grown := x.Bytes() - before; grown <= 0 {
			t.Fatalf("%s: document %d adds %d bytes", s.name, doc, grown)
		} else if doc < 300 && grown > estimate(x.def, key, shapedDocument{s, doc}) {
			t.Fatalf("%s: document %d adds %d bytes, more than the estimate", s.name, doc, grown)
		}
	}
}

func estimate(d *Definition, key []byte, doc Document) int64 {
	n := d.KeyGrowth(key)
	for path := range d.Paths {
		content := NewContent(d.Scans(path), nil)
		for _, v := range doc.Values(path, nil) {
			content.AddString(v.Text)
		}
		n += d.Growth(path, &content)
	}
	return n
}

// An overwrite can free a tag in a partly built index, although documents that the build has not reached still have
// that tag. The complete index then grows more than the partial one.
func TestHiddenGrowthCoversOverwrittenTags(t *testing.T) {
	const definition = "i SCHEMA g TAG"
	shared := fmt.Sprintf(`{"g": %q}`, strings.Repeat("a", 500))
	unique := fmt.Sprintf(`{"g": %q}`, strings.Repeat("b", 500))

	overwrite := func(documents int) (growth, hidden int64) {
		s := newStore(t, definition)
		for doc := range documents {
			s.put(nameOf(doc), parseObject(t, shared))
		}

		bytesBefore, hiddenBefore := s.Bytes(), s.HiddenGrowth()
		s.put(nameOf(0), parseObject(t, unique))
		return s.Bytes() - bytesBefore, s.HiddenGrowth() - hiddenBefore
	}

	want, _ := overwrite(100)
	if want < 500 {
		t.Fatalf("the complete index grows by only %d bytes", want)
	}
	for scanned := 1; scanned <= 3; scanned++ {
		if growth, hidden := overwrite(scanned); growth+hidden < want {
			t.Errorf("with %d scanned documents, the growth is %d + %d bytes, want at least %d", scanned, growth, hidden, want)
		}
	}
}
