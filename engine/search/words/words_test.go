package words

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// The test schema has the text fields a, b, c (without stemming) and d (with a high field number). Every tag query
// matches the documents with even numbers.
var (
	schema = func() *Schema {
		s := &Schema{Fields: make([]Field, 71), StopWords: query.DefaultStopWords}
		s.Fields[1], s.Fields[2] = Field{Weight: 5, IndexesEmpty: true}, Field{NoStem: true}
		return s
	}()
	textNumbers = []int{0, 1, 2, 40, 70}
	parsing     = query.Options{Dialect: 2, StopWords: query.DefaultStopWords, Fields: []query.Field{
		{Name: "a"}, {Name: "b", TextNumber: 1, IndexesEmpty: true}, {Name: "c", TextNumber: 2},
		{Name: "d", TextNumber: 40}, {Name: "e", TextNumber: 70}, {Name: "tag", Kind: query.TagField},
	}}
	plain = Options{Schema: schema, Slop: -1, Mask: query.AllFields}
)

func parse(t testing.TB, text string) *query.Node {
	t.Helper()
	root, err := query.Parse(text, parsing)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return root
}

// texts parses a test document, in which "|" separates fields, and "/" separates the values of one field.
func texts(doc string) (list []Text) {
	for i, field := range strings.Split(doc, "|") {
		for value := range strings.SplitSeq(field, "/") {
			list = append(list, Text{textNumbers[i], []byte(value)})
		}
	}
	return list
}

func indexOf(docs ...string) *Index {
	x := New()
	for i, doc := range docs {
		x.Put(uint32(i), schema, 0, texts(doc))
	}
	return x
}

// searchIn evaluates a query on one index, as package search does. It returns the Search and the matching documents.
func searchIn(q *Query, x *Index) (*Search, *roaring.Bitmap, error) {
	var s *Search
	var match func(n *query.Node) (*roaring.Bitmap, error)
	match = func(n *query.Node) (*roaring.Bitmap, error) {
		if q.Answers(n) {
			return s.Match(n)
		}
		docs := roaring.New()
		for doc := range x.records.End() {
			r := x.records.Get(doc)
			isOut := n.Kind == query.Or || n.Kind == query.None || n.Kind == query.Tag && doc%2 == 1
			if r != nil && !isOut {
				docs.Add(doc)
			}
		}
		join := map[query.Kind]func(*roaring.Bitmap){
			query.And: docs.And, query.Or: docs.Or, query.Not: docs.AndNot,
		}[n.Kind]
		for i := 0; join != nil && i < len(n.Children); i++ {
			part, err := match(n.Children[i])
			if err != nil {
				return nil, err
			}
			join(part)
		}
		return docs, nil
	}
	s = q.On(x, match)
	docs, err := match(q.root.node)
	return s, docs, err
}

// scores returns the score of each matching document. It combines the term counts of the shards as a cluster does.
func scores(root *query.Node, o Options, scoring Scoring, shards ...*Index) (map[uint32]float64, error) {
	var sum Counts
	var searches []*Search
	var matches []*roaring.Bitmap
	for _, x := range shards {
		q, err := Prepare(root, []*Index{x}, o)
		if err != nil {
			return nil, err
		}
		s, docs, err := searchIn(q, x)
		if err != nil {
			return nil, err
		}
		c, err := s.Counts()
		if err != nil {
			return nil, err
		}
		if c, err = ParseCounts(c.Append(nil)); err != nil {
			return nil, err
		}
		sum.Add(c)
		searches, matches = append(searches, s), append(matches, docs)
	}
	result := map[uint32]float64{}
	for i, s := range searches {
		r, err := s.Scorer(scoring, sum)
		if err != nil {
			return nil, err
		}
		for _, doc := range matches[i].ToArray() {
			if result[doc], err = r.Score(doc, 1); err != nil {
				return nil, err
			}
		}
	}
	return result, nil
}

func find(t testing.TB, x *Index, text string, o Options) []uint32 {
	t.Helper()
	q, err := Prepare(parse(t, text), []*Index{x}, o)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	_, docs, err := searchIn(q, x)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return docs.ToArray()
}

