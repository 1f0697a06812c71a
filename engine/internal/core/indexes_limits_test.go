package core

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// All nodes change the rules of an index in the same entry, whether they have restarted before or not.
func TestIndexRulesChangeWithFeatureLevel(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		n := newNode(t)
		n.atLevel(4, "FT.CREATE", "i", "SCHEMA", "t", "TEXT")
		n.atLevel(4, "HSET", "k", "t", "Alice\nscore "+manyWords(300, " pre"))
		total := func(level int, query string) string {
			if restarts {
				n.restore()
			}
			mustBeIndexed(t, n.e)
			return n.atLevel(level, "EVAL", "return redis.pcall('FT.SEARCH','i',ARGV[1],'LIMIT',0,0)", "0", query)
		}
		const none, one = "*1\r\n:0\r\n", "*1\r\n:1\r\n"
		long := "alicescore|score" + strings.Repeat(" ", 200_000)
		for _, test := range []struct {
			level       int
			query, want string
		}{
			{4, "alice", none}, {4, "alicescore", one}, {4, "pre*", "-Max prefix expansions"},
			{4, long, "-Query is too long: the limit is 131072 bytes"},
			{5, "alice", one}, {5, "alicescore", none}, {5, "pre*", one}, {5, long, one},
		} {
			if got := total(test.level, test.query); !strings.HasPrefix(got, test.want) {
				t.Errorf("level %d, %.20s: got %q, want %q", test.level, test.query, got, test.want)
			}
		}
	}
}

// tenantSteps are things that a program with an index for each tenant does, for the tenant with a number.
var tenantSteps = []struct{ name, line string }{
	{"create", "FT.CREATE i# PREFIX 1 t#: SCHEMA t TAG"}, {"alias", "FT.ALIASADD a# i#"}, {"write", "HSET t#:k t x"},
	{"unrelated", "SET other# x"}, {"query", "FT.SEARCH a# @t:{x}"},
	{"script", "EVAL return(redis.call('HSET',KEYS[1],'t','y')) 1 t#:k"}, {"drop", "FT.DROPINDEX i#"},
}

// forTenants does a step for a range of tenants under a memory limit, with what a node does between two entries.
func (n *node) forTenants(line string, from, to int) {
	for i := from; i < to; i++ {
		a := args(strings.ReplaceAll(line, "#", fmt.Sprint(i)))
		reply := n.limited(MemoryLimit{Bytes: 1 << 30}, func(b *BatchWriter) { b.Command(0, a) })
		n.log = nil
		if reply == "" || reply[0] == '-' {
			n.t.Fatalf("%s: %s", a, reply)
		}
		n.e.Maintain(16)
		n.e.MemoryUsed()
	}
}

func TestManyIndexesDoNotSlowEachOther(t *testing.T) {
	const count, sample = 4000, 50
	few, many := newSearchNode(t), newSearchNode(t)
	many.forTenants(tenantSteps[0].line, sample, count)
	many.forTenants(tenantSteps[2].line, sample, count)
	many.restore()
	many.forTenants("SET other x", 0, 1)
	for _, step := range tenantSteps {
		alone := allocatedBy(func() { few.forTenants(step.line, 0, sample) })
		if beside := allocatedBy(func() { many.forTenants(step.line, 0, sample) }); beside > 2*alone+sample*8<<10 {
			t.Errorf("%s allocates %d bytes, and %d beside %d indexes", step.name, alone, beside, count)
		}
	}
	if k := many.e.indexes.of(0); k.built.Len() != count-sample || k.queue.Len() > 0 || !k.isSwept {
		t.Errorf("%d indexes, of which %d are queued", k.built.Len(), k.queue.Len())
	}
	many.want("DEL t99:k", ":1")
	if many.e.indexes.of(0).get("i99") != nil {
		t.Error("an index without keys keeps its memory")
	}
	many.want("HSET t99:k t z", ":1")
	many.want("FT.SEARCH i99 @t:{z} NOCONTENT", "*2 :1 $5 t99:k")
	mustBeIndexed(t, many.e)
}

func BenchmarkHundredThousandIndexes(b *testing.B) {
	const count = 100_000
	measure := func(name string, f func()) {
		start := time.Now()
		f()
		b.ReportMetric(float64(time.Since(start).Milliseconds()), name+"-ms")
	}
	for b.Loop() {
		n := newSearchNode(b)
		for _, step := range tenantSteps {
			if step.name == "drop" {
				measure("list", func() { n.do(args("FT._LIST")) })
				measure("restart", func() { n.restore(); n.forTenants("SET other x", 0, 1) })
				b.ReportMetric(float64(n.e.Stats().IndexBytes)/count, "bytes/index")
			}
			measure(step.name, func() { n.forTenants(step.line, 0, count) })
		}
	}
}
