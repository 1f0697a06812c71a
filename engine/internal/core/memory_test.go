package core

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// testLimit has a ceiling of 33.125 MiB.
var testLimit = MemoryLimit{Bytes: 1 << 20}

// limited applies one entry with a memory limit.
func (n *node) limited(limit MemoryLimit, fill func(b *BatchWriter)) string {
	n.t.Helper()
	return n.entry(func(b *BatchWriter) {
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
		n := newJudged(t, 0, always(Keep))
		got := n.limited(tt.limit, tt.fill)
		if keys := n.e.data.lenOf(0); got != tt.want || keys != tt.keys {
			t.Errorf("%s: %d keys, want %d\n got %.300s\nwant %s", tt.name, keys, tt.keys, got, tt.want)
		}
		replica := newJudged(t, 1<<30, always(Keep))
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
	n := newJudged(t, 0, always(Keep))
	for size, want := range map[int]string{20e6: ":20000000", 100e6: "not enough memory"} {
		got := n.limited(testLimit, func(b *BatchWriter) {
			b.Command(0, evalOf(fmt.Sprintf(`return #string.rep("x", %d)`, size)))
		})
		if !strings.Contains(got, want) {
			t.Errorf("%d bytes: %s", size, got)
		}
	}
}

func TestOnceWriteIsRetryableAfterOOM(t *testing.T) {
	t.Parallel()
	n := newJudged(t, 0, always(Keep))
	once := "ONCE " + n.newSession() + "2 1 SETRANGE a 40000000 x"
	if got := n.limited(testLimit, pipelineOf(once)); got != "-"+string(errNoRoom) {
		t.Errorf("with the limit: %s", got)
	}
	n.want(once, ":40000001")
	if got := n.limited(testLimit, pipelineOf(once)); got != ":40000001" {
		t.Errorf("the kept reply in full memory: %s", got)
	}
}

// Memory that is not in the data set counts too: copies for a savepoint, for arguments and for change streams.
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
		n := newJudged(t, 0, always(Keep))
		n.entry(pipelineOf(append(tt.before, "SET k v")...))
		if got := n.limited(limit, tt.fill); !strings.Contains(got, tt.want) {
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
