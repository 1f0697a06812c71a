package kernel

import (
	"fmt"
	"hash/fnv"
	"math"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"unsafe"
)

// agree returns the result of f with the portable Go implementation. It fails the test if any assembly implementation
// that this processor supports gives a different result.
func agree[T any](t *testing.T, what string, f func() T) T {
	t.Helper()
	defer func() { chosen = best }()
	chosen = portable
	want := f()
	for chosen++; chosen <= best; chosen++ {
		if got := f(); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: choice %d gives %.200s, plain Go %.200s", what, chosen, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	return want
}

func filled[T any](n int, f func() T) []T {
	s := make([]T, n)
	for i := range s {
		s[i] = f()
	}
	return s
}

func randomSteps(r *rand.Rand, n int) []int8 {
	return filled(n, func() int8 { return int8(r.IntN(2*MaxStep+1) - MaxStep) })
}

// anyFloat returns a random finite float, which may be subnormal.
func anyFloat(r *rand.Rand) float32 {
	return math.Float32frombits(r.Uint32N(0x7f800000) | r.Uint32()<<31)
}

func lengths(unit, upTo int) (all []int) {
	for n := unit; n <= upTo; n += unit {
		all = append(all, n)
	}
	return append(all, 768, 1<<16)
}

func TestDots(t *testing.T) {
	t.Logf("this processor has the choices up to %d", best)
	r := rand.New(rand.NewPCG(1, 1))
	for _, n := range lengths(Width, 400) {
		high, low := slices.Repeat([]int8{MaxStep}, n), slices.Repeat([]int8{-MaxStep}, n)
		all := [][]int8{high, low, make([]int8, n)}
		for len(all) < 9 {
			// The slice is unaligned, and has other values before and after it.
			all = append(all, randomSteps(r, n+70)[len(all):][:n])
		}
		var at []unsafe.Pointer
		for _, v := range all {
			at = append(at, unsafe.Pointer(&v[0]))
		}
		for count := range len(all) + 1 {
			q := all[(count+4)%5]
			got := agree(t, fmt.Sprint(n, " steps of ", count), func() []int32 {
				out := slices.Repeat([]int32{-7}, count+4)
				Dots(q, at[:count], out)
				return out
			})
			for i, product := range got {
				want := int64(-7)
				if i < count {
					want = 0
					for j, step := range all[i] {
						want += int64(step) * int64(q[j])
					}
				}
				if int64(product) != want {
					t.Fatalf("%d steps, result %d of %d: got %d, want %d", n, i, count, product, want)
				}
			}
		}
		Prefetch(at, n)
	}
}

func TestSumsOfFloats(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for _, n := range append(lengths(1, 100), 0) {
		for _, f := range []func() float32{
			func() float32 { return r.Float32() - 0.5 },
			func() float32 { return anyFloat(r) },
			func() float32 { return math.MaxFloat32 * float32(r.IntN(2)*2-1) },
			func() float32 { return math.SmallestNonzeroFloat32 * float32(r.IntN(5)) },
		} {
			a, b := filled(n, f), filled(n, f)
			got := agree(t, fmt.Sprint(n, " floats"), func() [2]uint64 {
				return [2]uint64{math.Float64bits(Dot(a, b)), math.Float64bits(SquaredDistance(a, b))}
			})
			var want [2]float64
			var size float64
			for i := range a {
				x, y := float64(a[i]), float64(b[i])
				want[0], want[1], size = want[0]+x*y, want[1]+(x-y)*(x-y), size+x*x+y*y
			}
			for i := range got {
				if sum := math.Float64frombits(got[i]); !(math.Abs(sum-want[i]) <= 1e-11*size) {
					t.Fatalf("sum %d of %d floats: got %g, want %g", i, n, sum, want[i])
				}
			}
		}
	}
}

func TestTop(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	for n := 1; n <= 50; n++ {
		for place := range n {
			for _, f := range []float64{2, -2, -math.MaxFloat32, math.Inf(1), math.Inf(-1), math.NaN(), -math.NaN()} {
				v := filled(n, func() float32 { return 2*r.Float32() - 1 })
				v[place] = float32(f)
				got, want := agree(t, "top", func() float64 {
					if top, isFinite := Top(v); isFinite {
						return float64(top)
					}
					return -1
				}), math.Abs(f)
				if f-f != 0 {
					want = -1
				}
				if got != want {
					t.Fatalf("%g at %d of %d: got %g", f, place, n, got)
				}
			}
		}
	}
}

func TestRound(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 4))
	for _, n := range lengths(1, 100) {
		for _, f := range []func() float32{
			func() float32 { return r.Float32() - 0.5 },
			func() float32 { return anyFloat(r) },
			func() float32 { return float32(r.IntN(4*MaxStep+1))/2 - MaxStep }, // halves, which are rounding ties
		} {
			v := filled(n, f)
			v[0] = max(v[0], MaxStep*float32(n%2), 0x1p-90)
			top, _ := Top(v)
			factor := MaxStep / top
			got := agree(t, fmt.Sprint(n, " floats"), func() [2][]int8 {
				steps, rests := make([]int8, n+Width), make([]int8, n+Width)
				Round(v, factor, steps, rests)
				return [2][]int8{steps, rests}
			})
			for i, f := range v {
				rest := float64(f)*float64(factor) - float64(got[0][i])
				if math.Abs(rest) > 0.50001 || math.Abs(rest*RestsPerStep-float64(got[1][i])) > 0.51 {
					t.Fatalf("%g times %g: step %d, rest %d", f, factor, got[0][i], got[1][i])
				}
			}
		}
	}
}

