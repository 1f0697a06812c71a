package core

import (
	"strings"
	"testing"
)

func TestScoresOfAggregationsChangeAtLevel6(t *testing.T) {
	const hybrid = "FT.HYBRID i SEARCH * VSIM @v $q COMBINE LINEAR 4 ALPHA 0 BETA 1 LIMIT 0 1 PARAMS 2 q AA"
	for _, test := range []struct {
		level       int
		query, want string
	}{
		{5, hybrid, "far"},
		{6, hybrid, "near"},
		{5, "FT.AGGREGATE i * WITHSCORES", "Unknown argument `WITHSCORES`"},
		{5, "FT.AGGREGATE i * NOCONTENT", "Unknown argument `NOCONTENT`"},
		{6, "FT.AGGREGATE i * NOCONTENT WITHCOUNT", "*1\r\n:2\r\n"},
	} {
		n := newNode(t)
		for _, write := range []string{
			"HSET far v AA", "HSET near v zz", "FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC IP",
		} {
			n.atLevel(test.level, strings.Fields(write)...)
		}
		script := append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, strings.Fields(test.query)...)
		if got := n.atLevel(test.level, script...); !strings.Contains(got, test.want) {
			t.Errorf("level %d: %s replies %q, want %q in it", test.level, test.query, got, test.want)
		}
	}
}
