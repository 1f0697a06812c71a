package core

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/value"
)

// testLimit has a ceiling of 33.125 MiB.
var testLimit = MemoryLimit{Bytes: 1 << 20}

// applyWithLimit applies the batch that fill writes under a memory limit, and returns the replies.
func (n *node) applyWithLimit(limit MemoryLimit, fill func(b *BatchWriter)) string {
	n.t.Helper()
	return n.applyEntry(func(b *BatchWriter) {
		b.LimitMemory(limit)
		fill(b)
	})
}

func pipelineOf(lines ...string) func(b *BatchWriter) {
	return func(b *BatchWriter) {
		for _, line := range lines {
			b.Command(0, args(line))
		}
	}
}

func transactionOf(lines ...string) func(b *BatchWriter) {
	return func(b *BatchWriter) { b.Exec(0, nil, queuedOf(lines...)) }
}

func TestMemoryLimitIsEnforcedWithinAnEntry(t *testing.T) {
	t.Parallel()
	const oom, noRoom = "-" + string(errOOM), "-" + string(errNoRoom)
	set := func(key string) string { return "SET " + key + " " + strings.Repeat("x", 600<<10) }
	grow := func(key string, mb int) string { return fmt.Sprintf("SETRANGE %s %d x", key, mb<<20-1) }
	script := func(body string) func(b *BatchWriter) {
		return func(b *BatchWriter) { b.Command(0, evalOf(body)) }
	}
	writes := `for i = 1, %d do redis.pcall("SET", i, string.rep("x", 2^20)) end return 1`
	evicting := MemoryLimit{Bytes: testLimit.Bytes, Evicts: true}
	for _, tt := range []struct {
		name  string
		limit MemoryLimit
		fill  func(b *BatchWriter)
		want  string
		keys  int
	}{
		{"pipeline", testLimit, pipelineOf(set("a"), set("b"), set("c"), "DEL a", set("d")),
			"+OK +OK " + oom + " :1 +OK", 2},
		{"pipeline of a cache", evicting, pipelineOf(set("a"), set("b"), set("c")), "+OK +OK +OK", 3},
		{"multiplying command", testLimit, pipelineOf(grow("a", 40), grow("b", 2), grow("c", 2)),
			noRoom + " :2097152 " + oom, 1},
		{"multiplying commands of a cache", evicting, pipelineOf(grow("a", 20), grow("b", 20)),
			":20971520 " + noRoom, 1},
		{"transaction past the limit", testLimit, transactionOf(set("a"), set("b"), set("c"), grow("d", 2)),
			"*4 +OK +OK +OK :2097152", 4},
		{"transaction past the ceiling", testLimit, transactionOf("INCR n", grow("a", 20), grow("b", 20), "INCR m"),
			"-" + string(errDiscarded+errNoRoom), 0},
		{"transaction in full memory", testLimit, func(b *BatchWriter) {
			pipelineOf(grow("a", 2))(b)
			transactionOf("DEL a", "INCR n")(b)
		}, ":2097152 -" + string(errDiscarded+errOOM), 1},
		{"script past the limit", testLimit, script(fmt.Sprintf(writes, 5)), ":1", 5},
		{"script past the ceiling", testLimit, script(fmt.Sprintf(writes, 50)), "-" + string(errScriptNoRoom), 0},
		{"script that multiplies", testLimit,
			script(`redis.call("INCR", "n") redis.pcall("SETRANGE", "a", 5e7, "x") return 1`),
			"-" + string(errScriptNoRoom), 0},
		{"script in a transaction", testLimit, func(b *BatchWriter) {
			b.Exec(0, nil, append(queuedOf("INCR n"), Queued{Args: evalOf(fmt.Sprintf(writes, 50))}))
		}, "-" + string(errDiscarded+errNoRoom), 0},
	} {
		n := newVerdictNode(t, 0, constantVerdict(Keep))
		got := n.applyWithLimit(tt.limit, tt.fill)
		if keys := n.e.data.keyCount(0); got != tt.want || keys != tt.keys {
			t.Errorf("%s: %d keys, want %d\n got %.300s\nwant %s", tt.name, keys, tt.keys, got, tt.want)
		}
		replica := newVerdictNode(t, 1<<30, constantVerdict(Keep))
		if err := replica.e.Apply(n.log[0], NoClients); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(snapshotBytes(t, n.e), snapshotBytes(t, replica.e)) {
			t.Errorf("%s: a node without the client has another state", tt.name)
		}
	}
}

