package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// A SORT that keeps the order returns the same elements with LIMIT as it has at those ranks without LIMIT.
func TestUnsortedLimitSelectsByRank(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 1<<30, constantVerdict(Keep))
	for _, size := range []int{5, 3000} {
		n.do(args("DEL l z"))
		n.applyEntry(func(b *BatchWriter) {
			for i := range size {
				b.Command(0, args(fmt.Sprint("RPUSH l ", []string{"", "e"}[i%2], i)))
				b.Command(0, args(fmt.Sprint("ZADD z ", i, " ", []string{"", "e"}[i%2], i)))
			}
		})
		for _, limit := range [][2]int{{0, 0}, {0, 2}, {-3, 2}, {1, -1}, {size - 2, 9}, {size, 1}, {size + 7, -1}} {
			first := max(limit[0], 0)
			ranks := fmt.Sprint(first, " ", first+limit[1]-1)
			if limit[1] < 0 {
				ranks = fmt.Sprint(first, " -1")
			} else if limit[1] == 0 {
				ranks = "1 0"
			}
			for order, command := range map[string]string{"ASC": "ZRANGE z ", "DESC": "ZREVRANGE z "} {
				want := n.do(args(command + ranks))
				for _, key := range []string{"l", "z"} {
					line := fmt.Sprint("SORT ", key, " BY nosort ", order, " LIMIT ", limit[0], " ", limit[1])
					n.do(args(line + " STORE to"))
					got, stored := n.do(args(line+" GET #")), n.do(args("LRANGE to 0 -1"))
					if got != want || stored != want {
						t.Errorf("%s of %d: got %.80q, stored %.80q, want %.80q", line, size, got, stored, want)
					}
				}
			}
		}
	}
}

// fillForTopRows indexes hashes whose values have many ties and are sometimes missing.
func fillForTopRows(n *node) {
	const count = 700
	n.applyEntry(func(b *BatchWriter) {
		b.Command(0, args("FT.CREATE top PREFIX 1 d: SCHEMA n NUMERIC g TAG SORTABLE t TEXT SORTABLE loose TAG"))
		for i := range count {
			line := fmt.Sprint("HSET d:", i*7919%count, " loose x", i%9)
			if i%5 != 0 {
				line += fmt.Sprint(" n ", i%37-18, " g G", i%11, " t Word", i%13)
			}
			b.Command(0, args(line))
		}
	})
}

// A FILTER before SORTBY makes the aggregation scan all matches, instead of asking the search for the top hits.
func TestAggregationOfTopHitsEqualsThatOfAllMatches(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 1<<30, constantVerdict(Keep))
	fillForTopRows(n.node)
	for _, query := range []string{"*", "@loose:{x3}", "@loose:{none}", "* LOAD 2 @__key @loose", "* LOAD *"} {
		for _, field := range []string{"@n", "@g", "@t", "@loose"} {
			for _, rest := range []string{
				"ASC", "DESC MAX 3", "DESC LIMIT 550 30", "ASC LIMIT 0 0", "ASC MAX 1000",
				"DESC MAX 50 GROUPBY 0 REDUCE COUNT 0 AS c", "ASC MAX 40 FILTER 0",
			} {
				steps := " SORTBY 2 " + field + " " + rest
				got := n.do(args("FT.AGGREGATE top " + query + steps))
				want := n.do(args("FT.AGGREGATE top " + query + " FILTER 1" + steps))
				if got != want || strings.HasPrefix(got, "-") {
					t.Fatalf("%s%s:\n got %.300q\nwant %.300q", query, steps, got, want)
				}
			}
		}
	}
}

func TestRequestsForFewElementsAreChargedForThoseFromLevel14(t *testing.T) {
	t.Parallel()
	for line, level := range map[string]int{
		"SORT_RO long BY nosort LIMIT 5 10" + strings.Repeat(" GET #", 40): feature.SortPricedByLimit,
		"FT.AGGREGATE fat * SORTBY 2 @n DESC MAX 1":                        feature.AggregatesTopHits,
	} {
		var replies []string
		for _, at := range []int{level - 1, level} {
			n := newVerdictNode(t, 1<<30, constantVerdict(Keep))
			n.applyEntry(func(b *BatchWriter) {
				b.Command(0, args("FT.CREATE fat SCHEMA n NUMERIC"))
				b.Command(0, args("RPUSH long"+strings.Repeat(" e", 3000)))
				for i := range 20 {
					b.Command(0, args(fmt.Sprint("HSET d:", i, " n ", i, " text ", strings.Repeat("x", 40_000))))
				}
				b.SetLevel(at)
			})
			n.verdictRequests = nil
			replies = append(replies, n.applyEntry(func(b *BatchWriter) {
				b.Exec(0, nil, queuedOf(line))
				b.SetLevel(at)
			}))
			if isLong := len(n.verdictRequests) > 0; isLong != (at < level) {
				t.Errorf("%.40s at level %d: questions: %v", line, at, n.verdictRequests)
			}
		}
		if replies[0] != replies[1] {
			t.Errorf("%.40s: the levels reply %.80q", line, replies)
		}
	}
}

// A search that ends early stays on the event loop whatever the size of its keys, and any other leaves without a reply.
func TestEarlyResultsStayOnTheEventLoop(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.applyEntry(func(b *BatchWriter) {
		b.Command(0, args("SETBIT bits 20000000 1"))
		for i := range 2 * ShortRead {
			b.Command(0, args(fmt.Sprint("SADD s m", i)))
			b.Command(0, args(fmt.Sprint("SADD other x", i)))
			b.Command(0, args(fmt.Sprint("ZADD z 1 m", i)))
		}
	})
	for line, want := range map[string]string{
		"BITPOS bits 0": ":0\r\n", "BITPOS bits 1": "",
		"SINTERCARD 2 s s LIMIT 5": ":5\r\n", "SINTERCARD 2 s other LIMIT 5": "", "SINTERCARD 2 s s": "",
		"ZINTERCARD 2 z s LIMIT 5": ":5\r\n", "ZINTERCARD 2 z other LIMIT 5": "", "ZINTERCARD 2 z s": "",
	} {
		reply := wireReply{proto: 2}
		isDone := n.e.View(0, Lookup(args(line)[0]), args(line), n.nowMs, &reply, ShortRead)
		if string(reply.out) != want || isDone != (want != "") {
			t.Errorf("%s: got %q and %v, want %q", line, reply.out, isDone, want)
		}
	}
}
