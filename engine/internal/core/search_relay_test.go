package core_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// shardedSearch holds three shards with a partitioned database 0, and a reference engine that has all the keys.
type shardedSearch struct {
	*shards
	rnd              *rand.Rand
	reference        *engine.Engine
	shardEngines     [3]*engine.Engine
	move             *move // nil unless a slot range is moving
	moves            uint64
	proto            int
	definitionCopies int // number of hops that copied index definitions for a query
}

func newShardedSearch(t *testing.T) *shardedSearch {
	s := &shardedSearch{shards: &shards{t: t, nowMs: 1_700_000_000_000}, rnd: core.TestRand(t), proto: 2}
	option := engine.DefaultOptions()
	option.HashSeed, option.BuildSteps = [4]uint64{1, 2, 3, 4}, 3
	s.reference = engine.New(option)
	for i := range s.shardEngines {
		option.NoDatabases = i > 0
		s.shardEngines[i] = engine.New(option)
		s.apply(s.shardEngines[i], func(b *engine.BatchWriter) { b.Command(0, words("PING")) })
	}
	return s
}

func words(line string) [][]byte {
	args, err := transcript.SplitArgs(line)
	if err != nil {
		panic(err)
	}
	return args
}

type recordingSink struct {
	replica
	transcript.Recorder
}

func (r *recordingSink) Reply(int) engine.Reply { return &r.Recorder }

// run runs a command on one engine. As in a client session, a long read runs on a ReadView.
func (s *shardedSearch) run(e *engine.Engine, db int, args [][]byte) transcript.Value {
	s.t.Helper()
	out := &recordingSink{Recorder: transcript.Recorder{Version: s.proto}}
	isInfo := slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == "FT.INFO" })
	for isInfo && e.Maintain(1) { // FT.INFO does not wait for the index to be built.
	}
	cmd := engine.Lookup(args[0])
	if cmd.Flags.Logged() {
		var b engine.BatchWriter
		b.Command(db, args)
		s.index++
		if err := e.Apply(engine.Entry{Index: s.index, Term: 1, UnixMs: s.nowMs, Data: b.Bytes()}, out); err != nil {
			s.t.Fatal(err)
		}
	} else if !e.View(db, cmd, args, s.nowMs, &out.Recorder, s.rnd.IntN(2)*(len(args)+s.rnd.IntN(50))) {
		for e.Maintain(1) {
		}
		v := e.ReadView(db)
		v.View(db, cmd, args, s.nowMs, &out.Recorder)
		v.Release()
	}
	replies := out.Take()
	if len(replies) != 1 || out.Partial() {
		s.t.Fatalf("%q has the replies %v", args, replies)
	}
	return replies[0]
}

// runAtOwner runs a command on the shard that owns a slot range. If the range is moving, runAtOwner first advances the
// move.
func (s *shardedSearch) runAtOwner(part int, args [][]byte) transcript.Value {
	s.t.Helper()
	for range 1000 {
		for _, e := range s.shardEngines {
			if e.IsHere(part) {
				return s.run(e, 0, args)
			}
		}
		s.stepMove()
	}
	s.t.Fatalf("no shard has part %d", part)
	panic("unreachable")
}

// stepMove advances the partitioning or the current move, or starts to move one of the first slot ranges.
func (s *shardedSearch) stepMove() {
	switch part := engine.PartsFrom + s.rnd.IntN(4); {
	case !s.shardEngines[0].IsCut():
	case s.shardEngines[0].Undivided() > 0:
		s.apply(s.shardEngines[0], func(b *engine.BatchWriter) { b.Divide(2) })
	case s.move == nil:
		s.beginMove(part, s.shardEngines[s.rnd.IntN(3)])
	case s.move.step(false):
		s.move = nil
	}
}

func (s *shardedSearch) beginMove(db int, to *engine.Engine) {
	from := s.shardEngines[slices.IndexFunc(s.shardEngines[:], func(e *engine.Engine) bool { return e.IsHere(db) })]
	s.moves++
	if from != to {
		s.move = &move{shards: s.shards, number: s.moves, db: db, from: from, to: to}
	}
}

func (s *shardedSearch) endMove() {
	for s.move != nil && !s.move.step(false) {
	}
	s.move = nil
}

