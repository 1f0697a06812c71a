package core

import (
	"strings"
	"testing"
)

func TestAggregationRespectsMaxmemory(t *testing.T) {
	n, limit := newNode(t), MemoryLimit{Bytes: 1 << 20}
	n.want("SET first 1", "+OK")
	n.want("FT.CREATE i SCHEMA t TAG", "+OK")
	var list []byte
	for i := range int64(300) {
		list = append(appendInt(list, i), ',')
	}
	n.want("HSET k t "+string(list), ":1")
	const start = "FT.AGGREGATE i * LOAD 1 t "
	const groups = start + "APPLY split(@t) AS a APPLY @a AS b GROUPBY 2 @a @b LIMIT 0 0"
	doubled := start + strings.Repeat("APPLY format('%s%s',@t,@t) AS t ", 12) + "LIMIT 0 0"
	for _, test := range [][2]string{
		{groups, "needs more than 16 MiB, its share of what 'maxmemory' leaves"},
		{doubled, "too many bytes for one row"},
	} {
		if got := n.limited(limit, transactionOf("INCR n", test[0])); !strings.Contains(got, test[1]) {
			t.Errorf("a transaction replies %q, not %q", got, test[1])
		}
	}
	n.want(groups, "*1 :90000")
}
