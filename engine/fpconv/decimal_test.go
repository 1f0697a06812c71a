package fpconv

import (
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// samples returns floats with few and with many digits, floats at rounding ties, and the neighbours of all of them.
func samples() []float64 {
	r := rand.New(rand.NewPCG(1, 2))
	all := []float64{0, 0.99995, 9.99999999, 1 << 52, 1 << 53, 1 << 62, 1.0 / (1 << 11), 999999999.999999}
	for e := -9; e < 20; e++ {
		all = append(all, math.Pow10(e))
	}
	for range 2000 {
		n := float64(r.Uint64N(powers[1+r.IntN(18)]))
		all = append(all, n/math.Pow10(r.IntN(10)), math.Ldexp(n, -r.IntN(24)), math.Ldexp(r.Float64(), r.IntN(90)-30))
	}
	for _, f := range all {
		all = append(all, -f, math.Nextafter(f, -1), math.Nextafter(f, math.Inf(1)))
	}
	return all
}

func TestPrintingEqualsStrconv(t *testing.T) {
	for i, f := range samples() {
		check := func(name string, got []byte, want string) {
			if string(got) != "x"+want {
				t.Fatalf("%s(%v) = %s, want x%s", name, f, got, want)
			}
		}
		decimals := []int{4, 17, 1, 18, 9}[i%5]
		check("AppendPlain", AppendPlain([]byte("x"), f), strconv.FormatFloat(f, 'f', -1, 64))
		check("AppendFixed", AppendFixed([]byte("x"), f, decimals), strconv.FormatFloat(f, 'f', decimals, 64))
		check("Append17", Append17([]byte("x"), f), strconv.FormatFloat(f, 'g', 17, 64))
		if f != math.Trunc(f) {
			mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(math.Abs(f), 'e', -1, 64), "e")
			e, err := strconv.Atoi(exponent)
			if err != nil {
				t.Fatal(err)
			}
			want := string(appendDigits(nil, []byte(strings.Replace(mantissa, ".", "", 1)), e))
			if f < 0 {
				want = "-" + want
			}
			check("Append", Append([]byte("x"), f), want)
		}
	}
}

func TestParseShortEqualsStrconv(t *testing.T) {
	texts := []string{"", "-", ".", "-.", "1.", ".5", "1..2", "1.2.3", "--1", "+1", "1e3", "007", "-0", "-0.0", "1 ",
		"9007199254740993", "900719925474099.3", "999999999999999999", "9999999999999999999", "1/", "1:"}
	for i, f := range samples() {
		texts = append(texts, strconv.FormatFloat(f, 'f', i%9-1, 64))
	}
	parsed := 0
	for _, text := range texts {
		if got, ok := ParseShort([]byte(text)); ok {
			parsed++
			want, err := strconv.ParseFloat(text, 64)
			if err != nil || math.Float64bits(got) != math.Float64bits(want) {
				t.Fatalf("%q: %v, want %v, %v", text, got, want, err)
			}
		}
	}
	if parsed < len(texts)/2 {
		t.Errorf("only %d of %d texts were parsed", parsed, len(texts))
	}
}