// relay passes a search command from shard to shard while slot ranges move, and returns the reply. If copies is false,
// relay stops before the index definitions are copied to the other shards.
func (s *shardedSearch) relay(args [][]byte, copies bool) transcript.Value {
	s.t.Helper()
	cmd := engine.Lookup(args[0])
	for hop := engine.FirstHop(cmd); ; {
		for range s.rnd.IntN(6) {
			s.stepMove()
		}
		v := s.runAtOwner(hop.Part, hop.Wrap(args))
		if len(v.Elems) != 5 || string(v.Elems[0].Str) != engine.HopWord {
			return v
		}
		e := v.Elems
		hop = engine.Hop{Part: int(e[1].Int), Writes: e[2].Int != 0, Repeats: e[3].Int != 0, State: e[4].Str}
		if isCopy := hop.Writes && hop.Repeats; isCopy && !cmd.Flags.Logged() {
			s.definitionCopies++
		} else if isCopy && !copies {
			return transcript.Value{}
		}
	}
}

// keysOfMovingSlotRanges lists keys in the first slot ranges, which are the ones that the tests move.
var keysOfMovingSlotRanges = func() (keys []string) {
	for i := 0; len(keys) < 40; i++ {
		if key := "doc:" + strconv.Itoa(i); engine.PartOf(engine.SlotOf([]byte(key))) < engine.PartsFrom+5 {
			keys = append(keys, key)
		}
	}
	return keys
}()

func (s *shardedSearch) pick(of ...string) string { return of[s.rnd.IntN(len(of))] }

func (s *shardedSearch) writeDocument() {
	key, color, n := s.pick(keysOfMovingSlotRanges...), s.pick("red", "green", "blue", "pink"), s.rnd.IntN(9)
	text := strings.Repeat(s.pick("fox ", "foxes ", "owl "), 1+s.rnd.IntN(3)) + s.pick("hare", "wolf", "fog")
	x, y := s.rnd.IntN(5), s.rnd.IntN(5) // The two digits form a vector of two bytes.
	args := words(s.pick("DEL "+key, fmt.Sprintf("HSET %s color %s n %d text %q v %d%d", key, color, n, text, x, y),
		fmt.Sprintf("HSET %s color %s text %q", key, color, text),
		fmt.Sprintf(`JSON.SET %s $ '{"color":%q,"n":%d,"text":%q,"v":[[5%d,50],[50,5%d]]}'`,
			key, color, n, text, x, y)))
	s.run(s.reference, 0, args)
	s.runAtOwner(engine.PartOf(engine.SlotOf([]byte(key))), args)
}

func (s *shardedSearch) changeIndex() string {
	const vector = " 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"
	index := s.pick("a", "b")
	return s.pick(
		"FT.CREATE "+index+" PREFIX 1 doc: SCHEMA color TAG n NUMERIC text TEXT v VECTOR FLAT"+vector,
		"FT.CREATE "+index+" ON JSON SCHEMA $.color AS color TAG SORTABLE $.n AS n NUMERIC $.text AS text TEXT "+
			"$.v[*] AS v VECTOR HNSW"+vector,
		"FT.CREATE "+index+" PREFIX 1 doc:1 SCHEMA color TAG n NUMERIC SORTABLE",
		"FT.ALTER "+index+" SCHEMA ADD text TEXT", "FT.ALIASUPDATE alias "+index,
		"FT.SYNUPDATE "+index+s.pick(" g ", " h ")+s.pick("fox hare", "owl fog", "wolf"),
		s.pick("FT.ALIASDEL alias", "FT.DROPINDEX "+index, "FT.DROPINDEX "+index+" DD"))
}

