package core

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// sortedDocuments generates JSON documents and aggregations that sort them by the member n.
type sortedDocuments struct {
	*rand.Rand
	keys   int
	spread int      // spread is the number of different whole numbers, which decides how often they tie.
	shapes []string // shapes has the texts of n, in which # stands for a whole number. "" leaves the member out.
}

func newSortedDocuments(r *rand.Rand) *sortedDocuments {
	all := []string{
		"", "null", "#", "-#", "#.0", "#.00", "#.000", "#.5", "#.50", "#e0", "-0", "-0.0", "0", "0.0",
		"900719925474099#", "-900719925474099#", "1.000000000000000000#",
		"[]", "[#]", "[#.0]", "[#,#]", "[#,null]", "[null]", "[null,#]", `"not indexed"`,
	}
	g := &sortedDocuments{Rand: r, keys: []int{20, 150, 700}[r.IntN(3)], spread: []int{2, 10, 1000}[r.IntN(3)]}
	for range 1 + r.IntN(6) {
		// Some shapes are common and others are rare, so that each can be the one at the end of the result.
		shape := all[r.IntN(len(all))]
		for range []int{1, 1, 20}[r.IntN(3)] {
			g.shapes = append(g.shapes, shape, "#")
		}
	}
	return g
}

func (g *sortedDocuments) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *sortedDocuments) fillIn(shape string) string {
	for strings.Contains(shape, "#") {
		shape = strings.Replace(shape, "#", fmt.Sprint(g.IntN(g.spread)), 1)
	}
	return shape
}

func (g *sortedDocuments) set(key int) string {
	member := g.pick(g.shapes...)
	if member != "" {
		member = `"n":` + member + ","
	}
	return fmt.Sprintf(`JSON.SET d:%d $ {%s"g":"%s"}`, key, g.fillIn(member), g.pick("a", "a", "a", "b"))
}

func (g *sortedDocuments) change() string {
	key := g.IntN(g.keys)
	return g.pick(g.set(key), fmt.Sprint("DEL d:", key), fmt.Sprintf("JSON.DEL d:%d $.n", key),
		fmt.Sprintf("JSON.SET d:%d $.n %s", key, g.fillIn(g.pick("#", "#.0", "null", "[]"))),
		fmt.Sprintf("JSON.ARRAPPEND d:%d $.n %s", key, g.fillIn(g.pick("#", "null", "null #"))))
}

// aggregation returns the parts of a command before and after the place for a step that precedes SORTBY.
func (g *sortedDocuments) aggregation() (head, tail string) {
	field := g.pick("n", "n", "each", "stored")
	head = fmt.Sprint("FT.AGGREGATE top ", g.pick("*", "*", "@g:{a}", "@g:{b}", "-@g:{a}"),
		" DIALECT ", g.pick("2", "3"), g.pick("", "", " ADDSCORES"))
	switch g.IntN(5) {
	case 0:
		head += " LOAD 2 @__key @" + field
	case 1:
		head += " LOAD *"
	case 2:
		head += " LOAD 4 @__key " + g.pick("$.n", "$.n[*]") + " AS renamed"
		field = "renamed"
	}
	tail = fmt.Sprint(" SORTBY 2 @", field, g.pick(" ASC", " DESC"),
		g.pick("", " MAX 1", " MAX 3", " LIMIT 7 5", " LIMIT 90 40", " MAX 1000", " LIMIT 0 0"),
		g.pick(" LOAD 1 @__key", " LOAD 2 @__key @"+field, " LOAD 1 @__key FILTER @__key<'d:4'"))
	return head, tail
}

