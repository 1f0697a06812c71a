package lua

import (
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func randomNumber(r *rand.Rand) float64 {
	edges := []float64{0, 1, 1e-5, 1e-4, 1e5, 1e6, 1e13, 1e14, 1e15, 1e17, 1e18, 1e21, 1 << 63, math.Inf(1), math.NaN()}
	f := edges[r.IntN(len(edges))]
	switch r.IntN(5) {
	case 0:
		f = math.Float64frombits(r.Uint64())
	case 1:
		f = float64(r.Int64()>>r.IntN(64)) / float64(int(1)<<r.IntN(8))
	case 2:
		f = math.Nextafter(f, edges[r.IntN(len(edges))])
	case 3:
		f -= float64(r.IntN(3)) / 2
	}
	return math.Copysign(f, float64(r.IntN(4)-1))
}

func randomText(r *rand.Rand, alphabet string, most int) string {
	b := make([]byte, r.IntN(most))
	for i := range b {
		b[i] = alphabet[r.IntN(len(alphabet))]
	}
	return string(b)
}

func TestQuickFormatsEqualThePlainOnes(t *testing.T) {
	r, vm := rand.New(rand.NewPCG(1, 2)), New()
	for range 20_000 {
		f, prec := randomNumber(r), r.IntN(20)
		got, want := appendG(nil, f, prec, false, false), appendAnyG(nil, f, prec, false, false)
		if string(got) != string(want) {
			t.Fatalf("%%.%dg of %v is %s, want %s", prec, f, got, want)
		}
		sp := spec{zero: r.IntN(2) == 0, width: r.IntN(12), prec: r.IntN(3)*r.IntN(9) - 1, verb: "dxfgs"[r.IntN(5)]}
		var v Value = f
		if r.IntN(4) == 0 {
			v = randomText(r, "0123456789\x00", 110)
		}
		if got, ok := sp.appendCommon(nil, v); ok && string(got) != vm.convert(sp, []Value{v}, 1) {
			t.Fatalf("%+v of %v is %q, want %q", sp, v, got, vm.convert(sp, []Value{v}, 1))
		}
	}
}

func TestQuickScansEqualThePlainOnes(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		s := randomText(r, "00112345678999.-e", 20)
		if got, n := shortDecimal(s); n > 0 {
			want, ok := parseAnyNumber(s[:n])
			if !ok || math.Float64bits(got) != math.Float64bits(want) || numberPrefix(s) != n && s[n] != 'e' {
				t.Fatalf("%q begins with %v in %d bytes, want %v in %d", s, got, n, want, numberPrefix(s))
			}
		}
	}
	for c := range 256 {
		for at := range 19 {
			s := randomText(r, " !#.0[]~\x80\xa2\xff", 20) + strings.Repeat("a", 19)
			s, want := s[:at]+string([]byte{byte(c)})+"abc\"", at+4
			if c < 32 || strings.IndexByte("\"\\/\x7f", byte(c)) >= 0 {
				want = at
			}
			if got := plainPrefix(s); got != want {
				t.Fatalf("%q has %d plain bytes, want %d", s, got, want)
			}
		}
	}
}

// A pattern search skips start positions as an optimization. A match attempt at each skipped position must fail, and
// must cost as many steps as the skip has charged.
func TestSkippedAttemptsFail(t *testing.T) {
	r, vm := rand.New(rand.NewPCG(5, 6)), New()
	items := strings.Fields(`a b % %a %D %. %b() %f[a] %1 ( ) () [ab] . $ ^ * + - ?`)
	for range 20_000 {
		m := matcher{vm: vm, src: randomText(r, "ab1.^*(", 9)}
		for range r.IntN(4) {
			m.pat += items[r.IntN(len(items))]
		}
		vm.reset()
		end, paid := m.skip(0), vm.Steps()
		vm.reset()
		for i := range end {
			if m.match(i, 0) >= 0 {
				t.Fatalf("%q matches %q at %d, which is skipped", m.pat, m.src, i)
			}
		}
		if paid != vm.Steps() {
			t.Fatalf("skipping %q in %q costs %d steps, want %d", m.pat, m.src, paid, vm.Steps())
		}
	}
}

// The compiler infers in a limited number of passes which variables hold only numbers, and keeps those in registers. A
// longer chain of assignments must not put a string into such a register.
func TestLongChainsOfAssignments(t *testing.T) {
	for n := range registerCount + 2 {
		var declare, assign string
		for i := range n + 1 {
			declare += "local v" + strconv.Itoa(i) + " = 1 "
			assign += "v" + strconv.Itoa(i) + " = v" + strconv.Itoa(i+1) + " "
		}
		src := declare + "local v" + strconv.Itoa(n+1) + " = 1 for _ = 1, 30 do " + assign
		if got := eval(New(), src+"v"+strconv.Itoa(n+1)+" = 'text' end return v0"); got != `"text"` {
			t.Errorf("%d assignments: %s", n, got)
		}
	}
}

func TestEmptyStringKeyDiffersFromFalseAndZero(t *testing.T) {
	src := `local t = {[false] = 1} local u = {[0] = 1} return {t[''] or 5, u[''] or 6}`
	if got := eval(New(), src); got != "*2 5 6" {
		t.Error(got)
	}
}
