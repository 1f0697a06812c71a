package longdouble

import (
	"testing"
)

func TestLongDoubleParsesAddsAndDetectsOverflow(t *testing.T) {
	for _, test := range []struct{ a, b, sum string }{
		{"0.1", "0.2", "0.3"},
		{"1", "1.0000000000000000001", "2"},
		{"1e17", "0.1", "100000000000000000.1015625"},
		{"-0", "0", "0"},
		{"0x10", "0x1.8p1", "19"},
		{"1e-4940", "0", "0"},
		{"0e99999999999", "7", "7"},
	} {
		var a, b Float
		if !a.Parse([]byte(test.a)) || !b.Parse([]byte(test.b)) || !a.Add(&b) {
			t.Errorf("%s + %s: no number", test.a, test.b)
			continue
		}
		if got := string(a.AppendTo(nil)); got != test.sum {
			t.Errorf("%s + %s = %s, want %s", test.a, test.b, got, test.sum)
		}
	}
	for _, s := range []string{"", "-", "+", ".", "e5", "1e", "1e+", "nan", "1p3", "0b1", "1__0", "1e4933",
		"1e99999999999999999999",
		"1e-5000", "1e-99999999999999999999", "0x", "0xg", "--1", "1 ", "0x1p99999"} {
		var x Float
		if x.Parse([]byte(s)) {
			t.Errorf("%q is taken as %s", s, x.AppendTo(nil))
		}
	}
	big := Float{}
	big.Parse([]byte("1e4932"))
	if big.Add(&big) {
		t.Error("1e4932 + 1e4932 is taken as finite")
	}
}
