package expression

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// testRow has the properties @word, @n, @null and @absent.
type testRow struct{ taken int }

var testSlots = map[string]int{"word": 0, "n": 1, "null": 2, "absent": 3}

func (r *testRow) Property(slot int) Value {
	return [...]Value{StringOf([]byte("Fox")), NumberOf(2.5), {Kind: Null}, {}}[slot]
}

func (r *testRow) Take(bytes int) bool {
	r.taken += bytes
	return r.taken < 1<<20
}

func evaluate(text string, use Use) string {
	e, err := Parse(text, use)
	if err == nil {
		err = e.Bind(func(name string) (int, error) { return testSlots[name], nil })
	}
	var v Value
	if err == nil {
		v, err = (&Evaluator{Env: new(testRow), Use: use}).Evaluate(e)
	}
	if err != nil {
		return "error: " + err.Error()
	}
	return describe(Read(&binread.Reader{Rest: v.Append(nil)}))
}

func describe(v Value) string {
	switch v.Kind {
	case Number:
		return string(AppendNumber(nil, v.Number))
	case String:
		return "'" + string(v.Text) + "'"
	case List:
		var items []string
		for _, item := range v.Items() {
			items = append(items, describe(item))
		}
		return fmt.Sprint(items)
	}
	return "null"
}

func TestResultsInQueries(t *testing.T) {
	for _, c := range [][2]string{
		{"1 + 2 * 3 ^ 2 % 5", "4"}, {"1/3", "0.333333333333"}, {"2^62", "4611686018427387904"},
		{"2^70", "1.18059162072e+21"}, {"1/0", "inf"}, {"0/0", "nan"}, {"'2' * @n", "5"}, {"log2(1024)", "10"},
		{"abs(@word)", "nan"}, {"@word + 1", "error: Could not convert value to a number"},
		{"@n == '2.5'", "1"}, {"@n == @word", "0"}, {"@null == NULL", "1"}, {"@null < -inf", "1"},
		{"@n < @word", "error: Error converting string 'Fox' to number"},
		{"exists(@absent)", "0"}, {"exists(@null)", "1"}, {"0 && @absent", "0"}, {"case(@n, 'a', @absent)", "'a'"},
		{"!@absent", "error: Could not find the value for a parameter name, " +
			"consider using EXISTS if applicable for absent"},
		{"upper(@word)", "'FOX'"}, {"lower(@n)", "null"}, {"substr(@word, 1, -1)", "'o'"},
		{"substr(@word, -9, 1)", "''"}, {"contains('aaaa', 'aa')", "3"}, {"to_str(2^50)", "'1125899906842624'"},
		{"format('%s is %s%% %s', @word, @n, @null)", "'Fox is 2.5% (null)'"},
		{"format('%s')", "error: Not enough arguments for format"},
		{"split(' a b, ,c;d,', ',;')", "['a b' 'c' 'd']"}, {"split('')", "[]"},
		{"split()", "error: Function 'split' expects between 1 and 3 arguments, but got 0"},
		{"timefmt(1709230599)", "'2024-02-29T18:16:39Z'"}, {"timefmt(@word)", "null"},
		{"timefmt(1609459200, '%G-W%V-%u %U %j %-d %r')", "'2020-W53-5 00 001 1 12:00:00 AM'"},
		{"parsetime('29 feb 24, 6:16 PM', '%d %b %y, %I:%M %p')", "1709230560"}, {"parsetime('13', '%m')", "null"},
		{"month(1709230599)", "1706745600"}, {"day(1709230599)", "1709164800"}, {"hour(3700)", "3600"},
		{"monthofyear(1709230599)", "1"}, {"dayofyear(1709230599)", "59"}, {"year(-1)", "null"},
		{"geodistance('13.361389,38.115556', 15.087269, 37.502669)", "166274.26"}, {"geodistance(1, 'x')", "nan"},
		{"format('" + strings.Repeat("%s", 2) + "'" + strings.Repeat(",'"+strings.Repeat("x", 300_000)+"'", 2) + ")",
			"error: " + ErrTooLarge.Error()},
	} {
		if got := evaluate(c[0], InQuery); got != c[1] {
			t.Errorf("%.80s: got %.200s, want %s", c[0], got, c[1])
		}
	}
}

// Logs of released versions contain index FILTER expressions, so these results must stay the same even if the same
// expressions change in queries.
func TestIndexFilterResultsAreStable(t *testing.T) {
	for _, c := range [][2]string{
		{"@null == NULL", "0"}, {"@null != 1", "0"}, {"exists(@null)", "0"}, {"contains('aaaa', 'aa')", "2"},
		{"substr(@word, -9, 1)", "'F'"}, {"to_str(2^50)", "'1.12589990684e+15'"}, {"0/0 == 1", "0"},
		{"abs(@word)", "error: Could not convert"}, {"'' + 1", "error: Could not convert"},
		{"lower(@null)", "error: Invalid type"}, {"exists(@absent)", "error: Could not find"},
		{"year(0)", "error: Unknown function name 'year'"},
		{strings.Repeat("1+", 256) + "1", "error: FILTER is limited to 512 values and operators"},
	} {
		if got := evaluate(c[0], InIndex); !strings.HasPrefix(got, c[1]) {
			t.Errorf("%.80s: got %s, want %s", c[0], got, c[1])
		}
	}
}

func TestCalendarMatchesGoTimePackage(t *testing.T) {
	for unix := int64(-30e9); unix < 100e9; unix += 43_210_987 {
		at := time.Unix(unix, 0).UTC()
		year, week := at.ISOWeek()
		want := fmt.Sprintf("'%s %d %02d'", at.Format("Mon 2006-01-02 15:04:05 002"), year, week)
		if got := evaluate(fmt.Sprintf("timefmt(%d, '%%a %%F %%T %%j %%G %%V')", unix), InQuery); got != want {
			t.Fatalf("%d: got %s, want %s", unix, got, want)
		}
		if got := evaluate(fmt.Sprintf("parsetime(timefmt(%d), '%%FT%%TZ')", unix), InQuery); got != fmt.Sprint(unix) {
			t.Fatalf("%d is parsed as %s", unix, got)
		}
	}
}
