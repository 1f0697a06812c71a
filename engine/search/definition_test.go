package search

import (
	"fmt"
	"strings"
	"testing"
)

func manyFields(count int, kind string) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, " f%d %s", i, kind)
	}
	return b.String()
}

func TestCreateRejectsInvalidDefinitions(t *testing.T) {
	const (
		vector = "SCHEMA v VECTOR "
		needed = " TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
	)
	for _, c := range [][2]string{
		{"ON HASH", "No schema found"},
		{"ON HASH SCHEMA", "Fields arguments are missing"},
		{"ON LIST SCHEMA a TAG", "Invalid rule type: LIST"},
		{"ON", "Bad arguments for ON: Expected an argument, but none provided"},
		{"WHAT SCHEMA a TAG", "Unknown argument `WHAT`"},
		{"PREFIX x SCHEMA a TAG", "Bad arguments for PREFIX: Could not convert argument to expected type"},
		{"PREFIX 9 SCHEMA a TAG", "Bad arguments for PREFIX: Expected an argument, but none provided"},
		{"STOPWORDS -1 SCHEMA a TAG", "Bad arguments for STOPWORDS: Value is outside acceptable bounds"},
		{"SCORE 2 SCHEMA a TAG", "Invalid score"},
		{"LANGUAGE klingon SCHEMA a TAG", "Invalid language"},
		{"INDEXALL yes SCHEMA a TAG", "Invalid argument for `INDEXALL`, use ENABLE/DISABLE"},
		{"MAXTEXTFIELDS NOFIELDS SCHEMA a TAG", "MAXTEXTFIELDS cannot be used with NOFIELDS"},
		{"TEMPORARY 10 SCHEMA a TAG", "TEMPORARY is not supported"},
		{"FILTER `@a ==` SCHEMA a TAG", "Syntax error at offset 5"},
		{"FILTER `1 < 2 < 3` SCHEMA a TAG", "Syntax error at offset 6 near '<'"},
		{"FILTER hour(@a) SCHEMA a TAG", "Unknown function name 'hour'"},
		{"FILTER exists() SCHEMA a TAG", "Function 'exists' expects 1 arguments, but got 0"},
		{"FILTER SCHEMA a TAG", "Unknown symbol 'SCHEMA'"},
		{"FILTER " + strings.Repeat("(", 9000) + " SCHEMA a TAG", "FILTER is limited to 512 values and operators"},
		{"SCHEMA a", "Field `a` does not have a type"},
		{"SCHEMA a LIST", "Invalid field type for field `a`"},
		{"SCHEMA a AS", "AS requires an argument"},
		{"SCHEMA `` TAG", "Field name cannot be empty"},
		{"SCHEMA a TAG b AS a TEXT", "Duplicate field in schema - a"},
		{"SCHEMA a TEXT WEIGHT x", "Bad arguments for weight: Could not convert argument to expected type"},
		{"SCHEMA a TEXT PHONETIC xx", "Matcher Format"},
		{"SCHEMA a TEXT PHONETIC dm:en", "PHONETIC is not supported"},
		{"SCHEMA a TAG SEPARATOR ab", "Tag separator must be a single character. Got `ab`"},
		{"SCHEMA a TAG INDEXMISSING NOINDEX", "'Field cannot be defined with both `NOINDEX` and `INDEXMISSING` `a` '"},
		{"SCHEMA" + manyFields(1025, "TAG"), "Schema is limited to 1024 fields"},
		{"SCHEMA" + manyFields(129, "TEXT"), "Schema is limited to 128 TEXT fields"},
		{"ON JSON SCHEMA bad AS a TEXT", "Invalid JSONPath 'bad' in attribute 'a' in index 'i'"},
		{vector + "TREE", "Bad arguments for vector similarity algorithm: Unknown argument"},
		{vector + "FLAT 5", "Bad number of arguments for vector similarity index: got 5 but expected even number"},
		{vector + "FLAT 8" + needed, "Expected 8 parameters but got 6"},
		{vector + "FLAT 8 M 3" + needed, "Bad arguments for algorithm FLAT: M"},
		{vector + "HNSW 2 DIM 0", "Bad arguments for vector similarity HNSW index `DIM`: Value is outside acceptable"},
		{vector + "HNSW 2 DIM 1", "Missing mandatory parameter: cannot create HNSW index without specifying TYPE"},
		{vector + "FLAT 8" + needed + " DIM 9000000000000000000", "Vector index element size exceeded"},
		{vector + "SVS-VAMANA 2 TYPE INT8", "Not supported data type is given. Expected: FLOAT16, FLOAT32"},
		{vector + "SVS-VAMANA 8 REDUCE 1" + needed, "REDUCE is irrelevant when compression is not of type LeanVec"},
	} {
		_, err := ParseCreate(split("i "+c[0]), func(path string) bool { return path != "bad" })
		if err == nil || !strings.HasPrefix(err.Error(), c[1]) {
			t.Errorf("%.80s:\n got %v\nwant %s", c[0], err, c[1])
		}
	}
}

