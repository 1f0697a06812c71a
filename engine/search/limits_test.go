package search

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestWhiteSpaceSeparatesWords(t *testing.T) {
	s := newStore(t, "i SCHEMA t TEXT", `{"t":"name: Alice\nscore:\r\n85\u000bred\ffox\u00a0den\u2028owl\u3000bat"}`)
	for word := range strings.FieldsSeq("alice score 85 red fox den owl bat") {
		s.expect(t, word, "1 a")
	}
	s.expect(t, "alicescore", "0", "`\"alice\nscore\"` DIALECT 2", "1 a", "`\"score\nalice\"` DIALECT 2", "0",
		"`bat\u00a0fox`", "1 a", "$w PARAMS 2 w `fox\nden` DIALECT 2", "1 a", "`bat\u00a0cat`", "0")

	old := &store{NewIndex(s.def.AtLevel(4)), map[string]object{}}
	old.put("a", object{"t": "plain words"})
	if !old.Adopt(s.def) {
		t.Error("an index without line breaks must be built again")
	}
	old.Index = NewIndex(s.def.AtLevel(4))
	old.put("a", s.objects["a"])
	old.expect(t, "alice", "0", "alicescore", "1 a")
	if old.Adopt(s.def) {
		t.Error("an index with line breaks is kept")
	}
}

func TestChineseTextIsSearchable(t *testing.T) {
	texts := []string{`{"t":"狐狸住在森林里面，用Redis数据库。"}`, `{"t":"林森哈好"}`, `{"t":"哈哈好 foxes"}`}
	s := newStore(t, "i LANGUAGE chinese SCHEMA t TEXT", texts...)
	s.expect(t, "森林", "1 a", "林森", "1 b", "森林里面", "1 a", "森里", "0",
		"狐", "1 a", "哈哈", "1 c", "哈哈哈", "0",
		"redis", "1 a", "用redis数据", "1 a", "用red*", "1 a", "森林*", "1 a",
		"*数据*", "1 a", "里面，狐狸", "1 a",
		"`\"森林 里面\"` DIALECT 2", "1 a", "`\"里面 森林\"` DIALECT 2", "0",
		"`森 -森林`", "1 b", "@t:森林", "1 a",
		"%森林%", "Fuzzy and wildcard terms are not supported for Chinese words")

	mixed := newStore(t, "i LANGUAGE_FIELD l SCHEMA t TEXT",
		`{"t":"住在森林里面","l":"chinese"}`, `{"t":"森林"}`, texts[0])
	mixed.expect(t, "`森林` SORTBY t", "2 a b", "森林 LANGUAGE chinese SORTBY t", "3 a b c", "里面", "1 a")
	newStore(t, "i SCHEMA t TEXT", texts...).expect(t, "森林", "0", "森林 LANGUAGE chinese", "1 a")

	mark := func(line, text string) string {
		marked, err := request(t, s.def, line).Mark([]byte("t"), []byte(text), document{s.def, nil}, nil)
		if err != nil || !utf8.Valid(marked) {
			t.Fatalf("%s: %q, %v", line, marked, err)
		}
		return string(marked)
	}
	if got := mark("森林 HIGHLIGHT", "林中的森林，森"); got != "林中的<b>森林</b>，森" {
		t.Errorf("got %s", got)
	}
	long := strings.Repeat("狐狸", 50)
	if got := mark("森林 SUMMARIZE LEN 3", long+"森林"+long); !strings.Contains(got, "狸森林狐") || len(got) > 40 {
		t.Errorf("got %s", got)
	}
	mark("森林 SUMMARIZE LEN 3", "x"+long)
}

// idIndexes indexes count documents with unique IDs twice: in a single index, and spread over several indexes.
func idIndexes(t testing.TB, count, parts int) (whole, split []*Index) {
	d := create(t, "i SCHEMA id TAG n NUMERIC t TEXT")
	for range parts + 1 {
		split = append(split, NewIndex(d))
	}
	for i := range count {
		key := fmt.Appendf(nil, "k%d", i)
		doc := document{d, object{"id": fmt.Sprint("x", i), "n": fmt.Sprint(i * 7919 % count),
			"t": fmt.Sprint("part", i, "end part", i/2, "end", strings.Repeat(" fox", i%3))}}
		split[0].Put(key, doc)
		split[1+i%parts].Put(key, doc)
	}
	return split[:1], split[1:]
}

// idFilters returns queries that each list every second ID, and so match half of the documents.
func idFilters(count int) (lines []string) {
	list := func(format, separator string) string {
		var ids []string
		for i := 0; i < count; i += 2 {
			ids = append(ids, strings.ReplaceAll(format, "#", fmt.Sprint(i)))
		}
		return strings.Join(ids, separator)
	}
	return []string{
		"`@id:{" + list("x#", "|") + "}`", "`" + list("@id:{x#}", "|") + "`", "`" + list("(@n:[# #])", "|") + "`",
		"`" + list("@n!=#", " ") + "`", "`" + list("-@id:{x#}", " ") + "`",
		"`~fox (" + list("@n==#", "|") + "|@n:[(1 (3]|@n:[(5 5]|@n:[-inf (0])`",
		"`@id:{" + list("$p#", "|") + "}` PARAMS " + fmt.Sprint(count, " ") + list("p# x#", " "),
		"* INKEYS " + fmt.Sprint(count/2, " ") + list("k#", " "),
	}
}

func runCounting(t testing.TB, parts []*Index, line string, oldLimits bool) (result Result, steps int) {
	t.Helper()
	count := func(n int) error { steps += n; return nil }
	result, err := Run(parts, request(t, parts[0].def, line), Env{Work: count, OldLimits: oldLimits})
	if err != nil {
		t.Fatalf("%.40s: %v", line, err)
	}
	for i := range result.Hits {
		result.Hits[i].Part = 0
	}
	return result, steps
}

func TestLongFiltersAndPatternsTakeLinearWork(t *testing.T) {
	tier.Medium(t)
	const options = " WITHSCORES DIALECT 2 LIMIT 0 20"
	patterns := []string{"pa*", "*end", "*rt*", "w'p*d'", "`\"$p\"* | pa*` PARAMS 2 p x"}
	var before []int
	for _, count := range []int{400, 3200} {
		whole, split := idIndexes(t, count, 3)
		filters := idFilters(count)
		for i, line := range append(filters, patterns...) {
			result, steps := runCounting(t, whole, line+options, false)
			if want := count / (1 + int(bit(i < len(filters)))); result.Total != int64(want) {
				t.Errorf("%.40s finds %d of %d", line, result.Total, want)
			}
			if count > 400 {
				if steps > 16*before[i] {
					t.Errorf("%.40s: %d steps, and %d for an eighth", line, steps, before[i])
				}
				continue
			}
			before = append(before, steps)
			inParts, _ := runCounting(t, split, line+options, false)
			// The unoptimized run tests each document against each child of a union.
			plain, _ := runCounting(t, whole, line+options, true)
			if !reflect.DeepEqual(result, inParts) || !reflect.DeepEqual(result, plain) {
				t.Errorf("%.40s:\n%v\nin parts %v\nplainly %v", line, result, inParts, plain)
			}
		}
	}
}

func BenchmarkFiltersOf50000IDs(b *testing.B) {
	whole, split := idIndexes(b, 100_000, 64)
	for i, line := range append(idFilters(100_000), "pa*") {
		for _, parts := range [][]*Index{whole, split} {
			b.Run(fmt.Sprint(i, "/parts=", len(parts)), func(b *testing.B) {
				for b.Loop() {
					runCounting(b, parts, line+" DIALECT 2", false)
				}
			})
		}
	}
}