func TestTokenizerSplitsAndLowercasesWords(t *testing.T) {
	for text, want := range map[string]string{
		"":                          "",
		"Hello, World! foo_bar":     "hello|world|foo_bar",
		"a.b/c\td$e`f":              "a|b|c|d|e|f",
		`x\-y x\ y x\\y x\\-y \q \`: `x-y|x y|x\y|x\|y|q`,
		"one\ntwo \r\n three\x00no": "one|two|three",
		"ÄÖ İ ΣΑΣ 中文 \xffA":         "äö|i\u0307|σασ|中文|\xffa",
	} {
		var got []string
		var k tokenizer
		for k.reset([]byte(text)); k.next(); {
			got = append(got, string(k.word))
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestTextQueriesMatchExpectedDocuments(t *testing.T) {
	x := indexOf(
		"the quick brown fox|jumps",
		"brown and quick|jumping foxes",
		"quick/brown||jumping",
		"quick red old fox|x|y|far|away",
		"jump über|z|z|away|far",
	)
	verbatim, inB, ordered := plain, plain, plain
	verbatim.Verbatim, inB.Mask, ordered.InOrder = true, query.Mask{}.With(1), true
	for _, c := range []struct {
		query string
		o     Options
		want  string
	}{
		{"QUICK", plain, "[0 1 2 3]"},
		{"the", plain, "[]"},
		{"jump", plain, "[0 1 4]"},
		{"jumping", plain, "[0 1 2 4]"},
		{"jumping", verbatim, "[1 2]"},
		{"@c:jumps", plain, "[]"},
		{"fox", inB, "[1]"},
		{"@d:far", plain, "[3]"},
		{"@e:far", plain, "[4]"},
		{"@a|e:fa*", plain, "[4]"},
		{`@b:""`, plain, "[2]"},
		{`"quick brown"`, plain, "[0]"},
		{`"brown quick"`, plain, "[1]"},
		{`"fox jumps"`, plain, "[0]"},
		{"quick brown", ordered, "[0 2]"},
		{"(quick brown)=>{$slop: 98}", plain, "[0 1]"},
		{"(quick brown)=>{$slop: 99}", plain, "[0 1 2]"},
		{"(quick fox)=>{$slop: 1}", plain, "[0 1]"},
		{"(fox quick)=>{$slop: 2; $inorder: true}", plain, "[]"},
		{"(quick (red|brown) -old)=>{$slop: 0}", plain, "[0 1]"},
		{"(quick brown @tag:{x})=>{$slop: 0}", plain, "[0]"},
		{"ju*", plain, "[0 1 2 4]"},
		{"j*", plain, "[]"},
		{"*xes", plain, "[1]"},
		{"*ow*", plain, "[0 1 2]"},
		{"w'?ber'", plain, "[4]"},
		{"w'j*s'", plain, "[0]"},
		{"%uber%", plain, "[4]"},
		{"%qiuck%", plain, "[]"},
		{"%%qiuck%%", plain, "[0 1 2 3]"},
	} {
		if got := fmt.Sprint(find(t, x, c.query, c.o)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.query, got, c.want)
		}
	}
}

func TestStemmingUsesSelectedLanguage(t *testing.T) {
	german, ok := ParseLanguage("GERMAN")
	if _, isKnown := ParseLanguage("klingon"); !ok || isKnown || german.String() != "german" {
		t.Fatal(german, ok, isKnown)
	}
	x, o := indexOf("Häuser"), plain
	x.Put(1, schema, german, texts("Häuser"))
	o.Language = german
	if got := find(t, x, "haus", o); !slices.Equal(got, []uint32{1}) {
		t.Errorf("got %v", got)
	}
}

func FuzzStem(f *testing.F) {
	for _, word := range []string{"", "running", "İstanbul'da", "\xff\xfeing", "والكتاب", "книгами", "மரங்கள்"} {
		f.Add(word)
	}
	f.Fuzz(func(t *testing.T, word string) {
		for l := range Language(len(languages)) {
			if stem := l.stem(word); len(stem) > 3*len(word)+8 {
				t.Errorf("%s: %q", l, stem)
			}
		}
	})
}

// At feature level 4, a prefix may expand to a limited number of words. The limit counts only words that currently
// exist in the queried fields, summed over all shards.
func TestExpansionLimitCountsLiveTermsAcrossShards(t *testing.T) {
	parts := []*Index{New(), New()}
	for i := range uint32(query.MaxExpansions + 1) {
		parts[i%2].Put(i, schema, 0, texts(fmt.Sprintf("w%dx ww%d", i, i)))
	}
	check := func(text string, want error) {
		t.Helper()
		old, oldSchema := plain, *schema
		old.Schema, oldSchema.Level4 = &oldSchema, true
		if _, err := scores(parse(t, text), plain, BM25STD, parts...); err != nil {
			t.Errorf("%s at the latest level: %v", text, err)
		}
		if _, err := Prepare(parse(t, text), parts, old); err != want {
			t.Errorf("%s in parts: %v", text, err)
		}
		if _, err := scores(parse(t, text), old, BM25STD, parts...); err != want {
			t.Errorf("%s in shards: %v", text, err)
		}
	}
	check("ww*", query.ErrTooManyExpansions)
	check("@b:ww*", nil)
	parts[0].Remove(0)
	check("ww*", nil)
}

func TestWorkCallbackCanAbortQuery(t *testing.T) {
	x := New()
	for i := range uint32(3000) {
		x.Put(i, schema, 0, texts(fmt.Sprintf("one two w%d", i)))
	}
	stop := errors.New("stop")
	for _, text := range []string{"one", `"one two"`, "*zz", "%zzz%"} {
		o, steps := plain, 0
		o.Work = func(n int) error {
			if steps > 1000 {
				t.Errorf("%s goes on", text)
			}
			steps += n
			if steps > 1000 {
				return stop
			}
			return nil
		}
		if _, err := scores(parse(t, text), o, BM25STD, x); err != stop {
			t.Errorf("%s: %v after %d steps", text, err, steps)
		}
	}
}

func TestScores(t *testing.T) {
	x := indexOf("cat cat dog", "cat one two three dog", "owl|cat", "owl")
	// The documents have 3, 5, 6 and 1 words. Three documents contain "cat", and two contain "dog".
	bm25 := func(having, count, length float64) float64 {
		return math.Log(1+(4-having+0.5)/(having+0.5)) * count * 2.2 / (count + 1.2*(0.25+0.75*length/3.75))
	}
	for _, c := range []struct {
		query   string
		scoring Scoring
		doc     uint32
		want    float64
	}{
		{"cat", BM25STD, 0, bm25(3, 2, 3)},
		{"cat", BM25STD, 2, bm25(3, 5, 6)},
		{"cat", BM25STDTanh, 2, math.Tanh(bm25(3, 5, 6) / 4)},
		{"cat ~dog", BM25STD, 1, bm25(3, 1, 5) + bm25(2, 1, 5)},
		{"cat ~dog", BM25STD, 2, bm25(3, 5, 6)},
		{"(cat owl) | dog=>{$weight: 3}", BM25STD, 0, 3 * bm25(2, 1, 3)},
		{"@tag:{x} -owl", BM25STD, 0, bm25(2, 1, 3)},
		{"cat dog", TFIDF, 0, (2*1 + 1*1) / 2.0},
		{"cat dog", TFIDF, 1, 2 / 4.0},
		{"cat", TFIDFDocNorm, 0, 2 / 3.0},
		{"cat", BM25, 0, 2 / (2 + 1.2*(0.5+0.5*3.75))},
		{"cat | dog", DisMax, 0, 2},
		{"cat dog", DisMax, 0, 3},
		{"cat", DocScore, 0, 1},
		{"(@tag:{x} -owl=>{$weight: 0})=>{$weight: inf}", DisMax, 0, math.Inf(1)},
		{"(cat=>{$weight: 0} -owl)=>{$weight: inf}", BM25STD, 0, 0},
	} {
		all, err := scores(parse(t, c.query), plain, c.scoring, x)
		if got, ok := all[c.doc]; err != nil || !ok || got != c.want && !(math.Abs(got-c.want) < 1e-6) {
			t.Errorf("%s by %s: document %d has %v, %v, want %v", c.query, c.scoring, c.doc, got, err, c.want)
		}
	}
}

func TestExplain(t *testing.T) {
	q, err := Prepare(parse(t, `@a|c:running "x" @c:dogs`), nil, plain)
	want := `INTERSECT {
  @a|c:UNION {
    @a|c:running
    @a:+run(expanded)
    @a:run(expanded)
  }
  EXACT {
    x
  }
  @c:dogs
}
`
	if got := q.Explain(parsing); err != nil || got != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func FuzzCounts(f *testing.F) {
	c := Counts{Documents: 3, Length: 700, having: map[countKey]int64{{1, "cat"}: 2, {0, ""}: 1}}
	b := c.Append(nil)
	f.Add(b)
	for i := range b {
		if _, err := ParseCounts(b[:i]); err == nil {
			f.Errorf("%d of %d bytes are accepted", i, len(b))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := ParseCounts(b); err == nil {
			b = c.Append(nil)
			if c, err = ParseCounts(b); err != nil || !slices.Equal(c.Append(nil), b) {
				t.Errorf("%x: %v", b, err)
			}
		}
	})
}
