package acceptance

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/resp/client"
)

func (c talk) value(line string) client.Value {
	c.t.Helper()
	v, err := c.conn.Do(strings.Split(line, " ")...) // Split only at spaces, so that an argument can contain tabs.
	if err != nil {
		c.t.Fatalf("%.100s: %v", line, err)
	}
	return v
}

// A cursor reads from three shards. Together, its pages must equal the query's result at the time of the first page.
func TestCursorOverShardsReadsFrozenViews(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 0)
	var at []talk
	for i := range 3 {
		c.Add("--shard", strconv.Itoa(1+i))
		at = append(at, talkTo(t, c.Nodes[i].Addr()))
	}
	at[0].want("FT.CREATE i SCHEMA n NUMERIC t TEXT v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2", "OK")
	for i := range 600 {
		at[0].want(fmt.Sprintf("HSET d:%d n %d t %sden v %d", i, i*7%100, strings.Repeat("fox,", i%5), 10+i%90), "3")
		// The padding makes the result too large for the cursor to store completely.
		at[0].want(fmt.Sprintf("HSET d:%d pad %s", i, strings.Repeat("x", 8000)), "1")
	}
	queries := []string{
		"* LOAD *",
		"* LOAD 1 __key SORTBY 4 @t DESC @n ASC LIMIT 0 5000",
		"* LOAD 1 __key SORTBY 2 @n DESC LIMIT 450 33",
		"* LOAD 2 __key n APPLY @n*2 AS m FILTER @m>50",
		"* LOAD 2 __key t SORTBY 1 @n MAX 500 FILTER @n>40 APPLY upper(@t) AS u",
		"* LOAD 2 __key t SORTBY 1 @n MAX 600 FILTER @t=='den'",
		"* GROUPBY 1 @n REDUCE COUNT 0 AS c",
		"fox WITHSCORES ADDSCORES LOAD 1 __key SORTBY 1 @__score MAX 900",
		"fox ADDSCORES SCORER BM25STD.NORM LOAD 1 __key",
		"*=>[KNN\t90\t@v\t$q] LOAD 1 __key PARAMS 2 q 55 DIALECT 2",
		// These sort values are so long that the rows that one shard contributes to a page need several messages.
		"* LOAD 1 n APPLY format('%s" + strings.Repeat("x", 50_000) + "',@n) AS s SORTBY 1 @s MAX 600 " +
			"APPLY 1 AS s LOAD 1 __key",
		"* LIMIT 0 0",
		"owl",
	}
	var wholes, firsts []client.Value
	for _, query := range queries {
		wholes = append(wholes, at[0].value("FT.AGGREGATE i "+query+" WITHCOUNT"))
	}
	at[0].value("FOXTAIL BALANCE CUT")
	// Do not wait for the end of the rebalancing, so that more slots move while the cursors are read.
	c.Nodes[0].WaitFor("every shard has documents", func() error {
		for _, shard := range at[0].value("FOXTAIL SHARDS").Elems {
			if shard.Field("keys").Int < 50 {
				return errors.New("not yet")
			}
		}
		return nil
	})
	for i, query := range queries {
		firsts = append(firsts, at[i%3].value("FT.AGGREGATE i "+query+" WITHCURSOR COUNT 3"))
	}
	const failing = "FT.AGGREGATE i * LOAD 1 t APPLY @t*2 AS m"
	at[0].want(failing+" WITHCURSOR", at[0].say(failing))
	orphan := at[0].value("FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 3").Elems[1].Int
	for i := range 600 {
		at[0].want(fmt.Sprint("DEL d:", i), "1")
	}
	for i, page := range firsts {
		got := page.Elems[0].Elems
		for n := 0; page.Elems[1].Int != 0; n++ {
			page = at[n%3].value(fmt.Sprintf("FT.CURSOR READ i %d COUNT 70", page.Elems[1].Int))
			got = append(got, page.Elems[0].Elems[1:]...)
		}
		isSame := func(a, b client.Value) bool { return history.ReplyText(a) == history.ReplyText(b) }
		if !slices.EqualFunc(got, wholes[i].Elems, isSame) {
			t.Errorf("%.80s: %d elements differ from %d", queries[i], len(got), len(wholes[i].Elems))
		}
	}

	// This cursor stores no rows, and reads from a frozen view on each shard. If another shard's node is lost, the next
	// read must fail instead of returning an incomplete result.
	owner := slices.IndexFunc(at, func(c talk) bool { return strings.Contains(c.say("FT.INFO i"), "global_total 1") })
	c.Nodes[(owner+1)%3].Kill()
	at[owner].want(fmt.Sprint("FT.CURSOR READ i ", orphan), "another shard cannot be reached")
}
