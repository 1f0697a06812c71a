package filter

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func mustParse(t testing.TB, text string) *Expr {
	t.Helper()
	e, err := Parse([]byte(text))
	if err != nil {
		t.Fatalf("%.80s: %v", text, err)
	}
	return e
}

// matchesAlone is the reference implementation: it evaluates the filter on the JSON text, without using columns.
func matchesAlone(e *Expr, json string) bool {
	m := matcher{expr: e, found: make([]foundField, len(e.names))}
	return json != "" && m.matchesText(json)
}

func TestShortIntegersAreReadLikeOtherNumbers(t *testing.T) {
	for _, number := range []string{"0", "007", "999999999999999", "9007199254740993", "12345678901234567890", "-0",
		"+1", "1.5", "1e2", "1E+2", "123456789012345.5", "1e", "1-1"} {
		want, isValid := parseNumber(number)
		for _, after := range []string{"", ",", "]", " ", "x"} {
			got, end := readScalar("["+number+after, 1)
			if (end >= 0) != isValid || isValid && (end != 1+len(number) || got != numberValue(want)) {
				t.Errorf("%q: got %v up to %d, want %v (valid: %t)", number+after, got, end, want, isValid)
			}
		}
	}
}

func TestFilterExpressionsMatchExpectedAttributes(t *testing.T) {
	const json = `{"n": 25, "s": "Alice", "digits": "25", "yes": true, "no": false, "nil": null, "empty": "",
		"list": [1, "x", null, [2]], "object": {"n": 1}, "mixed": [1, {}], "q": "a\"b\n\u00e9", "a-b_1": -1.5e1,
		"n": 7, "object": 3, "last": 1 "lost": 1}`
	var c Columns
	c.Set(70, json)
	for want, texts := range map[bool][]string{
		true: {
			`1`, `.n == 25`, `25 == .n`, `24 < .n`, `.n > "24"`, `.digits > 24`, `.digits == 25`, `.n == "0x19"`,
			`.digits != "25.0"`, `.s == 0`, `.s == 'Alice'`, `.yes`, `.yes == 1`, `!.no`, `not .empty`, `!!.n == 1`,
			`.nil == null`, `(.nil == null)`, `.nil != 0`, `.nil >= 0`, `.list`, `.list == 0`, `"x" in .list`,
			`null in .list`, `0 in .list`, `.yes in .list`, `"lic" in .s`, `"" in .s`, `.s in "O Alice"`,
			`.n in ["25",]`, `.s in [1, 2, 3, 4, 5, 6, 7, 8, "Alice"]`, `.s in [0, 2, 3, 4, 5, 6, 7, 8, 9]`,
			`.q == "a\"b\nu00e9"`, `.a-b_1 == -15`, `.n -5 == 20`, `2 ** 3 ** 2 == 512`, `-2 ** 2 == 4`,
			`1 + 2 * 3 == 7`, `-7 % 4 == -3`, `.n % 7.5 == 2.5`, `.n / 0 > 1e308`, `0 / 0`, `1 or 1 and 0`, `1 2 +`,
			`.last`, `.n ** 0.5 == 5`, "1\x00 +",
		},
		false: {
			`0`, `""`, `null`, `.`, `.n == 7`, `.s > "A"`, `.absent or 1`, `!.absent`, `.object`, `.mixed`, `.lost`,
			`.nil == 0`, `.nil in [0]`, `2 in .list`, `2 in .digits`, `.n in 25`, `.n in []`, `.n-5`, `0 / 0 >= 0`,
			`.n >= "nan"`, `.n > 1e999`, `.s in ["0", 2, 3, 4, 5, 6, 7, 8, 9]`,
		},
	} {
		for _, text := range texts {
			e := mustParse(t, text)
			found := slices.Collect(c.Match(e, nil).All)
			if want && !slices.Equal(found, []uint32{70}) || !want && found != nil || matchesAlone(e, json) != want {
				t.Errorf("%s finds %v, and from the text %v; want %v", text, found, matchesAlone(e, json), want)
			}
		}
	}
}

func TestSyntaxErrorsReportTheirPosition(t *testing.T) {
	for text, near := range map[string]string{
		``: ``, `.a >`: `.a >`, `(.a > 3`: `(.a > 3`, `.a > 3 )`: `.a > 3 )`, `.a 3`: `.a 3`, `- .a`: `- .a`,
		`.a == true`: `.a == true`, `.a > foo 3`: ` 3`, `.a > $ 3`: `$ 3`, `.a > 1e-3`: `-3`, `1..2 > 3`: ` > 3`,
		`"abc`: `"abc`, `.a in [null]`: `null]`, `.a in [1 2]`: `2]`, `[-]`: `]`, `. `: `. `, "$\r\n": "$  ",
	} {
		if _, err := Parse([]byte(text)); err == nil || err.Error() != "syntax error in FILTER expression near: "+near {
			t.Errorf("%q: %v; want it near %q", text, err, near)
		}
	}
}