func TestLevels(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	for words := 1; words <= MaxSignWords; words++ {
		const vectors = 128
		q, groups := filled(words, r.Uint64), make([]uint64, vectors*words)
		var at []unsafe.Pointer
		want := make([]uint16, vectors+1)
		for i := range vectors {
			v := filled(words, r.Uint64)
			for j := range v {
				if i%9 == 0 {
					v[j] = q[j] ^ -uint64(i%2) // Either no bit differs, or all bits do.
				}
				groups[(i/Group*words+j)*Group+i%Group] = v[j]
				want[i] += uint16(bits.OnesCount64(v[j] ^ q[j]))
			}
			at = append(at, unsafe.Pointer(&v[0]))
		}
		got := agree(t, "levels", func() []uint16 {
			out := make([]uint16, vectors+1)
			Levels(q, groups, out)
			return out
		})
		hammings := make([]int32, vectors+1)
		Hammings(q, at, hammings)
		if !slices.Equal(got, want) || !slices.EqualFunc(hammings, want, func(a int32, b uint16) bool {
			return a == int32(b)
		}) {
			t.Fatalf("%d words: got %v and %v, want %v", words, got, hammings, want)
		}
		for _, limit := range []uint16{0, want[1] - 1, want[1], uint16(64 * words), math.MaxUint16} {
			mask := agree(t, "at most", func() (out [vectors / 64]uint64) {
				AtMost(want, limit, out[:])
				return out
			})
			for i, level := range want[:vectors] {
				if mask[i/64]>>(i%64)&1 != 0 != (level <= limit) {
					t.Fatalf("level %d at %d, limit %d: %x", level, i, limit, mask)
				}
			}
		}
	}
}

func signsOf(steps []int8) []uint64 {
	n := max(128, (len(steps)+63)&^63)
	out := make([]uint64, min(n/64, MaxSignWords))
	RotatedSigns(steps, slices.Repeat([]float32{7}, 2*n), out)
	return out
}

// Search results depend on the rotation of vectors, so it must be the same on all processors and in all versions.
func TestRotationIsFixed(t *testing.T) {
	r, h := rand.New(rand.NewPCG(6, 6)), fnv.New64a()
	for _, n := range append(lengths(Width, 400), 2064) {
		for _, steps := range [][]int8{randomSteps(r, n), make([]int8, n), slices.Repeat([]int8{MaxStep}, n)} {
			fmt.Fprint(h, agree(t, fmt.Sprint(n, " steps"), func() []uint64 { return signsOf(steps) }))
		}
	}
	if got := h.Sum64(); got != 0x17fbb23f4e05414 {
		t.Errorf("got %#x", got)
	}
}

// After the rotation, each sign bit of two vectors should differ with the probability angle / pi. The number of
// differing bits must have that mean, and at most about the binomial variance, even for sparse vectors.
func TestSignDifferencesEstimateAngles(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 7))
	for _, n := range []int{48, 128, 320, 768, 3072} {
		for _, used := range []int{2, 8, n} {
			const pairs = 100
			var sum, squares float64
			for range pairs {
				a, b := make([]int8, n), make([]int8, n)
				var aa, ab, bb float64
				for _, i := range r.Perm(n)[:used] {
					a[i], b[i] = int8(20+r.IntN(108)), int8(20+r.IntN(108))
					x, y := float64(a[i]), float64(b[i])
					aa, ab, bb = aa+x*x, ab+x*y, bb+y*y
				}
				x, y, level := signsOf(a), signsOf(b), [1]int32{}
				Hammings(x, []unsafe.Pointer{unsafe.Pointer(&y[0])}, level[:])
				p, signs := math.Acos(min(ab/math.Sqrt(aa*bb), 1))/math.Pi+1e-4, float64(64*len(x))
				deviation := (float64(level[0]) - signs*p) / math.Sqrt(signs*p*(1-p))
				sum, squares = sum+deviation, squares+deviation*deviation
			}
			if mean, spread := sum/pairs, math.Sqrt(squares/pairs); math.Abs(mean) > 0.5 || spread > 1.25 {
				t.Errorf("%d of %d components: deviations of %.2f on average, spread %.2f", used, n, mean, spread)
			}
		}
	}
}

func BenchmarkKernels(b *testing.B) {
	defer func() { chosen = best }()
	r := rand.New(rand.NewPCG(8, 8))
	for _, n := range []int{128, 768} {
		q, v, scratch := randomSteps(r, n), filled(n, r.Float32), make([]float32, 2*n)
		at := filled(32, func() unsafe.Pointer { return unsafe.Pointer(&randomSteps(r, n)[0]) })
		signs, groups := make([]uint64, n/64), filled(32*n/64, r.Uint64)
		products, levels, rests := make([]int32, 32), make([]uint16, 32), make([]int8, n)
		for _, k := range []struct {
			name string
			run  func()
		}{
			{"32 dots", func() { Dots(q, at, products) }},
			{"32 levels", func() { Levels(signs, groups, levels) }},
			{"dot of floats", func() { Dot(v, v) }},
			{"top and round", func() { Top(v); Round(v, MaxStep, q, rests) }},
			{"rotate", func() { RotatedSigns(q, scratch, signs) }},
		} {
			for chosen = portable; chosen <= best; chosen++ {
				b.Run(fmt.Sprintf("%d/%s/choice %d", n, k.name, chosen), func(b *testing.B) {
					for b.Loop() {
						k.run()
					}
				})
			}
		}
	}
}