func (s *shardedSearch) query() string {
	index := s.pick("a", "b", "alias")
	if s.rnd.IntN(5) == 0 {
		return s.pick("FT._LIST", "FT.INFO "+index, "FT.TAGVALS "+index+" color", "FT.EXPLAIN "+index+" fox")
	}
	query := s.pick("*", "fox", "fo*", "owl|hare", "@color:{red|blue}", "@n:[2 6] -wolf", "~owl @color:{green}", "@n:[")
	if s.rnd.IntN(4) == 0 {
		return fmt.Sprintf("FT.HYBRID %s SEARCH %q %s YIELD_SCORE_AS t VSIM @v 43 %s %s YIELD_SCORE_AS s %s %s", index,
			query, s.pick("", "SCORER BM25STD.NORM"), s.pick("", "KNN 2 K 3", "RANGE 2 RADIUS 9"),
			s.pick("", "FILTER owl"), s.pick("", "COMBINE RRF 2 WINDOW 4", "COMBINE LINEAR 2 WINDOW 5"),
			s.pick("", "LOAD * NOSORT", "SORTBY 1 @n LIMIT 1 4", "GROUPBY 1 @color REDUCE SUM 1 @__score"))
	}
	order := s.pick("", "", "SORTBY n", "SORTBY n DESC", "SORTBY color")
	if s.rnd.IntN(2) == 0 {
		const inRange = "@v:[VECTOR_RANGE 9 $b]=>{$YIELD_DISTANCE_AS: d}"
		query = s.pick("("+query+")=>[KNN 4 @v $b AS d]", "*=>[KNN 7 @v $b AS d]", inRange, inRange+" | owl")
		order = s.pick(order, "SORTBY d", "SORTBY d DESC") + " PARAMS 2 b 43 DIALECT 2"
	}
	return fmt.Sprintf("FT.SEARCH %s %q %s %s %s", index, query,
		s.pick("", "WITHSCORES", "NOCONTENT", "RETURN 1 color WITHSORTKEYS", "NOCONTENT WITHSCORES SCORER TFIDF"),
		order, s.pick("", "LIMIT 0 0", "LIMIT 2 3", "LIMIT 0 100", "LIMIT 50 5"))
}

// shardIndependentInfo returns the fields of an FT.INFO reply that do not depend on how the keys are spread over
// shards.
func shardIndependentInfo(v transcript.Value) (same transcript.Value) {
	same.Kind, same.Str = v.Kind, v.Str
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if slices.Contains([]string{"index_name", "attributes", "num_docs"}, string(v.Elems[i].Str)) {
			same.Elems = append(same.Elems, v.Elems[i:i+2]...)
		}
	}
	return same
}

func (s *shardedSearch) compareReply(line string, copies bool) {
	s.t.Helper()
	// FT.DROPINDEX with DD may need to copy definitions before it drops the index, so stopping at that copy would leave
	// the index in place.
	copies = copies || strings.HasSuffix(line, " DD")
	want, got := s.run(s.reference, 0, words(line)), s.relay(words(line), copies)
	if strings.HasPrefix(line, "FT.INFO") {
		want, got = shardIndependentInfo(want), shardIndependentInfo(got)
	}
	if copies && got.String() != want.String() {
		s.t.Fatalf("%s:\n%s\nOne shard replies:\n%s", line, got, want)
	}
}

// Database 0 is partitioned while it has indexes, and slot ranges move while commands pass from shard to shard. Some
// changes of index definitions stop before they reach all shards. Every reply must equal that of one engine with all
// keys.
func TestShardedSearchMatchesSingleEngine(t *testing.T) {
	copies := 0
	for range core.Repeats(3, 30) {
		s := newShardedSearch(t)
		for i := range 700 {
			switch s.proto = 2 + s.rnd.IntN(2); {
			case i == 100:
				s.apply(s.shardEngines[0], (*engine.BatchWriter).Cut)
			case i%10 == 0:
				s.compareReply(s.changeIndex(), s.rnd.IntN(2) == 0)
			case i%2 == 0:
				s.compareReply(s.query(), true)
			default:
				s.writeDocument()
			}
		}
		for _, e := range s.shardEngines {
			if err := e.CheckIndexes(); err != nil {
				t.Fatal(err)
			}
		}
		copies += s.definitionCopies
		s.compareMergedShards()
	}
	if copies == 0 {
		t.Error("no query has met a shard without the definition")
	}
}