func TestLimits(t *testing.T) {
	names := "1"
	for i := range namesMax + 1 {
		names += fmt.Sprint("+.f", i)
	}
	for _, text := range []string{
		strings.Repeat("(", tokensMax+1), strings.Repeat(" ", bytesMax) + "1", names,
		"[" + strings.Repeat("1,", membersMax+1) + "]",
	} {
		if _, err := Parse([]byte(text)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%.20q: %.80v", text, err)
		}
	}
	var c Columns
	c.Set(0, `{"a":`+strings.Repeat("[", 100_000)+strings.Repeat("]", 100_000)+`}`)
	if !c.Match(mustParse(t, strings.Repeat("!", tokensMax-2)+".a"), nil).Has(0) {
		t.Error("the deepest expression does not find a deep list")
	}
}

func TestWorkCallbackCanAbortMatch(t *testing.T) {
	var c Columns
	for slot := range uint32(64) {
		c.Set(slot, `{"s":"`+strings.Repeat("a", 30_000)+`"}`)
	}
	calls := 0
	e := mustParse(t, strings.Repeat(".s in .s and ", 1000)+"1")
	found := c.Match(e, func(ns int) bool {
		calls++
		if ns > 100_000 {
			t.Errorf("one piece takes %d ns", ns)
		}
		return calls < 3
	})
	if found != nil || calls != 3 {
		t.Errorf("Match returns %v after %d calls", found, calls)
	}
}

func pick(r *rand.Rand, of ...string) string { return of[r.IntN(len(of))] }

func randomScalar(r *rand.Rand) string {
	return pick(r, "0", "-0", "1", "2", "3", "-1", "2.5", "1e3", "1e999", "7", `""`, `"a"`, `"ab"`, `"b"`, `"1"`,
		`"2.5"`, `" 2"`, `"0"`, `"0x3"`, `"inf"`, `"nan"`, `"1_0"`, `"-"`, `"`+strings.Repeat("ab", 150)+`"`)
}

func randomList(r *rand.Rand, lengths []int, member func() string) string {
	members := make([]string, lengths[r.IntN(len(lengths))])
	for i := range members {
		members[i] = member()
	}
	return "[" + strings.Join(members, pick(r, ",", " , ")) + "]"
}

func randomJSONValue(r *rand.Rand) string {
	scalar := func() string {
		return pick(r, randomScalar(r), randomScalar(r),
			pick(r, "true", "false", "null", `"\a\\"`, "+1", "[]", "[[1]]"))
	}
	switch r.IntN(12) {
	case 0, 1:
		return randomList(r, []int{0, 1, 2, 3, 3, 40, textMembersMax + 1}, scalar)
	case 2:
		return pick(r, `{"a":1}`, `[{}]`, `[1,]`, `1.2.3`, `"]"`)
	}
	return scalar()
}

// damaged usually returns s unchanged, but sometimes deletes a byte or inserts one from bytes.
func damaged(r *rand.Rand, s, bytes string) string {
	switch at := r.IntN(len(s)); r.IntN(20) {
	case 0:
		return s[:at] + s[at+1:]
	case 1:
		return s[:at] + string(bytes[r.IntN(len(bytes))]) + s[at:]
	}
	return s
}

func randomJSON(r *rand.Rand) string {
	var fields []string
	if r.IntN(20) == 0 {
		for i := range textFieldsMax - r.IntN(3) {
			fields = append(fields, fmt.Sprintf(`"f%d":%d`, i, i))
		}
	}
	for range r.IntN(8) {
		fields = append(fields, `"`+pick(r, "a", "b", "c")+`"`+pick(r, ":", " : ")+randomJSONValue(r))
	}
	return damaged(r, "{"+strings.Join(fields, ", ")+"}", `{}[]",:\ e-x`)
}

func randomExpression(r *rand.Rand, depth int) string {
	switch n := r.IntN(10); {
	case depth == 0 && n < 5:
		return pick(r, ".a", ".a", ".b", ".c")
	case depth == 0 && n == 5:
		return pick(r, "null",
			randomList(r, []int{0, 1, 3, shortListMax + 1}, func() string { return randomScalar(r) }))
	case depth == 0:
		return randomScalar(r)
	case n == 0:
		return pick(r, "!", "not ") + "(" + randomExpression(r, depth-1) + " )"
	case n == 1:
		return "(" + randomExpression(r, depth-1) + " )"
	}
	return randomExpression(r, r.IntN(depth)) + " " + pick(r, "+", "-", "*", "/", "%", "**", ">", ">=", "<", "<=", "==",
		"==", "!=", "in", "in", "in", "and", "&&", "or", "||") + " " + randomExpression(r, r.IntN(depth))
}

