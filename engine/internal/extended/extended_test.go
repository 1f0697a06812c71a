package extended

import (
	"math/big"
	"math/rand/v2"
	"testing"
)

func TestParseEqualsBigFloat(t *testing.T) {
	texts := []string{"1", "-.5", "5.", "18446744073709551615", "18446744073709551617", "18446744073709551619",
		"18446744073709551615.5", "9223372036854775808.5", "9223372036854775809.5", "0.99999999999999999999999",
		"99999999999999999999999999999999999999", "0.000000000000000000000000001"}
	r := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		b, whole := []byte{"-1"[r.IntN(2)], '1' + byte(r.IntN(9))}, r.IntN(12)
		for i := range 1 + r.IntN(27) {
			if i == whole {
				b = append(b, '.')
			}
			b = append(b, "0123456789000999"[r.IntN(16)])
		}
		texts = append(texts, string(b))
	}
	for _, text := range texts {
		got := new(big.Float).SetPrec(64)
		want, _, err := new(big.Float).SetPrec(64).Parse(text, 10)
		if ok := Parse(got, []byte(text)); !ok || err != nil || got.Cmp(want) != 0 || got.Prec() != 64 {
			t.Fatalf("%s: %v, %v; want %v, %v", text, got, ok, want, err)
		}
	}
	for _, text := range []string{"", "-", ".", "0", "-0.0", "+1", "1.2.3", "1e3", "0x1", "1 ",
		"0.0000000000000000000000000001", "100000000000000000000000000000000000000"} {
		if Parse(new(big.Float).SetPrec(64), []byte(text)) {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestAppend17EqualsBigFloat(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for i := range 20000 {
		zeros := r.IntN(64) // Trailing zero bits in the mantissa produce rounding ties.
		mantissa := (r.Uint64() | 1<<63) >> zeros << zeros
		if i%10 == 0 {
			mantissa = ^uint64(r.IntN(200))
		}
		exp := r.IntN(130) - 60
		f := new(big.Float).SetUint64(mantissa)
		f.SetMantExp(f, exp-64)
		if i%2 == 0 {
			f.Neg(f)
		}
		got, ok := Append17([]byte("x"), f)
		if want := "x" + f.Text('f', 17); ok != (exp >= -56 && exp <= 63) || ok && string(got) != want {
			t.Fatalf("%s, %v; want %s", got, ok, want)
		}
	}
}
