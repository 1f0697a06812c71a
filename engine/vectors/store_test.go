package vectors

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"math/bits"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func normalVector(r *rand.Rand, dim int) []float32 {
	v := make([]float32, dim)
	for i := range v {
		v[i] = float32(r.NormFloat64())
	}
	return v
}

func storeOf(t testing.TB, o StoreOptions, all [][]float32) *Store {
	t.Helper()
	s := NewStore(o)
	for i, v := range all {
		if err := s.Set(uint32(i), v); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestClonesOfAStoreKeepTheirVectors(t *testing.T) {
	type version struct {
		store *Store
		want  map[uint32]float32
	}
	const dim = 4100 // At this dimension, a block holds only one float vector, so the Store needs several pages.
	r, v := rand.New(rand.NewPCG(1, 1)), make([]float32, dim)
	versions := []version{{NewStore(StoreOptions{dim, Floats, L2}), map[uint32]float32{}}}
	for i := range 500 {
		x, slot := versions[r.IntN(len(versions))], uint32(r.IntN(1+i/40)+r.IntN(3)*r.IntN(2)*250)
		switch r.IntN(25) {
		case 0:
			versions = append(versions, version{x.store.Clone(), maps.Clone(x.want)})
		case 1, 2, 3, 4:
			x.store.Clear(slot)
			delete(x.want, slot)
		default:
			v[0], x.want[slot] = float32(i), float32(i)
			if err := x.store.Set(slot, v); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, x := range versions {
		for slot := range uint32(600) {
			want, has := x.want[slot]
			if x.store.Has(slot) != has || x.store.Len() != len(x.want) {
				t.Fatalf("slot %d: Has is not %v, or Len not %d", slot, has, len(x.want))
			}
			if has && (x.store.Vector(v[:0], slot)[0] != want || x.store.Raw(nil, slot).Length != want ||
				x.store.signs.length(slot) != float64(want)) {
				t.Fatalf("slot %d has lost vector %g", slot, want)
			}
		}
	}
}

func TestSmallStoresAreSmall(t *testing.T) {
	v := slices.Repeat([]float32{1}, 128)
	var before, after runtime.MemStats
	stores := make([]*Store, 500)
	runtime.GC()
	runtime.ReadMemStats(&before)
	for i := range stores {
		stores[i] = storeOf(t, StoreOptions{Dim: len(v)}, [][]float32{v, v, v})
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if got := (int(after.HeapAlloc) - int(before.HeapAlloc)) / len(stores); got > 2*stores[0].Bytes() {
		t.Errorf("three vectors take %d bytes, and count as %d", got, stores[0].Bytes())
	}
	runtime.KeepAlive(stores)
}

func TestStoreRejectsInvalidVectors(t *testing.T) {
	nan, inf := float32(math.NaN()), float32(math.Inf(-1))
	for _, form := range []Form{Bytes, Bits, Floats} {
		s := storeOf(t, StoreOptions{Dim: 2, Form: form}, [][]float32{{3, -4}})
		before, raw := s.AppendEncoded(nil, 0), s.Raw(nil, 0)
		for i, err := range []error{
			s.Set(0, []float32{1}), s.Set(0, []float32{1, nan}), s.Set(0, []float32{inf, 1}),
			s.SetRaw(0, Raw{Data: raw.Data[1:]}), s.SetRaw(0, Raw{raw.Data, nan, 1}), s.SetRaw(0, Raw{raw.Data, -1, 1}),
			s.SetEncoded(0, before[1:]), s.SetEncoded(0, bytes.Repeat([]byte{255}, len(before))),
		} {
			if err == nil || !bytes.Equal(s.AppendEncoded(nil, 0), before) {
				t.Errorf("form %d, case %d: %v, or the vector has changed", form, i, err)
			}
		}
	}
}

func TestStoredVectorsRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for _, dim := range []int{1, 3, 70, MaxDim} {
		for _, size := range []float32{0, 1e-44, 1e-33, 1, math.MaxFloat32} {
			v := make([]float32, dim)
			for i := range v {
				v[i] = size * (2*r.Float32() - 1)
			}
			for _, form := range []Form{Bytes, Bits, Floats} {
				s := storeOf(t, StoreOptions{Dim: dim, Form: form}, [][]float32{v})
				err := errors.Join(s.SetEncoded(1, s.AppendEncoded(nil, 0)), s.SetRaw(2, s.Raw(nil, 0)))
				if err != nil {
					t.Fatal(err)
				}
				if *headOf(s.body(0)) != *headOf(s.body(1)) || !slices.Equal(s.Vector(nil, 0), s.Vector(nil, 1)) {
					t.Errorf("%d of %g, form %d: the encoded vector differs", dim, size, form)
				}
				for _, slot := range []uint32{0, 2} {
					for i, got := range s.Vector(nil, slot) {
						want, margin := float64(v[i]), float64(size)*[]float64{1.0 / 250, 0, 2e-7}[form]
						if form == Bits {
							want = map[bool]float64{true: 1, false: -1}[v[i] > 0]
						}
						if !(math.Abs(float64(got)-want) <= margin+1e-44) {
							t.Fatalf("%d of %g, form %d, slot %d: got %g, want %g", dim, size, form, slot, got, want)
						}
					}
				}
				var q Query
				s.PrepareSlot(&q, 0)
				found, _ := s.Refine(&q, []Found{{Slot: 1}}, 1, nil)
				isZero := form != Bits && q.head.length == 0
				if got := found[0].Distance; got != 0 && !isZero || got != 1 && isZero {
					t.Errorf("%d of %g, form %d: at %g from itself", dim, size, form, got)
				}
			}
		}
	}
}

func TestEmptySlotsAreZeros(t *testing.T) {
	s := storeOf(t, StoreOptions{Dim: 2}, [][]float32{{1, 0}, {1, 0}, {-1, 0}})
	s.Clear(1)
	s.Reserve(5000)
	out := make([]float32, 6)
	s.SlotDistances(0, []uint32{0, 1, 2, 700, 2500, 4999}, out)
	if !slices.Equal(out, []float32{0, 1, 2, 1, 1, 1}) {
		t.Errorf("got %v", out)
	}
}

func TestProjection(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	for _, size := range [][2]int{{1, 1}, {5, 3}, {100, 32}, {3, 9}, {700, 600}} {
		in, out := size[0], size[1]
		var hadamard []float32
		for i := range in * out {
			sign := 1 - bits.OnesCount(uint(i/in&(i%in)))%2*2
			hadamard = append(hadamard, float32(float64(sign)/math.Sqrt(float64(in))))
		}
		other, v := normalVector(r, in*out), normalVector(r, in)
		for i, c := range []struct{ given, want []float32 }{{nil, hadamard}, {hadamard, hadamard}, {other, other}} {
			p, err := NewProjection(in, out, c.given)
			if err != nil || (p.Matrix() == nil) != (i < 2) {
				t.Fatalf("%v, case %d: %v, or the wrong matrix is kept", size, i, err)
			}
			got, err := p.Apply(nil, v)
			if err != nil || len(got) != out {
				t.Fatalf("%v: %d components, %v", size, len(got), err)
			}
			for j, f := range got {
				if want := 1 - trueDistance(IP, c.want[j*in:][:in], v); math.Abs(float64(f)-want) > 1e-4 {
					t.Fatalf("%v, case %d, component %d: got %g, want %g", size, i, j, f, want)
				}
			}
			if got, _ := p.Apply(nil, slices.Repeat([]float32{math.MaxFloat32}, in)); !IsFinite(got) {
				t.Errorf("%v, case %d: overflow", size, i)
			}
		}
	}
}
