package search

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestFillMakesTheSameIndex(t *testing.T) {
	for _, count := range []int{0, 1, 2, pageSize, pageSize + 1, 5000} {
		got, want := newFixture(t), filled(t, count)
		got.Fill(func() {
			for i := range count {
				got.put(i, i)
				got.Remove(got.key(count + i))
			}
		})
		if got.Digest() != want.Digest() {
			t.Errorf("%d documents: %+v, not %+v", count, got.Stats(), want.Stats())
		}
		for _, f := range []*fixture{got, want} {
			for i := range count {
				f.Remove(f.key(2 * i))
				f.put(3*i, i)
			}
			f.Prefetch([][]byte{nil, f.key(3), make([]byte, 1000)})
		}
		if got.Digest() != want.Digest() {
			t.Errorf("%d documents, after changes: %+v, not %+v", count, got.Stats(), want.Stats())
		}
	}
}

// Tags are added and removed, so that their IDs are reused for other values. One of the values is empty.
func TestTagLookupHandlesReusedIDs(t *testing.T) {
	x, r := newTagIndex(), rand.New(rand.NewPCG(1, 2))
	values := make([]string, 2*guessesFrom)
	for range 20 * len(values) {
		doc := r.IntN(len(values))
		values[doc] = strconv.Itoa(r.IntN(4 * guessCount))[1:] + []string{"", "a", "b", "c"}[r.IntN(4)]
		x.set(1, uint32(doc), [][]byte{[]byte(values[doc])})
		tag, ok := x.find(values[doc])
		if !ok || !tag.docs.has(uint32(doc)) && tag.only != uint32(doc)+1 {
			t.Fatalf("document %d lacks its tag %q", doc, values[doc])
		}
	}
}

func TestPlaceMatchesBinarySearch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, spread := range []int{1, 10, 3000, blockSize} {
		few := make([]uint16, 1+r.IntN(maxFew))
		for i := range few {
			few[i] = uint16(r.IntN(spread))
		}
		slices.Sort(few)
		few = slices.Compact(few)
		for low := range blockSize {
			if want, _ := slices.BinarySearch(few, uint16(low)); place(few, uint16(low)) != want {
				t.Fatalf("%d has place %d, not %d", low, place(few, uint16(low)), want)
			}
		}
	}
}

func TestWholeNumbersAreExact(t *testing.T) {
	for _, text := range []string{"0", "-0", "007", "999999999999999", "9007199254740993", "12e2", "1.5", "1:", "/"} {
		want, err := strconv.ParseFloat(text, 64)
		if got, ok := parseNumber([]byte(text)); ok != (err == nil) || math.Float64bits(got) != math.Float64bits(want) {
			t.Errorf("%s is %v, %v", text, got, ok)
		}
	}
}