func TestScriptCannotAllocatePastTheCeiling(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 0, constantVerdict(Keep))
	for size, want := range map[int]string{20e6: ":20000000", 100e6: "not enough memory"} {
		got := n.applyWithLimit(testLimit, func(b *BatchWriter) {
			b.Command(0, evalOf(fmt.Sprintf(`return #string.rep("x", %d)`, size)))
		})
		if !strings.Contains(got, want) {
			t.Errorf("%d bytes: %s", size, got)
		}
	}
}

func TestOnceWriteIsRetryableAfterOOM(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 0, constantVerdict(Keep))
	once := "ONCE " + n.newSession() + "2 1 SETRANGE a 40000000 x"
	if got := n.applyWithLimit(testLimit, pipelineOf(once)); got != "-"+string(errNoRoom) {
		t.Errorf("with the limit: %s", got)
	}
	n.want(once, ":40000001")
	if got := n.applyWithLimit(testLimit, pipelineOf(once)); got != ":40000001" {
		t.Errorf("the kept reply in full memory: %s", got)
	}
}

// Temporary memory outside the data set counts toward the ceiling too: copies for a savepoint, for arguments and for
// change streams.
func TestTemporaryCopiesCountTowardMemoryCeiling(t *testing.T) {
	t.Parallel()
	limit := MemoryLimit{Bytes: 1 << 20, Evicts: true}
	const noRoom, aborted = "-" + string(errNoRoom), "-" + string(errDiscarded+errNoRoom)
	values, setbits, streams, longKeys := []string{}, []string{"COPY no other"}, []string{}, "MSET"
	for i := range 24 {
		values = append(values, fmt.Sprint("SETRANGE ", i, " 1000000 x"))
		setbits = append(setbits, fmt.Sprint("SETBIT ", i, " 0 1"))
		longKeys += fmt.Sprint(" ", i, strings.Repeat("k", 100_000), " v")
	}
	for i := range changeStreamsMax {
		streams = append(streams, fmt.Sprint("FOXTAIL CHANGES s", i, " MATCH *"))
	}
	script := func(body string) func(b *BatchWriter) { return func(b *BatchWriter) { b.Command(0, evalOf(body)) } }
	for _, tt := range []struct {
		name   string
		before []string
		fill   func(b *BatchWriter)
		want   string
	}{
		{"script that changes all values", values, script(`for i = 0, 23 do redis.call("SETBIT", i, 0, 1) end`),
			"-" + string(errScriptNoRoom)},
		{"script that deletes all values", values,
			script(`for i = 0, 23 do redis.call("DEL", i) end return redis.call("INCR", "n")`), ":1"},
		{"transaction that changes all values", values, transactionOf(setbits...), aborted},
		{"transaction that loads a script", nil, transactionOf("SCRIPT LOAD return", "SETRANGE a 50000000 x"), aborted},
		{"repeated argument", nil, script(`local t, s = {}, string.rep("x", 2^20)
			for i = 1, 100 do t[i] = s end return redis.call("EXISTS", unpack(t))`), "not enough memory"},
		{"change streams", streams, pipelineOf(longKeys), noRoom},
	} {
		n := newVerdictNode(t, 0, constantVerdict(Keep))
		n.applyEntry(pipelineOf(append(tt.before, "SET k v")...))
		if got := n.applyWithLimit(limit, tt.fill); !strings.Contains(got, tt.want) {
			t.Errorf("%s:\n got %.200s\nwant %s", tt.name, got, tt.want)
		}
	}
}

func TestCacheOfProgramsIsBounded(t *testing.T) {
	n := newNode(t)
	before := liveHeap()
	for i := range 8 {
		n.do(evalOf(fmt.Sprint("local a = ", i, strings.Repeat(" a=a+1", 20_000))))
	}
	if grown := liveHeap() - before; grown > programBytesMax*5/4 {
		t.Errorf("eight scripts of 120 kB take %d MB", grown>>20)
	}
	runtime.KeepAlive(n)
}

