package vectors

import (
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func trueDistance(m Metric, a, b []float32) float64 {
	var aa, ab, bb, squares float64
	for i := range a {
		x, y := float64(a[i]), float64(b[i])
		aa, ab, bb, squares = aa+x*x, ab+x*y, bb+y*y, squares+(x-y)*(x-y)
	}
	switch {
	case m == IP:
		return 1 - ab
	case m == L2:
		return squares
	case aa*bb == 0:
		return 1
	}
	return 1 - ab/math.Sqrt(aa*bb)
}

// vectorShapes lists distortions that make vectors hard for binary or 8-bit quantization. Each function changes the
// component f at position i. u is a random number that is drawn once per vector.
var vectorShapes = []struct {
	name   string
	change func(f float32, i int, u float32) float32
}{
	{"plain", func(f float32, _ int, _ float32) float32 { return f }},
	{"shared", func(f float32, i int, _ float32) float32 { return f + float32(i%3-1)*2 }},
	{"positive", func(f float32, _ int, _ float32) float32 { return f * f }},
	{"sparse", func(f float32, _ int, _ float32) float32 { return max(f-2, 0) }},
	{"few weigh", func(f float32, i int, _ float32) float32 { return f / float32(1+i*i) }},
	{"lengths", func(f float32, _ int, u float32) float32 { return f * (0.1 + 5*u*u*u) }},
	{"limits", func(f float32, _ int, u float32) float32 { return f * []float32{0, 1e-43, 1, 3e37}[int(4*u)] }},
}

// shapedVectors returns n vectors in 20 clusters, distorted by vectorShapes[shape].
func shapedVectors(n, dim, shape int) [][]float32 {
	r := rand.New(rand.NewPCG(uint64(dim), uint64(shape)))
	all, centres := make([][]float32, n), normalVector(r, 20*dim)
	for j := range all {
		all[j] = normalVector(r, dim)
		u := r.Float32()
		for i, f := range all[j] {
			all[j][i] = vectorShapes[shape].change(centres[j%20*dim+i]+0.6*f, i, u)
		}
	}
	return all
}

func queryOf(t testing.TB, s *Store, v []float32) *Query {
	t.Helper()
	q := new(Query)
	if err := s.Prepare(q, v); err != nil {
		t.Fatal(err)
	}
	return q
}

func TestScanKeepsAllThatMayBeNearest(t *testing.T) {
	const n, queries, count = 200, 4, 5
	for shape := range vectorShapes {
		for _, dim := range []int{1, 2, 17, 100} {
			all := shapedVectors(n+queries, dim, shape)
			for _, metric := range []Metric{Cosine, IP, L2} {
				s := storeOf(t, StoreOptions{dim, Floats, metric}, all[:n])
				what := fmt.Sprintf("%s, %d dimensions, metric %d", vectorShapes[shape].name, dim, metric)
				for _, v := range all[n:] {
					q, truth := queryOf(t, s, v), make([]float64, n)
					every, _ := s.Scan(q, Wanted{Count: math.MaxInt}, nil)
					for i, f := range every {
						var rough [1]float32
						s.Distances(q, []uint32{f.Slot}, rough[:])
						truth[i] = trueDistance(metric, v, all[i])
						if !(math.Abs(f.Distance-truth[i]) <= f.Error) || !IsFinite(rough[:]) ||
							math.Abs(float64(rough[0]-saturate(f.Distance))) > 1e-6*max(1, math.Abs(f.Distance)) {
							t.Fatalf("%s: %+v, roughly %g, truly %g", what, f, rough, truth[i])
						}
					}
					edge := slices.Sorted(slices.Values(truth))[count-1]
					for _, w := range []Wanted{{Count: count}, {Count: math.MaxInt, Radius: edge, HasRadius: true}} {
						found, _ := s.Scan(q, w, nil)
						for i, d := range truth {
							if d <= edge && !slices.Contains(found, every[i]) {
								t.Fatalf("%s, %+v: %+v is missing", what, w, every[i])
							}
						}
						if shape == 0 && dim == 100 && len(found) > 4*count {
							t.Errorf("%s: %d candidates", what, len(found))
						}
						found, _ = s.Refine(q, found, count, nil)
						if got := found[count-1].Distance; math.Abs(got-edge) > 1e-12*max(1, math.Abs(edge)) {
							t.Fatalf("%s: the last is at %g, want %g", what, got, edge)
						}
					}
				}
			}
		}
	}
}

func TestBinaryQuantizedSearchKeepsTiedResults(t *testing.T) {
	all := [][]float32{{1, 1, -1, -1}, {1, 0, 1, 1}, {5, 1, 2, 1}, {1, 1, 1, -3}}
	s := storeOf(t, StoreOptions{Dim: 4, Form: Bits}, all)
	q := queryOf(t, s, []float32{1, 2, 3, 4})
	found, _ := s.Signs(q, Wanted{Count: 2}, nil)
	if found, _ = s.Refine(q, found, 2, nil); !slices.Equal(found, []Found{{2, 0, 0}, {1, 0.5, 0}, {3, 0.5, 0}}) {
		t.Errorf("got %v", found)
	}
}

// Results must not depend on a Store's layout or history. The second Store has the same vectors in other slots, with
// gaps, and once held vectors of extreme lengths.
func TestSignSearchFindsNearestVectorsInAnySlotLayout(t *testing.T) {
	tier.Medium(t)
	const n, queries, dim, count = 2000, 12, 64, 10
	place := rand.New(rand.NewPCG(4, 4)).Perm(n)
	var half, otherHalf Bitmap
	for i := range place {
		place[i] = place[i]*3/2 + place[i]/1500*9000
		if i/20%2 == 0 {
			half.Set(uint32(i))
			otherHalf.Set(uint32(place[i]))
		}
	}
	for shape := range vectorShapes {
		all, hits, wanted, work := shapedVectors(n+queries, dim, shape), 0, 0, 0
		for _, metric := range []Metric{Cosine, IP, L2} {
			s := storeOf(t, StoreOptions{dim, Bytes, metric}, all[:n])
			other := storeOf(t, s.Options(), [][]float32{make([]float32, dim), slices.Repeat([]float32{1e38}, dim)})
			other.Clear(0)
			other.Clear(1)
			for i, slot := range place {
				if err := other.Set(uint32(slot), all[i]); err != nil {
					t.Fatal(err)
				}
			}
			for i, v := range all[n:] {
				q, within := queryOf(t, s, v), [][2]*Bitmap{{}, {&half, &otherHalf}}[i%2]
				w, before := Wanted{Count: count, Within: within[0]}, work
				want, _ := s.Scan(q, w, nil)
				want, _ = s.Refine(q, want, count, nil)
				if i%3 == 2 {
					w.Count, w.Radius, w.HasRadius = math.MaxInt, want[0].Distance, true
					want = want[:1]
				}
				w.Work = func(bytes int) bool { work += bytes; return true }
				got, _ := s.Signs(q, w, nil)
				left := work - before
				w.Within, w.Work = within[1], func(bytes int) bool { left -= bytes; return true }
				moved, _ := other.Signs(q, w, nil)
				if len(moved) != len(got) || left != 0 || slices.ContainsFunc(got, func(f Found) bool {
					return !slices.Contains(moved, Found{uint32(place[f.Slot]), f.Distance, f.Error})
				}) {
					t.Fatalf("%s, metric %d: slots change the result, or the work by %d", vectorShapes[shape].name,
						metric, left)
				}
				for _, f := range want[:min(count, len(want))] {
					wanted++
					if slices.ContainsFunc(got, func(g Found) bool { return g.Slot == f.Slot }) {
						hits++
					}
				}
			}
		}
		share := float64(work) / float64(3*queries*NewStore(StoreOptions{Dim: dim}).ScanCost(n*3/4))
		t.Logf("%s: %d of %d, with %.2f of a scan's work", vectorShapes[shape].name, hits, wanted, share)
		if hits*100 < wanted*99 || shape == 0 && share > 0.5 {
			t.Errorf("%s: too few, or too much work", vectorShapes[shape].name)
		}
	}
}

func TestSearchesCanBeAbortedAndDoNotAllocate(t *testing.T) {
	all := shapedVectors(2000, 64, 0)
	s := storeOf(t, StoreOptions{Dim: 64}, all)
	q := queryOf(t, s, all[0])
	for _, search := range []func(*Query, Wanted, []Found) ([]Found, bool){s.Scan, s.Signs} {
		for allowed, isDone := 0, false; !isDone; allowed++ {
			var found []Found
			calls := 0
			found, isDone = search(q, Wanted{Count: 3, Work: func(int) bool { calls++; return calls <= allowed }},
				[]Found{{Slot: 7}})
			if isDone != (calls <= allowed) || calls > allowed+1 || isDone != (len(found) > 1) || found[0].Slot != 7 {
				t.Fatalf("%d of %d calls: %v, %v", calls, allowed, found, isDone)
			}
		}
		var found []Found
		if n := testing.AllocsPerRun(3, func() {
			_ = s.Prepare(q, all[1]) // Prepare cannot fail for a vector that the Store has accepted.
			found, _ = search(q, Wanted{Count: 3}, found[:0])
			found, _ = s.Refine(q, found, 3, nil)
			s.Distances(q, []uint32{1, 2}, make([]float32, 2))
		}); n != 0 || found[0].Slot != 1 {
			t.Errorf("%g allocations, found %v", n, found)
		}
	}
}

// A script can store search results, so every digit must be the same on all processors and in all versions.
//
//ci:arm
func TestStoreSearchesMatchRecordedResults(t *testing.T) {
	const n, dim = 1000, 70
	r, h, all := rand.New(rand.NewPCG(5, 5)), fnv.New64a(), make([][]float32, n+3)
	p, err := NewProjection(100, dim, nil)
	for i := 0; i < len(all) && err == nil; i++ {
		v := make([]float32, p.In())
		for j := range v {
			v[j] = float32(r.IntN(2001)-1000+(i%9*j%7-3)*300) / 777
		}
		all[i], err = p.Apply(nil, v)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []StoreOptions{{dim, Bytes, Cosine}, {dim, Bytes, IP}, {dim, Bytes, L2}, {dim, Bits, Cosine},
		{dim, Floats, Cosine}, {dim, Floats, L2}} {
		s := storeOf(t, o, all[:n])
		for _, v := range all[n:] {
			q, rough := queryOf(t, s, v), make([]float32, 3)
			s.Distances(q, []uint32{1, 2, 3}, rough)
			found, _ := s.Signs(q, Wanted{Count: 5}, nil)
			fmt.Fprint(h, rough, found, s.Raw(nil, found[0].Slot), s.Vector(nil, found[0].Slot))
			found, _ = s.Refine(q, found, 5, nil)
			fmt.Fprint(h, found)
		}
	}
	if got := h.Sum64(); got != 0xdca8664abc63e17a {
		t.Errorf("got %#x", got)
	}
}

func BenchmarkStore(b *testing.B) {
	for _, dim := range []int{128, 768} {
		for _, metric := range []Metric{Cosine, L2} {
			const n = 20000
			all := shapedVectors(n+1, dim, 0)
			s := storeOf(b, StoreOptions{dim, Bytes, metric}, all[:n])
			q := queryOf(b, s, all[n])
			var found []Found
			run := func(name string, f func()) {
				b.Run(fmt.Sprintf("%dx%d/metric %d/%s", n, dim, metric, name), func(b *testing.B) {
					for b.Loop() {
						f()
					}
				})
			}
			run("scan", func() { found, _ = s.Scan(q, Wanted{Count: 10}, found[:0]) })
			run("signs", func() { found, _ = s.Signs(q, Wanted{Count: 10}, found[:0]) })
			run("set", func() { _ = s.Set(0, all[0]) })
			run("clone and set", func() { _ = s.Clone().Set(0, all[0]) })
		}
	}
}
