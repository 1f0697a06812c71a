package bloom

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/engine/binread"
)

func item(prefix string, i int) []byte { return strconv.AppendInt([]byte(prefix), int64(i), 10) }

// filled returns a filter that contains the numbers 0 to n-1.
func filled(t testing.TB, o Options, n int) *Filter {
	t.Helper()
	f, err := New(o)
	for i := 0; i < n && err == nil; i++ {
		_, err = f.Add(item("", i))
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func encoded(f *Filter) []byte { return f.Encode(nil, func(b []byte) []byte { return b }) }

// A layer does not count an item that is a false positive, so the counts match Redis only if all bit positions do.
func TestLayersMatchRedis(t *testing.T) {
	for _, test := range []struct {
		options Options
		items   int
		want    string // bytes/hashes/count of each layer
	}{
		{Options{ErrorRate: 0.01, Capacity: 10, Expansion: 2}, 100, " 16/8/10 32/9/20 72/10/40 160/11/29"},
		{Options{ErrorRate: 0.001, Capacity: 100, Expansion: 2}, 4000,
			" 200/11/100 432/12/200 936/13/400 2016/14/800 4320/15/1600 9216/16/897"},
		{Options{ErrorRate: 0.001, Capacity: 50000, Expansion: 2}, 1, " 98880/11/1"},
	} {
		f, got := filled(t, test.options, test.items), ""
		for _, l := range f.layers {
			got += fmt.Sprintf(" %d/%d/%d", l.Bytes, l.Hashes, l.Count)
		}
		if got != test.want {
			t.Errorf("%+v: got%s, want%s", test.options, got, test.want)
		}
	}
}

// The expected values are the verification values of the SMHasher suite, which cover all lengths up to 255 bytes.
func TestHashFunctionsMatchSMHasherValues(t *testing.T) {
	var key, sums32, sums64 []byte
	for i := range 256 {
		h32, h64 := murmur32(key, uint32(256-i)), murmur64(key, uint64(256-i))
		for n := range 8 {
			sums64 = append(sums64, byte(h64>>(8*n)))
			if n < 4 {
				sums32 = append(sums32, byte(h32>>(8*n)))
			}
		}
		key = append(key, byte(i))
	}
	if h32, h64 := murmur32(sums32, 0), uint32(murmur64(sums64, 0)); h32 != 0x27864c1e || h64 != 0x1f0d3804 {
		t.Errorf("got %#x and %#x", h32, h64)
	}
}

func TestOldFiltersGrowByPowersOfTwo(t *testing.T) {
	l, err := planLayer(100, 0.005, 0)
	if err != nil || l.Bits != 2048 || l.Log2Bits != 11 || l.Capacity != 185 || l.Hashes != 8 {
		t.Errorf("got %+v, %v", l, err)
	}
}

// With TEST_LONG=1 and -v, this test prints the figures in docs/develop/bloom.md. It adds the numbers below 1,000,000
// as decimal strings, and looks up 10,000,000 other strings.
func TestFalsePositiveRate(t *testing.T) {
	items, lookups := 10_000, 100_000
	if testmain.IsLong() {
		items, lookups = 1_000_000, 10_000_000
	}
	for _, rate := range []float64{0.01, 0.001} {
		for _, o := range []Options{
			{ErrorRate: rate, Capacity: int64(items), NonScaling: true},
			{ErrorRate: rate, Capacity: int64(items), Expansion: 2},
			{ErrorRate: rate, Capacity: 100, Expansion: 2},
		} {
			f, positives := filled(t, o, items), 0
			for i := range items {
				if !f.Contains(item("", i)) {
					t.Fatalf("%+v: item %d is lost", o, i)
				}
			}
			for i := range lookups {
				if f.Contains(item("absent:", i)) {
					positives++
				}
			}
			got := float64(positives) / float64(lookups)
			t.Logf("%+v: %d layers, %d bytes, rate %.4f%%", o, f.Layers(), f.ArrayBytes(), 100*got)
			limit := 1.2 * rate
			if o.Capacity == 100 { // in a tiny layer, double hashing often gives two items the same positions
				limit = 2 * rate
			}
			if got > limit || got < rate/4 {
				t.Errorf("%+v: the rate is %g", o, got)
			}
		}
	}
}

func TestChangeOfACloneCopiesFewPages(t *testing.T) {
	f := filled(t, Options{ErrorRate: 0.01, Capacity: 400_000_000, Expansion: 2}, 100)
	want := encoded(f)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	clone := f.Clone()
	clone.Add([]byte("new"))
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; f.Bytes() < 500<<20 || taken > 256<<10 {
		t.Errorf("a change of %d bytes has allocated %d", f.Bytes(), taken)
	}
	if !bytes.Equal(encoded(f), want) || !clone.Contains([]byte("new")) {
		t.Error("the change went to the wrong filter")
	}
}

func TestClonesAreIndependent(t *testing.T) {
	o := Options{ErrorRate: 0.01, Capacity: 5000, Expansion: 2}
	f := filled(t, o, 4000)
	for _, isCloneChanged := range []bool{true, false} {
		kept, changed := f, f.Clone()
		if !isCloneChanged {
			kept, changed = changed, kept
		}
		for i := 4000; i < 6000; i++ {
			changed.Add(item("", i))
		}
		if !bytes.Equal(encoded(kept), encoded(filled(t, o, 4000))) ||
			!bytes.Equal(encoded(changed), encoded(filled(t, o, 6000))) {
			t.Errorf("isCloneChanged %v: the filters share a change", isCloneChanged)
		}
	}
}

func TestFilterThatCannotGrowReturnsErrorAndStaysValid(t *testing.T) {
	for want, o := range map[error]Options{
		ErrFull:       {ErrorRate: 0.01, Capacity: 5, NonScaling: true},
		ErrParameters: {ErrorRate: 1e-320, Capacity: 1, Expansion: 1},
		ErrTooLarge:   {ErrorRate: 1e-9, Capacity: 1, Expansion: ExpansionMax},
	} {
		f := filled(t, o, 0)
		var err error
		for i := 0; err == nil; i++ {
			_, err = f.Add(item("", i))
		}
		if !errors.Is(err, want) || Decode(&binread.Reader{Rest: encoded(f)}) == nil {
			t.Errorf("%+v: got %v, want %v and a valid filter", o, err, want)
		}
	}
}

func TestEncodingIgnoresAllocatedZeros(t *testing.T) {
	f := filled(t, Options{ErrorRate: 0.01, Capacity: 10000, Expansion: 2}, 0)
	want := encoded(f)
	f.WriteBits(0, pageBytes-1, []byte{1, 2})
	if got := f.AppendBits(nil, 0, pageBytes-2, 4); !bytes.Equal(got, []byte{0, 1, 2, 0}) {
		t.Errorf("got %v", got)
	}
	f.WriteBits(0, pageBytes-1, []byte{0, 0})
	if !bytes.Equal(encoded(f), want) {
		t.Error("pages of zeros are encoded")
	}
}

func TestInvalidLayersAreRejected(t *testing.T) {
	for name, change := range map[string]func(l *Layer){
		"no bits":        func(l *Layer) { l.Bits = 0 },
		"bits outside":   func(l *Layer) { l.Bits++ },
		"log outside":    func(l *Layer) { l.Log2Bits = 11 },
		"log overflows":  func(l *Layer) { l.Log2Bits = 64 },
		"bytes overflow": func(l *Layer) { l.Bytes = 1<<61 + 1000 },
		"many hashes":    func(l *Layer) { l.BitsPerItem = 1e6; l.Hashes = uint64(hashesFor(1e6)) },
		"no hashes":      func(l *Layer) { l.BitsPerItem, l.Hashes = 0, 0 },
		"rate is NaN":    func(l *Layer) { l.ErrorRate = math.NaN() },
		"huge capacity":  func(l *Layer) { l.Capacity = math.MaxUint64 },
	} {
		l, _ := planLayer(100, 0.01, flagExactSize)
		change(&l)
		if WithoutLayers(0, 2).AppendLayer(l) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// After a change of any one byte, Decode must either fail, or return a working filter that encodes to the same bytes.
func TestCorruptEncodingsAreRejectedOrRoundTrip(t *testing.T) {
	good := encoded(filled(t, Options{ErrorRate: 0.01, Capacity: 4, Expansion: 2}, 12))
	accepted := 0
	for i := range good {
		if Decode(&binread.Reader{Rest: good[:i]}) != nil {
			t.Errorf("the first %d bytes are accepted", i)
		}
		for _, b := range []byte{0, 1, 5, 0x40, 0x7f, 0xff, good[i]} {
			data := bytes.Clone(good)
			data[i] = b
			r := binread.Reader{Rest: data}
			if f := Decode(&r); f != nil && r.Left() == 0 {
				accepted++
				if !bytes.Equal(encoded(f), data) {
					t.Errorf("byte %d is %#x: the filter encodes differently", i, b)
				}
				if _, err := f.Add([]byte("new")); err == nil && !f.Contains([]byte("new")) {
					t.Errorf("byte %d is %#x: an item is lost", i, b)
				}
			}
		}
	}
	if accepted < len(good) {
		t.Errorf("only %d encodings are accepted", accepted)
	}
}