// encodingCommands are commands that reach each encoding of each type. See randomEncodingCommand for the placeholders.
var encodingCommands = []string{
	"SET s# $", "APPEND s# $", "SETRANGE s# %000 $", "INCR s#", "PFADD p# @ @ @", "PEXPIRE ?# %0", "PERSIST ?#",
	"RENAME ?# ?#", "COPY ?# ?# REPLACE", "MOVE ?# 1", "DEL ?#",
	"HSET h# @ $ @ $ @ $", "HDEL h# @ @", "HPEXPIRE h# %0 FIELDS 2 @ @", "HPERSIST h# FIELDS 1 @", "HINCRBY h# @ %",
	"SADD e# @ @ @ $", "SADD e# % %", "SREM e# @ % @", "SPOP e# 2", "SMOVE e# e# @", "SUNIONSTORE e# e# e#",
	"SPEXPIRE e# %0 MEMBERS 2 @ @",
	"ZADD z# % @ %.5 @ % $", "ZREM z# @ @", "ZPOPMIN z#", "ZUNIONSTORE z# 2 z# z#", "ZREMRANGEBYRANK z# 1 3",
	"RPUSH l# $ @ $ @", "LPUSH l# $ @", "LPOP l# 2", "LMOVE l# l# LEFT RIGHT", "LREM l# 0 @", "LSET l# 2 $",
	"LINSERT l# BEFORE @ $", "LTRIM l# 1 -2",
	"XADD x# * @ $", "XADD x# * f $", "XADD x# MAXLEN 9 * f $", "XADD x# IDMP @ @ * f $", "XCFGSET x# IDMP-DURATION 1",
	"XGROUP CREATE x# g# 0 MKSTREAM", "XREADGROUP GROUP g# @ COUNT 3 STREAMS x# >", "XAUTOCLAIM x# g# @ 0 0 COUNT 2",
	"XREADGROUP GROUP g# @ COUNT 1 STREAMS x0 x1 > >", "XACK x# g# &", "XDEL x# &", "XACKDEL x# g# DELREF IDS 1 &",
	"XNACK x# g# FAIL IDS 1 &", "XGROUP DELCONSUMER x# g# @", "XGROUP DESTROY x# g#", "XTRIM x# MAXLEN 4 DELREF",
	`JSON.SET j# $$ {"a":[1,2.50],"s":"","n":1} NX`, `JSON.SET j# $$.@ "$"`, `JSON.ARRAPPEND j# $$.a "$" % {"@":-%e1}`,
	`JSON.STRAPPEND j# $$.s "\n$"`, `JSON.STRAPPEND j# $$..* "@"`, "JSON.DEL j# $$.@", "JSON.ARRPOP j# $$.a 1",
	"JSON.NUMMULTBY j# $$.n 1%.5", "JSON.ARRTRIM j# $$.a 1 %", `JSON.MERGE j# $$ {"@":null,"@":{"@":"$"}}`,
	"VADD v# VALUES 3 % % -% @", `VADD v# VALUES 3 % -% % @ SETATTR {"@":"$","n":%,"l":[%,"@"]}`, "VREM v# @",
	"VREM v# @",
	`VSETATTR v# @ {"n":%,"@":"@"}`, "VADD r# REDUCE 2 VALUES 4 % % % % $ NOQUANT", "VADD b# VALUES 2 % -% @ BIN",
	"BF.INSERT f# CAPACITY 2 ITEMS @ $ %", "BF.ADD f# @",
	"FT.SUGADD u# @ % INCR PAYLOAD $", "FT.SUGADD u# @ %", "FT.SUGDEL u# @",
	"FOXTAIL CHANGES log MATCH [sj]* MAXLEN 20",
}

// randomEncodingCommand returns a random command from encodingCommands, with its placeholders filled in: # is a key's
// number, ? the letter of a type, % a number, @ a name, $ a value of any length, & the ID of a recent stream entry, and
// $$ the root of a JSON document.
func randomEncodingCommand(r *rand.Rand, nowMs int64) [][]byte {
	var line strings.Builder
	form := strings.ReplaceAll(encodingCommands[r.IntN(len(encodingCommands))], "$$", "\x00")
	for _, c := range form {
		switch c {
		case '#':
			fmt.Fprint(&line, r.IntN(2))
		case '?':
			line.WriteByte("shezlxjvqqqq"[r.IntN(12)])
		case '%':
			fmt.Fprint(&line, 1+r.IntN(90))
		case '@':
			fmt.Fprint(&line, "m", r.IntN(24))
		case '$':
			line.WriteString(strings.Repeat("v", 1+r.IntN([]int{8, 8, 80, 2000}[r.IntN(4)])))
		case '&':
			fmt.Fprint(&line, nowMs-int64(r.IntN(8))*10, "-0")
		case 0:
			line.WriteByte('$')
		default:
			line.WriteRune(c)
		}
	}
	return args(line.String())
}

