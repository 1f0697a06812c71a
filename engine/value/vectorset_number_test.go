package value

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

func checkComponent(t *testing.T, text []byte) {
	t.Helper()
	f, wantOK := ParseFloat(text)
	want, err := strconv.ParseFloat(strconv.FormatFloat(f, 'x', -1, 64), 32)
	wantOK = wantOK && err == nil && !math.IsInf(want, 0)
	if got, ok := ParseComponent(text); ok != wantOK || ok && math.Float32bits(got) != math.Float32bits(float32(want)) {
		t.Fatalf("%q is %v, %v; want %v, %v", text, got, ok, float32(want), wantOK)
	}
}

func TestComponentsAreRoundedAsDoublesAre(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		low := float32(r.NormFloat64() * math.Pow10(r.IntN(16)-10))
		halfway := math.Float64bits((float64(low) + float64(math.Nextafter32(low, 0))) / 2)
		for _, f := range []float64{float64(low), math.Float64frombits(halfway + uint64(r.IntN(7)-3))} {
			checkComponent(t, strconv.AppendFloat(nil, f, 'g', -1, 64))
			checkComponent(t, strconv.AppendFloat(nil, f, 'f', r.IntN(25), 64))
		}
	}
}

func FuzzComponent(f *testing.F) {
	for _, text := range []string{
		"", "-", "0", "-0", "-0.0", "1.", ".5", "+1", "1e-", "1e-5", "1E-05", "1e-99", "1e5", "1e-5x", "0x10",
		"nan", "inf", "0.12345678:", "0.1234567/9", " 1", "16777217", "3.4028235e38", "3.4028236e38", "1e-400",
		"99999999999999999999",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(checkComponent)
}

func BenchmarkComponents768(b *testing.B) {
	r, texts := rand.New(rand.NewPCG(1, 2)), make([][]byte, 768)
	for i := range texts {
		texts[i] = strconv.AppendFloat(nil, r.NormFloat64()/28, 'g', -1, 64)
	}
	for b.Loop() {
		for _, text := range texts {
			ParseComponent(text)
		}
	}
}
