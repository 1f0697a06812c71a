package words

import (
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"
)

// corpus returns n documents of 50 words each from a vocabulary of 50,000. As in natural language, few words are
// frequent.
func corpus(n int) [][]Text {
	zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 2, 50_000)
	docs := make([][]Text, n)
	for i := range docs {
		var text []byte
		for range 50 {
			text = append(strconv.AppendUint(append(text, "w"...), zipf.Uint64(), 10), "x "...)
		}
		docs[i] = []Text{{0, text}}
	}
	return docs
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func BenchmarkPut(b *testing.B) {
	docs := corpus(50_000)
	b.Run("new", func(b *testing.B) {
		x, before, n := New(), heap(), 0
		for ; b.Loop(); n++ {
			x.Put(uint32(n), schema, 0, docs[n%len(docs)])
		}
		b.ReportMetric(float64(heap()-before)/float64(n), "heap-B/doc")
		b.ReportMetric(float64(x.Bytes())/float64(n), "counted-B/doc")
	})
	x := New()
	for i, doc := range docs {
		x.Put(uint32(i), schema, 0, doc)
	}
	for _, c := range []struct {
		name          string
		shift, period int
	}{{"same", 0, 0}, {"other", 1, 0}, {"other, a freeze for 100", 1, 100}} {
		b.Run(c.name, func(b *testing.B) {
			for n := 0; b.Loop(); n++ {
				if c.period > 0 && n%c.period == 0 {
					x.Freeze()
				}
				doc := n * 7919 % len(docs)
				x.Put(uint32(doc), schema, 0, docs[(doc+c.shift*(n+1))%len(docs)])
			}
		})
	}
}

// BenchmarkQuery finds and scores all matches among 50,000 documents.
func BenchmarkQuery(b *testing.B) {
	x := New()
	for i, doc := range corpus(50_000) {
		x.Put(uint32(i), schema, 0, doc)
	}
	for _, text := range []string{
		"w5000x", "w10x", `"w10x w20x"`, "(w10x w20x)=>{$slop: 50}", "w123*", "*123x", "%w1234x%",
	} {
		b.Run(text, func(b *testing.B) {
			root, matches := parse(b, text), uint64(0)
			for b.Loop() {
				q, err := Prepare(root, []*Index{x}, plain)
				if err != nil {
					b.Fatal(err)
				}
				s, docs, _ := searchIn(q, x)
				counts, _ := s.Counts()
				scorer, err := s.Scorer(BM25STD, counts)
				docs.Iterate(func(doc uint32) bool {
					_, err = scorer.Score(doc, 1)
					return err == nil
				})
				matches = docs.GetCardinality()
				if err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(matches), "matches")
		})
	}
}