// A FILTER before SORTBY makes the aggregation load the value from every match.
func TestAggregationOfTopJSONHitsEqualsThatOfAllMatches(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	r := testRand(t)
	for range iterations(8, 200) {
		g, n := newSortedDocuments(r), newNode(t)
		n.applyEntry(func(b *BatchWriter) {
			b.Command(0, args("FT.CREATE top ON JSON SCHEMA $.g AS g TAG $.n AS n NUMERIC $.n[*] AS each NUMERIC "+
				"$.n AS stored NUMERIC SORTABLE"))
			for _, key := range r.Perm(g.keys) {
				b.Command(0, args(g.set(key)))
			}
		})
		for range 30 {
			n.applyEntry(func(b *BatchWriter) {
				for range g.keys / 20 {
					b.Command(0, args(g.change()))
				}
			})
			head, tail := g.aggregation()
			got, want := n.do(args(head+tail)), n.do(args(head+" FILTER 1"+tail))
			if got != want || strings.HasPrefix(got, "-") {
				t.Fatalf("%s%s:\n got %.600q\nwant %.600q", head, tail, got, want)
			}
		}
		if err := n.e.CheckIndexes(); err != nil {
			t.Fatal(err)
		}
	}
}

// A transaction is long if the price of all its large documents counts, as it does in version 0.14.
func TestAggregationOfTopJSONHitsIsChargedForThoseFromLevel15(t *testing.T) {
	t.Parallel()
	for _, steps := range []string{
		"SORTBY 2 @n DESC MAX 1",
		"SORTBY 2 @n ASC MAX 1",
		"LOAD 3 $.n AS m SORTBY 2 @m DESC MAX 1",
		"LOAD 1 @n SORTBY 2 @n DESC MAX 1 DIALECT 3",
		"ADDSCORES SORTBY 2 @stored DESC MAX 1",
	} {
		var replies []string
		for _, level := range []int{feature.AggregatesMoreTopHits - 1, feature.AggregatesMoreTopHits} {
			n := newVerdictNode(t, 1<<30, constantVerdict(Keep))
			n.applyEntry(func(b *BatchWriter) {
				b.Command(0, args("FT.CREATE fat ON JSON SCHEMA $.n AS n NUMERIC $.n AS stored NUMERIC SORTABLE"))
				for i := range 21 {
					value := []string{"null", "1", "2.0"}[i%3]
					text := strings.Repeat("x", 40_000)
					b.Command(0, args(fmt.Sprintf(`JSON.SET d:%d $ {"n":%s,"text":%q}`, i, value, text)))
				}
				b.SetLevel(level)
			})
			n.verdictRequests = nil
			replies = append(replies, n.applyEntry(func(b *BatchWriter) {
				b.Exec(0, nil, queuedOf("FT.AGGREGATE fat * "+steps))
				b.SetLevel(level)
			}))
			if isLong := len(n.verdictRequests) > 0; isLong != (level < feature.AggregatesMoreTopHits) {
				t.Errorf("%s at level %d: questions: %v", steps, level, n.verdictRequests)
			}
		}
		if replies[0] != replies[1] {
			t.Errorf("%s: the levels reply %.80q", steps, replies)
		}
	}
}

// The session gives a cursor a small budget, so that it stores few rows. The ranking must not use up that budget.
func TestBudgetOfACursorLimitsItsRowsAndNotItsRanking(t *testing.T) {
	t.Parallel()
	const budget = ShortRead / 16
	n := newNode(t)
	n.applyEntry(func(b *BatchWriter) {
		b.Command(0, args("FT.CREATE top SCHEMA n NUMERIC id TAG"))
		for i := range 1500 {
			b.Command(0, args(fmt.Sprint("HSET d:", i, " n ", i%250, " id id", i)))
		}
	})
	n.do(args("FT.SEARCH top *")) // The query completes the index.
	for steps, wantsDone := range map[string]bool{
		"MAX 1 WITHCURSOR": true, "MAX 300 WITHCURSOR": false, "MAX 1": false,
	} {
		a := args("FT.AGGREGATE top @id:{id*} SORTBY 2 @n ASC " + steps) // The many tags make the search long.
		cmd, _ := n.e.Resolve(a)
		if isDone := n.e.View(0, cmd, a, n.nowMs, &n.reply, budget); isDone != wantsDone {
			t.Errorf("%s: done within the budget: %v, want %v", steps, isDone, wantsDone)
		}
	}
}