func TestInfo(t *testing.T) {
	d := create(t, "i on json prefix 2 a: b: language German score 0.5 nooffsets filter exists(@t) schema "+
		"$.t as t text weight 2 nostem sortable $.g tag casesensitive indexempty $.n numeric sortable noindex "+
		"$.s geoshape flat $.v vector hnsw 8 type float32 dim 3 distance_metric cosine m 4 indexmissing "+
		"$.w vector svs-vamana 8 type float16 dim 8 distance_metric ip compression leanvec4x8")
	want := "[index_name i index_options [NOOFFSETS NOHL] index_definition [key_type JSON prefixes [a: b:] " +
		"filter exists(@t) default_language german default_score 0.5 indexes_all false] attributes [" +
		"[identifier $.t attribute t type TEXT WEIGHT 2 SORTABLE UNF NOSTEM] " +
		"[identifier $.g attribute $.g type TAG SEPARATOR  CASESENSITIVE INDEXEMPTY] " +
		"[identifier $.n attribute $.n type NUMERIC SORTABLE UNF NOINDEX] " +
		"[identifier $.s attribute $.s type GEOSHAPE coord_system FLAT] " +
		"[identifier $.v attribute $.v type VECTOR algorithm HNSW data_type FLOAT32 dim 3 distance_metric COSINE " +
		"M 4 ef_construction 200 INDEXMISSING] " +
		"[identifier $.w attribute $.w type VECTOR algorithm SVS-VAMANA data_type FLOAT16 dim 8 distance_metric IP " +
		"graph_max_degree 32 construction_window_size 200 compression LeanVec4x8 training_threshold 10240 " +
		"reduced_dim 4]]]"
	if got := fmt.Sprint(d.Info(false)); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
	if got := fmt.Sprint(d.Info(true)); !strings.Contains(got, "WEIGHT 2 flags [SORTABLE UNF NOSTEM]]") {
		t.Errorf("in RESP3, flags are no list of their own: %s", got)
	}
}

func TestAlter(t *testing.T) {
	first := create(t, "i SCHEMA a TEXT")
	d := first
	// These field names are also option keywords, so a parser could mistake them for options of the previous field.
	for _, line := range []string{"SCHEMA ADD weight NUMERIC", "SKIPINITIALSCAN SCHEMA ADD sortable TAG b GEO"} {
		var err error
		if d, err = d.Alter(split(line), nil); err != nil {
			t.Fatal(line, err)
		}
	}
	again, err := ParseCreate(d.Args(), nil)
	if err != nil || fmt.Sprint(again.Info(false)) != fmt.Sprint(d.Info(false)) {
		t.Fatalf("Args make another definition: %v", err)
	}
	if got := fmt.Sprint(d.Paths, first.Paths, d.Fields[1].Sortable); got != "[a weight sortable b] [a] false" {
		t.Errorf("got %s", got)
	}
	for _, c := range [][2]string{
		{"ADD c TAG", "ALTER must be followed by SCHEMA"},
		{"SCHEMA DROP a", "Unknown action passed to ALTER SCHEMA"},
		{"SCHEMA ADD", "No fields provided"},
		{"SCHEMA ADD a TAG", "Duplicate field in schema - a"},
		{"SCHEMA ADD SORTABLE", "Field `SORTABLE` does not have a type"},
		{"SCHEMA ADD" + manyFields(32, "TEXT"), "Cannot add more fields"},
	} {
		if _, err := d.Alter(split(c[0]), nil); err == nil || !strings.HasPrefix(err.Error(), c[1]) {
			t.Errorf("%.80s:\n got %v\nwant %s", c[0], err, c[1])
		}
	}
	wide := create(t, "i MAXTEXTFIELDS SCHEMA a TEXT")
	if _, err := wide.Alter(split("SCHEMA ADD"+manyFields(40, "TEXT")), nil); err != nil {
		t.Error(err)
	}
}

