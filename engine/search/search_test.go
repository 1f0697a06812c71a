package search

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestTagQueriesHonorFieldOptions(t *testing.T) {
	s := newStore(t, "i SCHEMA t TAG INDEXEMPTY INDEXMISSING c TAG SEPARATOR | CASESENSITIVE x TAG NOINDEX",
		`{"t":" New York ,ÄRMEL","c":"A,b|C","x":"no"}`, `{"t":"new,","c":"c"}`, `{"t":""}`, `{}`)
	s.expect(t,
		"`@t:{new york}`", "1 a",
		"@t:{ärmel}", "1 a",
		"@t:{NEW|nothing}", "1 b",
		"@t:{ne*}", "2 a b",
		"@t:{n*}", "0",
		"@t:{*ork}", "1 a",
		"@t:{*rm*}", "1 a",
		"@t:{w'n?w'} DIALECT 2", "1 b",
		`@t:{""} DIALECT 2`, "2 b c",
		"ismissing(@t) DIALECT 2", "1 d",
		"-@t:{new}", "3 a c d",
		`@c:{A\,b}`, "1 a",
		"@c:{c}", "1 b",
		"@x:{no}", "0",
	)
	if values, err := TagValues(s.def, []*Index{s.Index, s.Freeze()}, "t", Env{}); err != nil ||
		strings.Join(values, "|") != "|new|new york|ärmel" {
		t.Errorf("the tags are %q, %v", values, err)
	}
}

func TestNumericAndGeoQueriesFindDocumentsInRange(t *testing.T) {
	s := newStore(t, "i SCHEMA n NUMERIC g GEO",
		`{"n":"-0","g":"13.361389,38.115556"}`, `{"n":"inf","g":"15.087269 37.502669"}`, `{"n":"-1e3"}`,
		`{"n":"-inf","g":"180,85.05112878"}`, `{"g":"-179.999,0"}`)
	s.expect(t,
		"`@n:[0 0]`", "1 a",
		"`@n:[(0 +inf]`", "1 b",
		"`@n:[(-inf (+inf]`", "2 a c",
		"* SORTBY n", "5 d c a b e",
		"* SORTBY n DESC LIMIT 1 9", "5 a c d e",
		"* FILTER n (-1000 0", "1 a",
		"* FILTER n 5 1", "0",
		"* FILTER nothing 0 1", "0",
		// Redis computes distances of 190.4424 km and 56.4413 km for the two points.
		"`@g:[15 37 190.45 km]`", "2 a b",
		"`@g:[15 37 190.44 km]`", "1 b",
		"* GEOFILTER g 15 37 56441 m", "0",
		"* GEOFILTER g 15 37 56442 M", "1 b",
		"`@g:[179.999 0 1 km]`", "1 e",
		"`@g:[0 85 1200 km]`", "1 d",
	)
}

func TestJSONValuesAreIndexed(t *testing.T) {
	s := newStore(t, "i ON JSON SCHEMA t TAG INDEXMISSING n[*] AS n NUMERIC w TEXT",
		`{"t":["x,y",null,"Z"],"n":[5,1,null],"w":["red fox","den"]}`, `{"t":true,"n":[3]}`, `{"t":null}`, `{}`)
	s.expect(t,
		`@t:{x\,y}`, "1 a",
		"@t:{x}", "0",
		"`@t:{z|true}` SORTBY t", "2 b a",
		"ismissing(@t) DIALECT 2", "1 d",
		"`@n:[1 1] @n:[5 5]`", "1 a",
		"`@n:[2 4]`", "1 b",
		"* SORTBY n", "4 b a c d",
		"`fox den`", "1 a",
	)
}

func TestInvalidDocumentsLeaveNoIndexEntries(t *testing.T) {
	const schema = " SCHEMA t TAG n NUMERIC g GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
	for _, c := range [][3]string{
		{"HASH", `{"n":"1_0"}`, "Invalid numeric value: '1_0'"},
		{"HASH", `{"n":"nan"}`, "Invalid numeric value: 'nan'"},
		{"HASH", `{"n":""}`, "Invalid numeric value: ''"},
		{"HASH", `{"g":"1"}`, "Invalid geo string"},
		{"HASH", `{"g":"1,86"}`, "Invalid geo coordinates: 1.000000, 86.000000"},
		{"HASH", `{"v":"1234"}`, "Could not add vector with blob size 4 (expected size 8)"},
		{"JSON", `{"v":[1,1e39]}`, "Invalid vector element at index 1: it is no finite FLOAT32"},
		{"JSON", `{"t":1}`, "Invalid JSON type: Numeric type can represent only NUMERIC field"},
		{"JSON", `{"t":["a",true]}`, "TEXT/TAG fields can only contain strings or nulls"},
		{"JSON", `{"n":[[1]]}`, "NUMERIC fields can only contain numeric or nulls"},
		{"JSON", `{"v":[1]}`, "Invalid vector length. Expected 2, got 1"},
		{"JSON", `{"v":[1,"2"]}`, "Invalid vector element at index 1"},
	} {
		s := newStore(t, "i ON "+c[0]+schema, `{"t":"x"}`)
		digest := s.Digest()
		s.put("a", parseObject(t, c[1]))
		s.expect(t, "*", "0", "-@t:{y}", "0", "* INKEYS 1 a", "0")
		if key, reason := s.Failure(); string(key) != "a" || reason != c[2] || s.Stats().Failures != 1 {
			t.Errorf("%s: got %q, want %q", c[1], reason, c[2])
		}
		s.put("a", object{"t": "x"})
		if s.Digest() != digest {
			t.Errorf("%s: the failure has left traces", c[1])
		}
	}
}

