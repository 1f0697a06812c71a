package core

import (
	"fmt"
	"strings"
	"testing"
)

func TestSuggestionsAndSynonymsStartAtLevel6(t *testing.T) {
	n := newSearchNode(t)
	n.want("FT.SUGADD k a 1", ":1")
	for want, request := range map[string][]string{
		"-ERR Bad data format: there are no modules here": {"RESTORE", "k", "0", n.bloomPayload("k")},
		"-ERR unknown type name":                          {"CLUSTERSCAN", "0", "TYPE", "trietype0"},
		"-ERR unknown command 'FT.SUGADD'":                {"FT.SUGADD", "k", "a", "1"},
		"-ERR unknown command 'FT.SYNUPDATE'":             {"FT.SYNUPDATE", "i", "g", "a"},
		"-ERR unknown command 'FT.DEL'":                   {"FT.DEL", "i", "k"},
	} {
		if got := newNode(t).atLevel(5, request...); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRefusedTransactionUndoesSuggestionsAndSynonyms(t *testing.T) {
	n := newSearchNode(t)
	n.want("FT.CREATE i SCHEMA t TEXT", "+OK")
	n.want("FT.SUGADD k a 1", ":1")
	n.applyWithLimit(MemoryLimit{Bytes: 8 << 20}, transactionOf("FT.SUGADD k b 1", "FT.SYNUPDATE i g fox vixen",
		"FT.ADD i d 0.5 FIELDS t fox", "BF.RESERVE new 0.01 100000000"))
	n.want("FT.SUGLEN k", ":1")
	n.want("FT.SYNDUMP i", "*0")
	n.want("FT.SEARCH i fox", "*1 :0")
	if field := n.e.indexes.catalogOf(0).named("i").ScoreField; field != "" {
		t.Errorf("the index has kept the score field %q", field)
	}
}

func TestShortReadStopsParsingAQueryWithManyWordsOrSynonyms(t *testing.T) {
	const terms = 10_000
	n := newSearchNode(t)
	n.want("FT.CREATE i SCHEMA t TEXT", "+OK")
	n.want(fmt.Sprint("HSET d t w", terms-1), ":1")
	group := args("FT.SYNUPDATE i g")
	for i := range terms {
		group = append(group, fmt.Append(nil, "w", i))
	}
	n.wantOK(group)

	for name, line := range map[string]string{
		"synonyms": "FT.SEARCH i w0 NOCONTENT",
		"words":    fmt.Sprint("FT.SEARCH i ", strings.Repeat("fox|", 2*terms), "w", terms-1, " NOCONTENT"),
	} {
		query := args(line)
		allocations := testing.AllocsPerRun(1, func() {
			if n.e.View(0, Lookup(query[0]), query, 0, Discard, ShortRead) {
				t.Errorf("the query with many %s is a short read", name)
			}
		})
		if allocations > 2*ShortRead { // A step of the parser makes fewer than two allocations.
			t.Errorf("the short read with many %s has made %v allocations", name, allocations)
		}
		n.want(line, "*2 :1 $1 d")
	}
}

func TestOnlySuggestionsNeedTheSearchModuleInReplicas(t *testing.T) {
	n := newSearchNode(t)
	n.batch.Feed(FeedOn)
	n.apply()
	log := n.e.FeedLog()
	for _, line := range []string{"FT.CREATE i SCHEMA t TEXT", "FT.SYNUPDATE i g a b", "FT.ADD i d 1 FIELDS t a",
		"FT.DEL i d", "FT.SUGADD k a 1", "FT.SUGDEL k a"} {
		before := log.Last()
		n.do(args(line))
		if got := log.NeedsModuleAfter(ModuleSearch, before); got != strings.HasPrefix(line, "FT.SUG") {
			t.Errorf("%s needs the module: %v", line, got)
		}
	}
}

func TestFailedSuggestionOfAPrimaryStopsReplication(t *testing.T) {
	for line, stops := range map[string]bool{"FT.SUGADD k a high": true, "FT.SYNUPDATE unknown g a": false} {
		n := newSearchNode(t)
		n.batch.Follow("redis", 6379)
		n.apply()
		n.batch.BeginCopy(n.e.Following().Began)
		n.apply()
		n.batch.FromSource()
		n.batch.Leads(n.e.Following().Began, 0, 1, 0)
		n.batch.Command(0, args(line))
		n.apply()
		if fault := n.e.Following().Fault; (fault != "") != stops {
			t.Errorf("after %s, the fault is %q", line, fault)
		}
	}
}
