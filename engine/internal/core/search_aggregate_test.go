package core_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/core"
)

func (s *searching) aggregation() string {
	const inRange = "@v:[VECTOR_RANGE 9 $b]=>{$YIELD_DISTANCE_AS: d}"
	query := s.pick("*", "*", "fo*", "~owl @color:{green|red}", "*=>[KNN 7 @v $b AS d]", inRange+" | owl")
	reducer := func(name string) string {
		return " REDUCE " + s.pick("COUNT 0", "SUM 1 x", "AVG 1 x", "MIN 1 n", "MAX 1 x", "STDDEV 1 x", "TOLIST 1 n",
			"QUANTILE 2 x 0.4", "COUNT_DISTINCT 1 text", "COUNT_DISTINCTISH 1 text", "FIRST_VALUE 1 __key",
			"FIRST_VALUE 4 text BY n DESC", "RANDOM_SAMPLE 2 __key 3") + " AS " + name
	}
	return fmt.Sprintf("FT.AGGREGATE %s %q %s LOAD 3 __key n text %s %s %s %s PARAMS 2 b 43 DIALECT %s",
		s.pick("h", "j"), query, s.pick("", "WITHCOUNT", "ADDSCORES", "ADDSCORES SCORER BM25STD.NORM"),
		s.pick(`APPLY "case(exists(@n), 10^(@n*3)/7, 0.1)" AS x`, "FILTER exists(@n) APPLY @n/7 AS x",
			"APPLY @__key<@n AS x"),
		s.pick("", "", "SORTBY 2 @n DESC LOAD *", "SORTBY 2 @color @x MAX 4", "LIMIT 2 9"),
		s.pick("", "GROUPBY 1 @color"+reducer("a")+reducer("b"), "GROUPBY 0"+reducer("a")+reducer("b"),
			`APPLY "split(@text, ' ')" AS w GROUPBY 2 @w @n`+reducer("a")+" GROUPBY 1 @a REDUCE COUNT 0"),
		s.pick("", "", "", "LIMIT 0 0", "LIMIT 1 3"), s.pick("2", "3"))
}

// The shards have the documents in another order than an engine with all keys, and parts move between the hops.
func TestShardedAggregationsMatchSingleShard(t *testing.T) {
	const vector = " VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"
	for range core.Repeats(1, 20) {
		s, answered := newSearching(t), 0
		s.compareReply("FT.CREATE h SCHEMA color TAG n NUMERIC text TEXT v"+vector, true)
		s.compareReply("FT.CREATE j ON JSON SCHEMA $.color AS color TAG SORTABLE $.n AS n NUMERIC "+
			"$.text AS text TEXT $.v[*] AS v"+vector, true)
		s.apply(s.all[0], (*engine.BatchWriter).Cut)
		for range 200 {
			s.writeDocument()
			line := s.aggregation()
			s.proto = 2 + s.rnd.IntN(2)
			s.compareReply(line, true)
			if len(s.run(s.whole, 0, words(line)).Elems) > 1 {
				answered++
			}
		}
		if answered < 40 {
			t.Errorf("only %d aggregations had rows", answered)
		}
	}
}

// Many documents are read in the order of the keyspace, and sorted by the heads of their values.
func TestAggregationOfManyDocuments(t *testing.T) {
	s := newSearching(t)
	s.want(s.whole, 0, "FT.CREATE i PREFIX 2 doc:a doc:b SCHEMA name TAG n NUMERIC", "OK")
	s.want(s.whole, 0, "FT.CREATE a PREFIX 1 doc:a SCHEMA name TAG n NUMERIC", "OK")
	s.want(s.whole, 0, "SET doc:a-string x", "OK")
	var names []string
	var numbers []int
	for _, i := range s.rnd.Perm(1500) {
		name := fmt.Sprintf("Long-prefix-%d", i*7919)
		s.run(s.whole, 0, words(fmt.Sprintf("HSET doc:%c%d name %s n %d", "abc"[i%3], i, name, i-700)))
		if i%3 != 2 && i >= 100 {
			names, numbers = append(names, name), append(numbers, i-700)
		}
	}
	slices.Sort(names)
	slices.SortFunc(numbers, func(a, b int) int { return b - a })
	for steps, want := range map[string]any{
		"GROUPBY 1 @name": names, "SORTBY 1 @name MAX 2000": names, "SORTBY 2 @n DESC MAX 400": numbers[:400],
	} {
		var got []string
		for _, row := range s.run(s.whole, 0, words(`FT.AGGREGATE i "@n:[-600 inf]" `+steps)).Elems[1:] {
			got = append(got, string(row.Elems[1].Str))
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, want %v", steps, got, want)
		}
	}
	const sum = "FT.AGGREGATE a * GROUPBY 0 REDUCE COUNT_DISTINCT 1 name AS d REDUCE SUM 1 n AS s REDUCE COUNT 0 AS c"
	const want = `"d" => "500" 2# "s" => "24250" 3# "c" => "500"`
	s.want(s.whole, 0, sum, want)
	s.want(s.whole, 0, "HSET doc:a-failure name x n none", "2")
	s.want(s.whole, 0, sum, want)
}

func TestAggregationThatMultipliesEndsWithError(t *testing.T) {
	s := newSearching(t)
	s.want(s.whole, 0, "FT.CREATE i SCHEMA t TEXT", "OK")
	s.want(s.whole, 0, "HSET k t fox", "1")
	doubling := `APPLY "format('%s%s', @t, @t)" AS t `
	s.want(s.whole, 0, "FT.AGGREGATE i * LOAD 1 t "+strings.Repeat(doubling, 60), "too many bytes for one row")
	s.want(s.whole, 0, "FT.AGGREGATE i * "+strings.Repeat("APPLY 1 AS x ", 1001), "is limited to 1000 steps")
}