func TestCoversMatchesKeyPrefixes(t *testing.T) {
	d := create(t, "i PREFIX 4 d: ab b abc SCHEMA a TAG")
	for key, want := range map[string]bool{"": false, "a": false, "ab": true, "abd": true, "ac": false, "bz": true,
		"d": false, "d:1": true, "e": false} {
		if d.Covers([]byte(key)) != want {
			t.Errorf("%q: want %v", key, want)
		}
	}
	if !create(t, "i PREFIX 0 SCHEMA a TAG").Covers(nil) {
		t.Error("an index without prefixes does not cover all keys")
	}
}

func TestIndexFilterSelectsDocuments(t *testing.T) {
	for filter, want := range map[string]string{
		`startswith(@__key, "b")`:                  "1 b",
		`@age > 9`:                                 "1 a",
		`@age == 9.0 || @name == 'Ada'`:            "2 a b",
		`@age != 9`:                                "2 a c",
		`!@age == 9`:                               "3 a c d",
		`!(@age < 10)`:                             "2 a d",
		`EXISTS(@name) && !exists(@age)`:           "1 d",
		`@name < "B" && lower(@name) == "ada"`:     "1 a",
		`@age * 2 - 4 == 2 ^ 2 ^ 2 && @age%2 == 0`: "1 a",
		`contains(upper(@name), "O")`:              "1 b",
		`substr(@name, -2, 1) == "d"`:              "1 a",
		`strlen(@name) == 3 && @name != "I\"d"`:    "1 a",
		`floor(sqrt(@age)) == 3 && to_str(1)=="1"`: "2 a b",
	} {
		s := newStore(t, "i FILTER `"+filter+"` SCHEMA n AS name TAG",
			`{"n":"Ada","age":"10"}`, `{"n":"Bo","age":"9"}`, `{"age":"old"}`, `{"n":"I\"d"}`)
		if got := s.search("*"); got != want || s.Stats().Failures != 0 {
			t.Errorf("%s: got %s, want %s", filter, got, want)
		}
	}
	s := newStore(t, "i FILTER @age>9 SCHEMA n TAG", `{"age":"10"}`)
	s.put("a", object{"age": "1"})
	if s.Has([]byte("a")) {
		t.Error("a document stays that no longer passes")
	}
}

func FuzzCreate(f *testing.F) {
	f.Add("i ON JSON PREFIX 1 a STOPWORDS 1 x SCHEMA a AS b TEXT WEIGHT 2 SORTABLE n NUMERIC", "SCHEMA ADD weight TAG")
	f.Add("i FILTER `substr(@t,1,-1)=='x' || !(@n%2>=1e3)` SCHEMA g GEO", "SCHEMA ADD v VECTOR FLAT 2 DIM 1")
	f.Fuzz(func(t *testing.T, line, added string) {
		d, err := ParseCreate(split(line), nil)
		if err != nil {
			return
		}
		if altered, err := d.Alter(split(added), nil); err == nil {
			last := len(d.Fields) - 1
			if len(altered.Fields) <= len(d.Fields) ||
				fmt.Sprint(altered.Fields[last].info(false)) != fmt.Sprint(d.Fields[last].info(false)) {
				t.Fatal("ALTER has changed a field, or added none")
			}
			d = altered
		}
		again, err := ParseCreate(d.Args(), nil)
		if err != nil || fmt.Sprint(again.Info(true)) != fmt.Sprint(d.Info(true)) {
			t.Fatalf("Args make another definition: %v", err)
		}
		NewIndex(d).Put([]byte("a"), document{d, object{"t": "a,b", "n": "1", "g": "1,2", "a": added}})
	})
}