func TestDocumentThatNeedsTooMuchReadingIsNotIndexed(t *testing.T) {
	var schema string
	for i := range 200 {
		schema += fmt.Sprintf(" s AS f%d GEOSHAPE", i)
	}
	large := object{"s": strings.Repeat("x", 1<<20)}
	filter := strings.Repeat("@s==@s&&", 100) + "1"
	for _, line := range []string{"i SCHEMA" + schema, "i FILTER " + filter + " SCHEMA t TAG"} {
		s := newStore(t, line)
		s.put("a", large)
		if _, reason := s.Failure(); reason != errTooMuchToRead.Error() {
			t.Errorf("%.20s: the reason is %q", line, reason)
		}
	}
}

func TestResultsAreOrderedByScoreOrSortField(t *testing.T) {
	s := newStore(t, "i SCORE_FIELD s SCHEMA w TEXT SORTABLE w AS raw TAG SORTABLE UNF w AS loaded TAG o TEXT",
		`{"w":"b fox","s":"0.1"}`, `{"w":"C fox"}`, `{"o":"fox","s":"0.3"}`, `{"w":"b fox","s":"0.1"}`)
	s.expect(t,
		"fox", "4 b c a d",
		"fox INFIELDS 1 o", "1 c",
		"fox INKEYS 3 d a nothing", "2 a d",
		"fox INKEYS 0", "0",
		"fox LIMIT 0 0", "4",
		"fox LIMIT 9 1", "4",
		"* SORTBY w", "4 a d b c",
		"* SORTBY w DESC", "4 b a d c",
		"* SORTBY raw", "4 b a d c",
		"* SORTBY loaded", "4 b a d c",
		"$p PARAMS 2 p fox DIALECT 2 SCORER DOCSCORE LIMIT 0 2", "4 b c",
	)
	r := request(t, s.def, "fox SCORER BM25STD.NORM WITHSCORES")
	result, err := Run([]*Index{s.Index}, r, Env{})
	if page := r.Page(result.Hits); err != nil || page[0].Score != 1 || page[1].Score >= 1 {
		t.Errorf("the scores are not divided by the greatest: %v, %v", page, err)
	}
}

func TestSearchRejectsInvalidArguments(t *testing.T) {
	s := newStore(t, "i SCHEMA t TAG n NUMERIC g GEO w TEXT v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2")
	s.expect(t,
		"* NOCONTENT WHAT", "Unknown argument `WHAT` at position 2 for <main>",
		"* LIMIT 0", "LIMIT requires two arguments",
		"* LIMIT -1 5", "LIMIT needs two numeric arguments",
		"* LIMIT 1 0", "The `offset` of the LIMIT must be 0 when `num` is 0",
		"* LIMIT 0 1000001", "LIMIT exceeds maximum of 1000000",
		"* LIMIT 1000001 1", "OFFSET exceeds maximum of 1000000",
		"* SORTBY", "Bad SORTBY arguments",
		"* SORTBY x", "Property `x` not loaded nor in schema",
		"* SORTBY n SORTBY t", "Multiple SORTBY steps are not allowed",
		"* RETURN 2 a", "Bad arguments for RETURN: Expected an argument, but none provided",
		"* RETURN 2 a AS", "RETURN path AS name - must be accompanied with NAME",
		"* PARAMS 1 a", "Parameters must be specified in PARAM VALUE pairs",
		"* PARAMS 4 a 1 a 2", "Duplicate parameter `a`",
		"* DIALECT 5", "DIALECT requires a non negative integer >=1 and <= 4",
		"* TIMEOUT -1", "TIMEOUT requires a non negative integer",
		"* SLOP x", "Bad arguments for SLOP: Could not convert argument to expected type",
		"* LANGUAGE x", "No such language",
		"* SCORER x", "No such scorer x",
		"* FILTER n 1", "FILTER requires 3 arguments",
		"* FILTER n x 1", "Bad lower range: x",
		"* FILTER n `` 1 DIALECT 2", "Numeric/Geo filter value/s cannot be empty",
		"* FILTER t 0 1 DIALECT 2", "Field is not a numeric field, field: t",
		"* GEOFILTER g 0 0 1 yards", "Unknown distance unit yards",
		"* GEOFILTER g 0 91 1 m", "Invalid GeoFilter lat/lon",
		"* HIGHLIGHT TAGS a", "Bad arguments for HIGHLIGHT",
		"* SUMMARIZE FIELDS 1 x", "No such property `x`",
		"* WITHSCORES EXPLAINSCORE", "EXPLAINSCORE is not supported",
	)
}

