package core

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
)

const articleCount = 500_000

var articleIndexes = [][2]string{
	{"none", ""},
	{"one", "FT.CREATE a PREFIX 1 doc: SCHEMA brand TAG shelf TAG colour TAG price NUMERIC stock NUMERIC"},
}

// articles returns a node with hashes of three tags and two numbers, and a function that adds the HSET of one of them,
// with new values, to its batch.
func articles(b *testing.B, index string) (n *node, hset func(i int)) {
	n = newSearchNode(b)
	if index != "" {
		n.want(index, "+OK")
	}
	r, a := rand.New(rand.NewPCG(1, 2)), args("HSET key brand b shelf s colour c price 0 stock 0")
	for i := range a {
		a[i] = bytes.Clone(a[i])
	}
	hset = func(i int) {
		a[1] = fmt.Appendf(a[1][:0], "doc:%012d", i)
		for j, values := range []int64{100, 20, 8} {
			a[3+2*j] = strconv.AppendInt(a[3+2*j][:1], r.Int64N(values), 10)
		}
		a[9], a[11] = strconv.AppendInt(a[9][:0], r.Int64N(10000), 10), strconv.AppendInt(a[11][:0], r.Int64N(100), 10)
		n.batch.Command(0, a)
	}
	for i := range articleCount {
		hset(i)
		if i%1000 == 999 {
			n.apply()
		}
	}
	return n, hset
}

// BenchmarkRestoreArticles restores half a million hashes, with and without an index.
func BenchmarkRestoreArticles(b *testing.B) {
	for _, index := range articleIndexes {
		b.Run(index[0], func(b *testing.B) {
			n, _ := articles(b, index[1])
			saved := snapshotBytes(b, n.e)
			b.ReportAllocs()
			for b.Loop() {
				mustRestore(b, saved)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*articleCount), "ns/key")
		})
	}
}

// BenchmarkChangeArticles sets all fields of any of half a million hashes, 64 commands in an entry.
func BenchmarkChangeArticles(b *testing.B) {
	for _, index := range articleIndexes {
		b.Run(index[0], func(b *testing.B) {
			n, hset := articles(b, index[1])
			r := rand.New(rand.NewPCG(3, 4))
			for i := 1; b.Loop(); i++ {
				hset(r.IntN(articleCount))
				if i%64 == 0 {
					n.apply()
					n.e.MemoryUsed()
				}
			}
		})
	}
}