// compareMergedShards merges all shards into one engine, as a restore does, and compares it with the reference engine.
func (s *shardedSearch) compareMergedShards() {
	s.endMove()
	first := s.rnd.IntN(3)
	into := &engine.Gathered{Engine: s.shardEngines[first]}
	for i := range 2 {
		from := &engine.Gathered{Engine: s.shardEngines[(first+1+i)%3]}
		for number, holding := range from.Holdings() {
			if !holding.Here {
				continue
			}
			if err := into.Take(from, number); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	into.Engine.Detach()
	for _, line := range []string{"FT._LIST", "FT.SEARCH a * LIMIT 0 99", "FT.SEARCH b *", "FT.SEARCH alias *"} {
		got, want := s.run(into.Engine, 0, words(line)), s.run(s.reference, 0, words(line))
		if got.String() != want.String() {
			s.t.Fatalf("%s after a restore:\n%s\nOne shard replies:\n%s", line, got, want)
		}
	}
}

func (s *shardedSearch) want(e *engine.Engine, db int, line, reply string) {
	s.t.Helper()
	if got := strings.Join(strings.Fields(s.run(e, db, words(line)).String()), " "); !strings.Contains(got, reply) {
		s.t.Errorf("%s: got %s, want %s", line, got, reply)
	}
}

func TestIndexesMoveWithTheirDatabase(t *testing.T) {
	s := newShardedSearch(t)
	a, b := s.shardEngines[0], s.shardEngines[1]
	s.apply(a, func(b *engine.BatchWriter) { b.Feed(engine.FeedOn) })
	s.want(a, 3, "HSET doc color red", "1")
	s.want(a, 3, "FT.CREATE colors SCHEMA color TAG", "OK")
	s.want(a, 3, "FT.ALIASADD paints colors", "OK")
	s.want(a, 3, "FT.CREATE other PREFIX 1 other SCHEMA color TAG", "OK")
	s.want(a, 3, "FT.DROPINDEX other DD", "OK")
	if sent := strings.ToUpper(string(a.FeedLog().After(0))); strings.Contains(sent, "FT.") {
		t.Errorf("replicas get %q", sent)
	}
	s.beginMove(3, b)
	s.endMove()
	s.want(b, 3, "FT.SEARCH paints @color:{red} NOCONTENT", `1) (integer) 1 2) "doc"`)
	s.want(a, 3, "FT._LIST", string(engine.ErrElsewhere))
	if core.HasIndexes(a) {
		t.Error("the old shard keeps a definition")
	}
	s.want(b, 3, "FT.DROPINDEX colors", "OK")
	s.beginMove(3, a)
	s.endMove()
	s.want(a, 3, "FT._LIST", "empty")
}

func TestShardsWithPartsOfAnIndex(t *testing.T) {
	s := newShardedSearch(t)
	a, b, part := s.shardEngines[0], s.shardEngines[1], engine.PartOf(engine.SlotOf([]byte("key")))
	s.want(a, 0, "HSET key color red", "1")
	s.want(a, 0, "FT.CREATE colors SCHEMA color TAG", "OK")
	s.apply(a, (*engine.BatchWriter).Cut)
	s.stepMove()
	s.beginMove(part, b)
	s.endMove()
	for _, e := range []*engine.Engine{a, b} {
		s.want(e, 0, "FT.SEARCH colors *", string(engine.ErrElsewhere))
		s.want(e, 0, "FT.DROPINDEX colors", string(engine.ErrElsewhere))
	}
	s.want(b, 0, `EVAL "return redis.call('FT.SEARCH', 'colors', '*')" 1 key`, "CROSSSLOT")
	s.want(a, 0, "JSON.MGET key other $", "CROSSSLOT")
	s.want(a, 0, "JSON.MSET key $ 1 other $ 2", "CROSSSLOT")
	s.want(a, 0, "FT._RELAY 16 damaged FT.SEARCH colors *", "no command of another shard")
	s.want(a, 0, `FT._RELAY 16 "" FT.DROPINDEX colors`, "no command of another shard")
	s.want(a, 0, `FT._RELAYWRITE 16 "" FLUSHDB`, "no command of another shard")

	// FT.ADD runs at the shard of its key, where it cannot change the definition.
	s.want(b, 0, "FT.ADD colors key 1 REPLACE FIELDS color green", "OK")
	s.want(b, 0, "FT.ADD colors key 0.5 REPLACE FIELDS color pink", "create the index with SCORE_FIELD __score")
	s.want(b, 0, "HGET key color", "green")

	// FLUSHDB removes shard b's copy of the index definitions. Moving the slot range back must not erase the
	// definitions on shard a.
	s.want(b, 0, "FLUSHDB", "OK")
	s.want(b, 0, "HSET key color blue", "1")
	s.beginMove(part, a)
	s.endMove()
	s.want(a, 0, "FT.SEARCH colors @color:{blue} NOCONTENT", `1) (integer) 1 2) "key"`)

	s.beginMove(part, b)
	s.endMove()
	s.beginMove(part, a)
	s.endMove()
	if core.HasIndexes(b) {
		t.Error("a shard without parts keeps a definition")
	}
}

// A change of index definitions sends a shard only that change and any changes that the shard has missed, however many
// indexes exist.
func TestIndexDefinitionUpdatesBetweenShardsAreSmall(t *testing.T) {
	s := newShardedSearch(t)
	a, b := s.shardEngines[0], s.shardEngines[1]
	s.apply(a, (*engine.BatchWriter).Cut)
	s.beginMove(engine.PartsFrom+10, b)
	s.endMove()
	change := func(line string, copies bool) {
		args := words(line)
		for hop := engine.FirstHop(engine.Lookup(args[0])); copies || hop.State == nil; {
			e := s.runAtOwner(hop.Part, hop.Wrap(args)).Elems
			if len(e) != 5 {
				break
			}
			hop = engine.Hop{Part: int(e[1].Int), Writes: e[2].Int != 0, State: e[4].Str}
			if len(hop.State) > 300 {
				t.Fatalf("%s sends %d bytes", line, len(hop.State))
			}
		}
	}
	for i := range 100 {
		change(fmt.Sprint("FT.CREATE i", i, " SCHEMA t TAG"), i%3 == 0)
		change(fmt.Sprint("FT.ALIASUPDATE alias i", i), i%2 == 0)
	}
	for i := range 100 {
		if !core.HasIndexes(b) {
			t.Fatalf("the copy is empty after %d of 100 indexes were dropped", i)
		}
		change(fmt.Sprint("FT.DROPINDEX i", i), i%3 == 0)
	}
	if core.HasIndexes(b) {
		t.Error("the copy keeps a definition")
	}
}

// The matching documents are too large to keep in memory between the hops, so each shard loads most of them twice.
func TestLargeSearchOverShardsRespectsFreeMemory(t *testing.T) {
	tier.Medium(t)
	s := newShardedSearch(t)
	a, b, body := s.shardEngines[0], s.shardEngines[1], strings.Repeat("x", 1<<20)
	s.apply(a, (*engine.BatchWriter).Cut)
	s.want(a, 0, "FT.CREATE i SCHEMA n NUMERIC", "OK")
	s.beginMove(engine.PartOf(engine.SlotOf([]byte("b"))), b)
	s.endMove()
	key := func(i int) string { return fmt.Sprintf("{%c}%d", "aab"[i%3], i) }
	for i := range 27 {
		s.run(s.shardEngines[i%3/2], 0, append(words(fmt.Sprintf("HSET %s n %d body", key(i), i)), []byte(body+key(i))))
	}
	a.SetLimit(engine.MemoryLimit{Bytes: 1 << 20})
	search := func(count int) (v transcript.Value) {
		hop := engine.FirstHop(engine.Lookup([]byte("FT.SEARCH")))
		for _, e := range []*engine.Engine{a, b} {
			for e.Maintain(16) {
			}
			args := hop.Wrap(words(fmt.Sprint("FT.SEARCH i * SORTBY n RETURN 1 body LIMIT 0 ", count)))
			out, view := &streamedRecorder{transcript.Recorder{Version: 2}}, e.ReadView(0)
			view.View(0, engine.Lookup(args[0]), args, s.nowMs, out)
			view.Release()
			if v = out.Take()[0]; len(v.Elems) != 5 {
				break
			}
			hop = engine.Hop{Part: int(v.Elems[1].Int), State: v.Elems[4].Str}
		}
		return v
	}
	if v := search(27); !strings.Contains(string(v.Str), "too large to be joined") {
		t.Errorf("a full node has passed on 18 MiB: got %q and %d elements", v.Str, len(v.Elems))
	}
	v := search(15)
	if len(v.Elems) != 31 {
		t.Fatalf("got %q and %d elements", v.Str, len(v.Elems))
	}
	for i := range 15 {
		if string(v.Elems[1+2*i].Str) != key(i) || string(v.Elems[2+2*i].Elems[1].Str) != body+key(i) {
			t.Errorf("hit %d is not %s with its body", i, key(i))
		}
	}
}

// streamedRecorder makes a handler behave as it does for a streamed reply.
type streamedRecorder struct{ transcript.Recorder }

func (r *streamedRecorder) BulkInPieces(_ int, write func(emit func([]byte))) {
	var all []byte
	write(func(piece []byte) { all = append(all, piece...) })
	r.Bulk(all)
}

func (s *shardedSearch) aggregation() string {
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

// The shards store the documents in a different order than the reference engine, and slot ranges move while an
// aggregation passes from shard to shard.
func TestShardedAggregationsMatchSingleShard(t *testing.T) {
	const vector = " VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"
	for range core.Repeats(1, 20) {
		s, answered := newShardedSearch(t), 0
		s.compareReply("FT.CREATE h SCHEMA color TAG n NUMERIC text TEXT v"+vector, true)
		s.compareReply("FT.CREATE j ON JSON SCHEMA $.color AS color TAG SORTABLE $.n AS n NUMERIC "+
			"$.text AS text TEXT $.v[*] AS v"+vector, true)
		s.apply(s.shardEngines[0], (*engine.BatchWriter).Cut)
		for range 200 {
			s.writeDocument()
			line := s.aggregation()
			s.proto = 2 + s.rnd.IntN(2)
			s.compareReply(line, true)
			if len(s.run(s.reference, 0, words(line)).Elems) > 1 {
				answered++
			}
		}
		if answered < 40 {
			t.Errorf("only %d aggregations had rows", answered)
		}
	}
}

// With many documents, an aggregation reads them in keyspace order, and sorts them by prefixes of their values. The
// names share a long prefix to test that sort.
func TestAggregationOfManyDocuments(t *testing.T) {
	s := newShardedSearch(t)
	s.want(s.reference, 0, "FT.CREATE i PREFIX 2 doc:a doc:b SCHEMA name TAG n NUMERIC", "OK")
	s.want(s.reference, 0, "FT.CREATE a PREFIX 1 doc:a SCHEMA name TAG n NUMERIC", "OK")
	s.want(s.reference, 0, "SET doc:a-string x", "OK")
	var names []string
	var numbers []int
	for _, i := range s.rnd.Perm(1500) {
		name := fmt.Sprintf("Long-prefix-%d", i*7919)
		s.run(s.reference, 0, words(fmt.Sprintf("HSET doc:%c%d name %s n %d", "abc"[i%3], i, name, i-700)))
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
		for _, row := range s.run(s.reference, 0, words(`FT.AGGREGATE i "@n:[-600 inf]" `+steps)).Elems[1:] {
			got = append(got, string(row.Elems[1].Str))
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, want %v", steps, got, want)
		}
	}
	const sum = "FT.AGGREGATE a * GROUPBY 0 REDUCE COUNT_DISTINCT 1 name AS d REDUCE SUM 1 n AS s REDUCE COUNT 0 AS c"
	const want = `"d" => "500" 2# "s" => "24250" 3# "c" => "500"`
	s.want(s.reference, 0, sum, want)
	s.want(s.reference, 0, "HSET doc:a-failure name x n none", "2")
	s.want(s.reference, 0, sum, want)
}

func TestAggregationThatMultipliesEndsWithError(t *testing.T) {
	s := newShardedSearch(t)
	s.want(s.reference, 0, "FT.CREATE i SCHEMA t TEXT", "OK")
	s.want(s.reference, 0, "HSET k t fox", "1")
	doubling := `APPLY "format('%s%s', @t, @t)" AS t `
	s.want(s.reference, 0, "FT.AGGREGATE i * LOAD 1 t "+strings.Repeat(doubling, 60), "too many bytes for one row")
	s.want(s.reference, 0, "FT.AGGREGATE i * "+strings.Repeat("APPLY 1 AS x ", 1001), "is limited to 1000 steps")
}