func TestSearchReturnsAndHighlightsFields(t *testing.T) {
	d := create(t, "i SCHEMA title AS w TEXT body TEXT t TAG")
	var got []string
	for _, r := range request(t, d, "* RETURN 6 w other AS o w t").Return {
		got = append(got, fmt.Sprint(r.Name, " ", r.Path, " ", r.Field != nil))
	}
	if fmt.Sprint(got) != "[w title true o other false t t true]" {
		t.Errorf("RETURN gives %q", got)
	}
	for _, c := range [][3]string{
		{"", "body", "foxes"},
		{"HIGHLIGHT", "title", "<b>foxes</b>"},
		{"HIGHLIGHT", "t", "foxes"},
		{"HIGHLIGHT FIELDS 1 w", "body", "foxes"},
		{"RETURN 3 w AS x HIGHLIGHT FIELDS 1 w TAGS [ ]", "x", "[foxes]"},
		{"HIGHLIGHT SUMMARIZE FIELDS 1 body SEPARATOR !", "body", "<b>foxes</b>!"},
	} {
		text, err := request(t, d, "fox "+c[0]).Mark([]byte(c[1]), []byte("foxes"), document{d, nil}, nil)
		if err != nil || string(text) != c[2] {
			t.Errorf("%s, %s: got %q, %v, want %q", c[0], c[1], text, err, c[2])
		}
	}
}

func TestWorkIsCountedAndEndsAQuery(t *testing.T) {
	f, stop := filled(t, 20_000), errors.New("stop")
	run := func(line string, failAt int) (steps, calls int, err error) {
		_, err = Run([]*Index{f.Index}, request(t, f.def, line), Env{
			Document: func(int, []byte) Document { return f },
			Work: func(n int) error {
				if steps, calls = steps+n, calls+1; calls == failAt {
					return stop
				}
				return nil
			}})
		return steps, calls, err
	}
	for _, line := range []string{"* LIMIT 0 20000", "* SORTBY shop", "`@half:{t0|t1} -@price:[5 9]` WITHSCORES"} {
		steps, calls, err := run(line, 0)
		if err != nil || steps < 20_000 || steps/calls > 4000 {
			t.Fatalf("%s: %d steps in %d calls, %v", line, steps, calls, err)
		}
		for _, at := range []int{1, calls / 2, calls} {
			if _, made, err := run(line, at); err != stop || made != at {
				t.Errorf("%s: ended at call %d, it makes %d and returns %v", line, at, made, err)
			}
		}
	}
	for _, line := range []string{"*", "@half:{t0}", "* SORTBY time DESC", "`@kind:{t1} @time:[0 500]`"} {
		if steps, _, _ := run(line, 0); steps > 12_000 {
			t.Errorf("%s: %d steps are as many as a look at each document takes", line, steps)
		}
	}
}

func FuzzSearch(f *testing.F) {
	s := newStore(f, "i SCHEMA t TAG INDEXMISSING n NUMERIC g GEO w TEXT SORTABLE x TAG NOINDEX y TEXT NOINDEX",
		`{"t":"a,bc","n":"1","g":"1,2","w":"red fox"}`, `{"n":"-2.5","w":"fox den","x":"a"}`, `{"t":"bcd"}`)
	f.Add("`(@t:{a|bc*} | -@n:[(0 inf]) ~fox` SORTBY w DESC LIMIT 0 2 WITHSCORES DIALECT 2")
	f.Add("`red @t:{a} fox` SLOP 1 INORDER FILTER n 0 1 GEOFILTER g 1 2 3 km INKEYS 1 a HIGHLIGHT SUMMARIZE LEN 1")
	f.Add("`ismissing(@t) @x:{a}|@y:b|@g:[1 2 $r km]` PARAMS 2 r 5 DIALECT 2 SCORER TFIDF RETURN 3 w AS v")
	f.Fuzz(func(t *testing.T, line string) {
		r, err := ParseSearch(s.def, nil, split(line), testLevel, nil)
		if err != nil {
			return
		}
		result, err := Run([]*Index{s.Index}, r, s.env())
		if err != nil {
			t.Fatal(err)
		}
		for key, o := range s.objects {
			matches, err := r.Matches([]byte(key), document{s.def, o})
			if err != nil {
				t.Fatal(err)
			}
			result.Total -= int64(bit(matches))
		}
		if result.Total != 0 {
			t.Errorf("the index finds %d more than a scan", result.Total)
		}
		// Mark may return an error, but must not panic.
		_, _ = r.Mark([]byte("w"), []byte("red fox"), document{s.def, nil}, nil)
	})
}