// sizesOf returns the size of each key, after it has checked that DataBytes is their sum.
func sizesOf(t *testing.T, e *Engine) string {
	t.Helper()
	var sizes strings.Builder
	for db := range e.data.dbs {
		space, sum := e.data.dbs[db].space, 0
		if space == nil {
			continue
		}
		space.Range(nil, nil, false, func(rec Record) bool {
			sum += rec.Size()
			fmt.Fprintf(&sizes, "%d %q: %d\n", db, rec.Key(), rec.Size())
			return true
		})
		if sum != space.DataBytes() {
			t.Fatalf("after entry %d, database %d counts %d bytes, and its keys have %d", e.Applied(), db,
				space.DataBytes(), sum)
		}
	}
	return sizes.String()
}

// Accounted memory decides whether a write in a log entry gets -OOM, so all nodes must compute the same figure. The
// figure must not depend on restores, snapshots, savepoints, or on when a node queries it.
func TestAccountedMemoryDependsOnlyOnState(t *testing.T) {
	t.Parallel()
	limits := value.DefaultLimits()
	limits.HashMaxListpackEntries, limits.SetMaxListpackEntries, limits.SetMaxIntsetEntries = 8, 8, 8
	limits.ZsetMaxListpackEntries, limits.ListMaxListpackSize, limits.StreamNodeMaxEntries = 8, 6, 4
	opt := Options{HashSeed: [4]uint64{1, 2, 3, 4}, Encoding: limits, LinksFrom: 8, LinkSteps: 4}
	r, all, a, b := testRand(t), Commands(), newNode(t), New(opt)
	a.e = New(opt)
	for i := range iterations(tier.Sample(200, 600), 100_000) {
		if job := a.e.Links.NextJob(); job != nil && r.IntN(2) == 0 {
			a.batch.Links(job, job.Work())
		}
		for range 1 + r.IntN(20) {
			a.batch.Command(0, randomEncodingCommand(r, a.nowMs))
		}
		if r.IntN(8) == 0 {
			a.batch.Command(r.IntN(2), undoableChange(r, all))
		}
		a.nowMs += 10
		a.log, a.reply.out = nil, nil
		a.apply()
		applyWithOpenSnapshots(t, r, b, a.log[0])
		if got, want := sizesOf(t, b), sizesOf(t, a.e); got != want {
			t.Fatalf("the sizes differ after entry %d:\n%s\n%s", i+1, got, want)
		}
		if r.IntN(10) == 0 {
			var err error
			if b, err = Restore(opt, bytes.NewReader(snapshotBytes(t, b))); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// applyWithOpenSnapshots applies an entry while snapshots and savepoints are open, and reads the memory statistics at
// each yield.
func applyWithOpenSnapshots(t *testing.T, r *rand.Rand, e *Engine, entry Entry) {
	if r.IntN(3) == 0 {
		defer e.Snapshot().Release()
	}
	e.OnPause(1, func(bool) { e.Stats() })
	var p *savepoint
	before := func(op int) {
		if p != nil && (op < 0 || r.IntN(3) == 0) {
			p.release()
			p = nil
		}
		if p == nil && op >= 0 && r.IntN(3) == 0 {
			p = e.takeSavepoint()
		}
	}
	if err := e.Apply(entry, hookSink{oneReply{Discard}, before}); err != nil {
		t.Fatal(err)
	}
}

func TestHugePhraseInATransactionIsRefusedUnderAMemoryLimit(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.applyWithLimit(testLimit, pipelineOf("DEL a", "FT.CREATE i SCHEMA t TEXT"))
	for words, want := range map[int]string{1000: "*1 *1 :0", 100_000: "*1 -" + string(errNoRoom)} {
		search := append(args("FT.SEARCH i"), []byte(`"`+strings.Repeat("b ", words)+`"`))
		got := n.applyWithLimit(testLimit, func(b *BatchWriter) { b.Exec(0, nil, []Queued{{Args: search}}) })
		if got != want {
			t.Errorf("%d words: got %q, want %q", words, got, want)
		}
	}
}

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
		if got := n.applyWithLimit(limit, transactionOf("INCR n", test[0])); !strings.Contains(got, test[1]) {
			t.Errorf("a transaction replies %q, not %q", got, test[1])
		}
	}
	n.want(groups, "*1 :90000")
}