// After many writes, the columns and their clones must give the same filter results as the JSON attributes, and must
// equal freshly built columns.
func TestColumnsMatchAttributesAfterWrites(t *testing.T) {
	type state struct {
		columns Columns
		texts   []string
	}
	r := rand.New(rand.NewPCG(1, 2))
	slotOf := func(i int) uint32 { return uint32(i + i/100*pageSlots) }
	now := state{texts: make([]string, 150)}
	var states []*state
	for range 6 {
		for range tier.Sample(100, 300) {
			i := r.IntN(len(now.texts))
			now.texts[i] = pick(r, randomJSON(r), randomJSON(r), "")
			now.columns.Set(slotOf(i), now.texts[i])
		}
		states = append(states, &state{now.columns.Clone(), slices.Clone(now.texts)})
	}
	for i := range now.texts {
		now.columns.Clear(slotOf(i))
	}
	if now.columns.totals != (totals{}) {
		t.Errorf("empty columns count %+v", now.columns.totals)
	}
	for _, s := range states {
		var fresh Columns
		for i, text := range s.texts {
			fresh.Set(slotOf(i), s.columns.Get(slotOf(i)))
			if got := fresh.Get(slotOf(i)); got != text {
				t.Fatalf("slot %d has %s, want %s", slotOf(i), got, text)
			}
		}
		if fresh.totals != s.columns.totals {
			t.Errorf("totals are %+v after many writes, and %+v at once", s.columns.totals, fresh.totals)
		}
		for range 100 {
			text := randomExpression(r, 1+r.IntN(3))
			e, work := mustParse(t, text), 0
			found := s.columns.Match(e, func(ns int) bool { work += ns; return true })
			fresh.Match(e, func(ns int) bool { work -= ns; return true })
			if work != 0 {
				t.Errorf("%s: the work depends on the order of writes", text)
			}
			for i, json := range s.texts {
				if got := found.Has(slotOf(i)); got != matchesAlone(e, json) {
					t.Fatalf("%s on %s: columns say %v", text, json, got)
				}
			}
		}
	}
}

func film(r *rand.Rand, i int) string {
	return fmt.Sprintf(`{"id":"film:%d","year":%d,"rating":%.3f,"genre":"genre %d","tags":["t%d","t%d"]}`,
		i, 1950+r.IntN(75), 10*r.Float64(), r.IntN(12), r.IntN(20), r.IntN(20))
}

func TestAccountedMemoryApproximatesHeap(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for name, text := range map[string]func(*rand.Rand, int) string{
		"films":         film,
		"names of each": func(_ *rand.Rand, i int) string { return fmt.Sprintf(`{"a%d":1,"b%d":"x"}`, i, i) },
	} {
		const n = 5000
		r, before := rand.New(rand.NewPCG(1, 2)), heap()
		var c Columns
		for i := range n {
			c.Set(uint32(i), text(r, i))
		}
		if used := heap() - before; used > n*500 || c.Bytes() < used*3/4 || c.Bytes() > used*4/3 {
			t.Errorf("%s take %d bytes each, and count as %d", name, used/n, c.Bytes()/n)
		}
	}
}

func FuzzMatch(f *testing.F) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		f.Add(randomExpression(r, 2), randomJSON(r), randomJSON(r))
	}
	f.Fuzz(func(t *testing.T, text, first, second string) {
		var c Columns
		c.Set(0, second)
		c.Set(1, second)
		c.Set(0, first)
		if e, err := Parse([]byte(text)); err == nil {
			found := c.Match(e, nil)
			if found.Has(0) != matchesAlone(e, first) || found.Has(1) != matchesAlone(e, second) {
				t.Error("columns and texts differ")
			}
		}
		c.Clear(0)
		c.Clear(1)
		if c.totals != (totals{}) {
			t.Errorf("empty columns count %+v", c.totals)
		}
	})
}

func BenchmarkMatch100000(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	var c Columns
	for i := range 100_000 {
		c.Set(uint32(i), film(r, i))
	}
	for _, text := range []string{
		`.year > 1980 and .genre == "genre 3"`, `.rating > 5`, `.id == "film:77"`, `"t7" in .tags`,
		`.year in [1980, 1990]`, `"77" in .id`, `(.year - 2000) ** 2 < 100`, `.year % 2 == 0 and .rating * 2 > 9`,
	} {
		b.Run(text, func(b *testing.B) {
			e, work := mustParse(b, text), 0
			for b.Loop() {
				c.Match(e, func(ns int) bool { work += ns; return true })
			}
			b.ReportMetric(float64(work/b.N), "reported-ns")
			b.ReportMetric(float64(c.Cost(e)), "estimated-ns")
		})
	}
}

func BenchmarkSet(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	texts := make([]string, 1001)
	for i := range texts {
		texts[i] = film(r, i)
	}
	var c Columns
	for i := 0; b.Loop(); i++ {
		c.Set(uint32(i%100_000), texts[i%len(texts)])
	}
}
