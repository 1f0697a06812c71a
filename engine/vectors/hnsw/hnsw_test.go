package hnsw

import (
	"cmp"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/engine/vectors"
)

// source returns n clustered vectors, stored in every second slot. With a spread of 0, the vectors of a cluster are
// equal.
func source(t testing.TB, n, m int, spread float32) Source {
	const dim, groups = 24, 20
	r := rand.New(rand.NewPCG(1, 2))
	centers := make([]float32, dim*groups)
	for i := range centers {
		centers[i] = float32(r.NormFloat64())
	}
	s := Source{Store: vectors.NewStore(vectors.StoreOptions{Dim: dim}), M: m}
	for i := range n {
		v := slices.Clone(centers[i*groups/n*dim:][:dim])
		for j := range v {
			v[j] += spread * float32(r.NormFloat64())
		}
		if err := s.Store.Set(uint32(2*i), v); err != nil {
			t.Fatal(err)
		}
		s.Slots = append(s.Slots, uint32(2*i))
	}
	return s
}

// nearest returns the count slots whose vectors are nearest to the one in slot, excluding slot itself.
func nearest(s Source, slot uint32, count int) []uint32 {
	distances := make([]float32, len(s.Slots))
	s.Store.SlotDistances(slot, s.Slots, distances)
	var best []uint32
	for _, other := range s.Slots {
		at, _ := slices.BinarySearchFunc(best, other, func(a, b uint32) int {
			return cmp.Compare(distances[a/2], distances[b/2])
		})
		if other != slot && at < count {
			best = slices.Insert(best, at, other)[:min(len(best)+1, count)]
		}
	}
	return best
}

// check verifies the conditions that Redis checks when it loads a graph, and that every node is reachable.
func check(t *testing.T, s Source, g *Graph) {
	t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(g.slots)), s.Slots) {
		t.Fatal("the nodes are not the slots")
	}
	for node := range g.slots {
		for level := range g.Level(node) + 1 {
			links, most := g.Links(node, level, nil), s.M
			if level == 0 {
				most = 2*s.M + 2
			}
			slices.Sort(links)
			if len(links) > most || len(slices.Compact(slices.Clone(links))) < len(links) {
				t.Fatalf("node %d has the links %v on level %d", node, links, level)
			}
			for _, to := range links {
				if int(to) == node || !slices.Contains(g.Links(int(to), level, nil), uint32(node)) {
					t.Fatalf("the link from %d to %d on level %d is not mutual", node, to, level)
				}
			}
		}
	}
	reached, isReached := []uint32{0}, map[uint32]bool{0: true}
	for i := 0; i < len(reached); i++ {
		for _, to := range g.Links(int(reached[i]), 0, nil) {
			if !isReached[to] {
				reached, isReached[to] = append(reached, to), true
			}
		}
	}
	if len(reached) != len(s.Slots) {
		t.Errorf("%d of %d nodes can be reached", len(reached), len(s.Slots))
	}
}

// recall returns the share of true neighbours that a search finds. Like Redis, it keeps one candidate on each upper
// layer, and does a beam search on the lowest layer.
func recall(s Source, g *Graph) float64 {
	b := builder{Source: s, Graph: *g, seenBy: make([]uint32, len(g.slots))}
	found, queries := 0, 0
	for node := uint32(len(g.slots) / 2); int(node) < len(g.slots); node += 10 {
		b.beam = []candidate{{edge: edge{0, b.measure(node, []uint32{0})[0]}}}
		for level := len(g.layers) - 1; level > 0; level-- {
			b.approach(&g.layers[level], node, 1)
		}
		b.approach(&g.layers[0], node, 100)
		want := nearest(s, g.slots[node], 10)
		for _, c := range b.beam {
			if slices.Contains(want, g.slots[c.to]) {
				found++
			}
		}
		queries++
	}
	return float64(found) / float64(10*queries)
}

func TestGraphsAreWhatRedisLoads(t *testing.T) {
	for _, n := range []int{1, 2, 3, 10, 33, 300} {
		for _, m := range []int{4, 16, 4096} {
			for _, spread := range []float32{0, 0.3} {
				s := source(t, n, m, spread)
				g := Build(s)
				check(t, s, g)
				if !reflect.DeepEqual(g, Build(s)) {
					t.Errorf("two graphs of the same %d vectors differ", n)
				}
			}
		}
	}
}

func TestKnownLinksReduceComparisonsOfBuild(t *testing.T) {
	s := source(t, 1000, 16, 0.5)
	var compared [2]int
	for i := range compared {
		s.Compared = func(n int) bool { compared[i] += n; return true }
		g := Build(s)
		s.Compared = nil
		check(t, s, g)
		if recall(s, g) < 0.98 {
			t.Errorf("with known links %v, recall is %.3f", s.Links != nil, recall(s, g))
		}
		s.Links = func(slot uint32, links []uint32) []uint32 {
			if slot%10 == 0 { // Every tenth vector has no known links yet.
				return links
			}
			return append(links, nearest(s, slot, 12)...)
		}
	}
	if compared[1] > compared[0]/2 {
		t.Errorf("without and with known links, so many vectors are compared: %v", compared)
	}
}

func TestBuildCanBeCancelled(t *testing.T) {
	s, calls := source(t, 100, 16, 0.5), 0
	s.Compared = func(int) bool { calls++; return calls < 5 }
	if g := Build(s); g != nil || calls != 5 {
		t.Errorf("there is a graph after %d calls", calls)
	}
}

func BenchmarkBuild10000(b *testing.B) {
	s := source(b, 10_000, 16, 0.5)
	for b.Loop() {
		Build(s)
	}
}
