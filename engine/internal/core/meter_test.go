package core

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/redisversion"
	"github.com/laurocaetano/foxtail/engine/value"
)

// verdictNode is a node for which the test decides whether long commands and scripts are kept or killed.
type verdictNode struct {
	*node
	verdictRequests []LongScript
}

// newVerdictNode returns a node on which work counts as long above 50,000 steps. The verdict (keep or kill) arrives
// after the engine has asked for it asks times, or when the work ends.
func newVerdictNode(t *testing.T, asks int, verdict func(s LongScript) Verdict) *verdictNode {
	n, left := &verdictNode{node: newNode(t)}, 0
	n.e.OnPause(64, func(bool) {})
	n.e.OnLong(50_000, func(s LongScript, ended bool) Verdict {
		if !slices.Contains(n.verdictRequests, s) {
			n.verdictRequests, left = append(n.verdictRequests, s), asks
		}
		left--
		if left >= 0 && !ended {
			return Undecided
		}
		return verdict(s)
	})
	return n
}

// applyEntry applies one entry, and returns its replies on one line.
func (n *node) applyEntry(fill func(b *BatchWriter)) string {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	fill(&n.batch)
	n.apply()
	return strings.TrimSpace(strings.ReplaceAll(string(n.reply.out), "\r\n", " "))
}

func queuedOf(lines ...string) (queued []Queued) {
	for _, line := range lines {
		queued = append(queued, Queued{Args: args(line)})
	}
	return queued
}

func evalOf(script string) [][]byte { return [][]byte{[]byte("EVAL"), []byte(script), []byte("0")} }

// fillForMeter stores a set of 3,000 members, 1,000 indexed documents, and a key that is about to expire.
func fillForMeter(n *node) {
	n.applyEntry(func(b *BatchWriter) {
		b.Command(0, args("FT.CREATE i PREFIX 1 d SCHEMA t TEXT NOSTEM"))
		for i := range 3000 {
			b.Command(0, args(fmt.Sprintf("SADD s member%d", i)))
		}
		for i := range 1000 {
			b.Command(0, args(fmt.Sprintf("HSET d%d t word%d", i, i)))
		}
		b.Command(0, args("SET old x"))
	})
}

var (
	costlyWrite = "ZUNIONSTORE old 20" + strings.Repeat(" s", 20)
	costlyQuery = "FT.SEARCH i %%%wqqqq1%%%|%%%wqqqq2%%%|%%%wqqqq3%%%|word7 LIMIT 0 0"
)

func constantVerdict(v Verdict) func(LongScript) Verdict {
	return func(LongScript) Verdict { return v }
}

// Nodes learn at different times whether a long command is kept or killed. The result must depend only on that verdict,
// and not on when it arrives (invariant W2).
func TestLongCommandResultIsIndependentOfVerdictTiming(t *testing.T) {
	t.Parallel()
	const killed, timedOut = "-" + string(errKilled), "-" + string(errTimeout)
	inExec := func(line string) func(b *BatchWriter) {
		return func(b *BatchWriter) { b.Exec(0, nil, queuedOf("INCR n", line, "TYPE old", "INCR n")) }
	}
	queryInScript := func(b *BatchWriter) {
		words := `"` + strings.ReplaceAll(costlyQuery, " ", `","`) + `"`
		b.Command(0, evalOf(`redis.call("INCR", "n") local r = redis.pcall(`+words+`)
			return {r.err or "found", redis.call("INCR", "n")}`))
	}
	queriesTimeOut := func(s LongScript) Verdict { return map[bool]Verdict{true: Timeout, false: Keep}[s.Query > 0] }
	for _, tt := range []struct {
		name    string
		fill    func(b *BatchWriter)
		verdict func(LongScript) Verdict
		want    string
	}{
		{"write kept", inExec(costlyWrite), constantVerdict(Keep), "*4 :1 :3000 +zset :2"},
		{"write killed", inExec(costlyWrite), constantVerdict(Kill), "*4 :1 " + killed + " +string :2"},
		{"query timed out", inExec(costlyQuery), constantVerdict(Timeout), "*4 :1 " + timedOut + " +string :2"},
		{"query killed", inExec(costlyQuery), constantVerdict(Kill), "*4 :1 " + killed + " +string :2"},
		{"query of a script kept", queryInScript, constantVerdict(Keep), "*2 $5 found :2"},
		{"query of a script timed out", queryInScript, queriesTimeOut, "*2 $25 Timeout limit was reached :2"},
		{"script killed in its query", queryInScript, constantVerdict(Kill),
			"-ERR Script killed by user with SCRIPT KILL."},
		{"rest killed", func(b *BatchWriter) {
			b.Exec(0, nil, queuedOf(costlyWrite, "SUNIONSTORE u s", "INCR n"))
			b.Command(0, evalOf("return 1"))
		}, constantVerdict(KillRest), "*3 " + killed + " " + killed + " :1 " + killed},
	} {
		var first []byte
		for _, asks := range []int{0, 3, 1 << 30} {
			n := newVerdictNode(t, asks, tt.verdict)
			fillForMeter(n.node)
			if got := n.applyEntry(tt.fill); got != tt.want || len(n.verdictRequests) == 0 {
				t.Errorf("%s, after %d questions about %v:\n got %s\nwant %s", tt.name, asks, n.verdictRequests, got,
					tt.want)
			}
			state := snapshotBytes(t, n.e)
			if first == nil {
				first = state
			} else if !bytes.Equal(state, first) {
				t.Errorf("%s: the state differs when the verdict arrives after %d questions", tt.name, asks)
			}
			if err := n.e.CheckIndexes(); err != nil {
				t.Errorf("%s: %v", tt.name, err)
			}
		}
	}
}

// The costs of cheap commands add up within one log entry until they need a verdict. The sum starts at zero in each
// entry.
func TestMeteredWorkAccumulatesWithinAnEntry(t *testing.T) {
	t.Parallel()
	for _, command := range [][][]byte{args("SUNIONSTORE u s"), evalOf("for i = 1, 5000 do end")} {
		n := newVerdictNode(t, 0, constantVerdict(Keep))
		fillForMeter(n.node)
		for range 30 {
			n.do(command)
		}
		if len(n.verdictRequests) != 0 {
			t.Errorf("%s: single commands need verdicts: %v", command[0], n.verdictRequests)
		}
		n.applyEntry(func(b *BatchWriter) {
			for range 30 {
				b.Command(0, command)
			}
		})
		if len(n.verdictRequests) == 0 || len(n.verdictRequests) > 15 {
			t.Errorf("%s: 30 commands in one entry need %d verdicts", command[0], len(n.verdictRequests))
		}
	}
}

func TestEntriesOfLevel4NeedNoVerdictOnCommands(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 0, constantVerdict(Kill))
	got := n.applyEntry(func(b *BatchWriter) {
		for i := range 3000 {
			b.Command(0, args(fmt.Sprintf("SADD s member%d", i)))
		}
		b.Command(0, args(costlyWrite))
		b.SetLevel(4)
	})
	if !strings.HasSuffix(got, ":1 :3000") || len(n.verdictRequests) != 0 {
		t.Errorf("the replies end with %q, after questions about %v", got[len(got)-20:], n.verdictRequests)
	}
}

// While a command can still be killed, its reply is buffered. If the reply outgrows that buffer, the command waits for
// its verdict, and a kept command then sends the complete reply.
func TestLargeReplyWaitsForVerdictAndIsComplete(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for verdict, want := range map[Verdict]int{Keep: 3000, Kill: 0} {
		n := newVerdictNode(t, 1<<30, constantVerdict(verdict))
		fillForMeter(n.node)
		n.do(args("SET v " + strings.Repeat("x", 2000)))
		n.applyEntry(func(b *BatchWriter) {
			for i := range 3000 {
				b.Command(0, args(fmt.Sprintf("COPY v vmember%d", i)))
			}
		})
		got := n.applyEntry(func(b *BatchWriter) {
			b.Exec(0, nil, queuedOf("SORT_RO s BY nosort GET v*"+strings.Repeat(" LIMIT 0 3000", 10)))
		})
		if values := strings.Count(got, "x") / 2000; values != want || len(n.verdictRequests) != 1 {
			t.Errorf("verdict %d: %d values, want %d; questions: %v", verdict, values, want, n.verdictRequests)
		}
	}
}

// A long command's reply is buffered until the verdict. The entry must also yield while it copies that buffer to the
// client.
func TestSendingABufferedReplyYields(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 1<<30, constantVerdict(Keep))
	fillForMeter(n.node)
	passed, longest := 0, 0
	look := func(bool) { passed, longest = len(n.reply.out), max(longest, len(n.reply.out)-passed) }
	n.e.OnPause(64, look)
	got := n.applyEntry(func(b *BatchWriter) {
		b.Exec(0, nil, queuedOf("SORT_RO s BY nosort"+strings.Repeat(" GET #", 50)))
	})
	look(true)
	if members := strings.Count(got, "member"); members != 50*3000 || len(n.verdictRequests) != 1 ||
		longest > 2*heldReplyPart {
		t.Errorf("%d members, %d bytes without a yield; questions: %v", members, longest, n.verdictRequests)
	}
}

func TestOnceCommandIsRetryableAfterKill(t *testing.T) {
	t.Parallel()
	verdict := Kill
	n := newVerdictNode(t, 0, func(LongScript) Verdict { return verdict })
	fillForMeter(n.node)
	once := "ONCE " + n.newSession() + "2 1 " + costlyWrite
	n.want(once, "-"+string(errKilled))
	verdict = Keep
	n.want(once, ":3000")
	verdict = Kill
	n.want(once, ":3000")
}

// A read-only script cannot yield on the event loop, so a script that calls an expensive command must run through the
// log.
func TestExpensiveReadOnlyScriptGoesThroughLog(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 0, constantVerdict(Keep))
	fillForMeter(n.node)
	for keys, want := range map[int]bool{1: true, 100: false} {
		script := `return redis.call("SUNIONCARD", ` + fmt.Sprint(keys) + strings.Repeat(`, "s"`, keys) + `)`
		a := [][]byte{[]byte("EVAL_RO"), []byte(script), []byte("0")}
		n.reply.out = n.reply.out[:0]
		if done := n.e.View(0, Lookup(a[0]), a, n.nowMs, &n.reply, 0); done != want || !done && len(n.reply.out) > 0 {
			t.Errorf("%d keys: done is %v, with the reply %q", keys, done, n.reply.out)
		}
	}
}

func TestFirstVerdictCounts(t *testing.T) {
	var vs Verdicts
	note := func(s LongScript, v Verdict) {
		var b BatchWriter
		b.Decide(s, v)
		vs.Note(b.Bytes())
	}
	note(LongScript{Entry: 7}, Keep)
	note(LongScript{Entry: 7}, Kill)
	note(LongScript{Entry: 7, N: 1, Query: 1}, Timeout)
	note(LongScript{Entry: 7, N: 1}, Kill)
	note(LongScript{Entry: 7, N: 1, Query: 2}, Keep)
	note(RestOf(7), KillRest)
	note(LongScript{Entry: 7, N: 2}, Keep)
	for s, want := range map[LongScript]Verdict{
		{Entry: 7}: Keep, {Entry: 7, N: 1, Query: 1}: Timeout, {Entry: 7, N: 1, Query: 2}: Kill,
		{Entry: 7, N: 2}: KillRest, {Entry: 7, N: 3, Query: 1}: KillRest, {Entry: 8}: Undecided,
	} {
		if got := vs.Of(s); got != want {
			t.Errorf("%v has the verdict %d, want %d", s, got, want)
		}
	}
	vs.Forget(7)
	if vs.Of(LongScript{Entry: 7}) != Undecided || vs.Final(LongScript{Entry: 7}, true) != Keep {
		t.Error("a verdict is still known after Forget")
	}
}

func TestVerdictEndsIndexMaintenance(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	const indexes = 200
	pauses := map[Verdict]int{}
	for _, v := range []Verdict{Kill, Keep} {
		n := newVerdictNode(t, 20, constantVerdict(v))
		n.applyEntry(func(b *BatchWriter) {
			for i := range indexes {
				b.Command(0, args(fmt.Sprintf("FT.CREATE i%d PREFIX 1 d SCHEMA t TEXT", i)))
			}
			b.Command(0, args("HSET d1 t old"))
		})
		n.e.OnPause(64, func(bool) { pauses[v]++ })
		text := append(bytes.Repeat([]byte("a "), 20_000), "new"...)
		n.applyEntry(func(b *BatchWriter) { b.Command(0, append(args("HSET d1 t"), text)) })
		for _, i := range []int{0, indexes - 1} {
			query := fmt.Sprintf("FT.SEARCH i%d %s NOCONTENT", i, map[Verdict]string{Kill: "old", Keep: "new"}[v])
			if got := n.applyEntry(func(b *BatchWriter) { b.Command(0, args(query)) }); got != "*2 :1 $2 d1" {
				t.Errorf("after verdict %v, %s replies %s", v, query, got)
			}
		}
	}
	if pauses[Kill] == 0 || pauses[Kill]*4 > pauses[Keep] {
		t.Errorf("the killed write yielded %d times, and the whole write %d times", pauses[Kill], pauses[Keep])
	}
}

// The index updates that a script's writes cause must count against the script's budget, because a script cannot be
// killed before it has spent that budget.
func TestIndexUpdatesCountAgainstScriptBudget(t *testing.T) {
	t.Parallel()
	const script = "for i = 1, 50 do redis.call('hset', KEYS[1], 't', ARGV[1]) redis.call('del', KEYS[1]) end return 1"
	const killed = "-ERR Script killed by user with SCRIPT KILL."
	var wide string
	for i := range 100 {
		wide += fmt.Sprintf(" f%d TAG", i)
	}
	for name, tc := range map[string]struct {
		level, indexes           int
		fields, key, value, want string
	}{
		"one index":       {5, 1, "", "d", "v", ":1"},
		"many indexes":    {5, 20, "", "d", "v", killed},
		"long text":       {5, 1, "", "d", strings.Repeat("word ", 100), killed},
		"wide schema":     {5, 1, wide, "d", "v", killed},
		"key not covered": {5, 20, wide, "other", "v", ":1"},
		"level 4":         {4, 20, "", "d", "v", ":1"},
	} {
		n := newVerdictNode(t, 0, constantVerdict(Kill))
		got := n.applyEntry(func(b *BatchWriter) {
			for i := range tc.indexes {
				b.Command(0, args(fmt.Sprintf("FT.CREATE i%d PREFIX 1 d SCHEMA t TEXT%s", i, tc.fields)))
			}
			b.Command(0, [][]byte{[]byte("EVAL"), []byte(script), []byte("1"), []byte(tc.key), []byte(tc.value)})
			b.SetLevel(tc.level)
		})
		if want := strings.Repeat("+OK ", tc.indexes) + tc.want; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// One entry removes only a limited number of expired fields. A write to their hash removes the rest, and yields.
func TestWriteYieldsWhileItRemovesExpiredFields(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const fields = 200_000
	n, set := newNode(t), args(fmt.Sprint("HSETEX h PX 10 FIELDS ", fields))
	for i := range fields {
		set = append(set, fmt.Append(nil, i), []byte("v"))
	}
	if got := n.applyEntry(func(b *BatchWriter) { b.Command(0, set) }); got != ":1" {
		t.Fatalf("HSETEX replies %q", got)
	}
	n.do(args("HSET h lasting v")) // A hash without a live field would be deleted in constant time.
	n.nowMs += 1000
	pauses := 0
	n.e.OnPause(ShortRead, func(bool) { pauses++ })
	if got := n.do(args("HSET h 1 v")); got != ":1\r\n" || pauses < fields/ShortRead {
		t.Errorf("HSET replies %q after %d pauses", got, pauses)
	}
}

func TestTransactionOfSlowFloatsCanBeKilled(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for _, line := range []string{"INCRBYFLOAT a 1e-4900", "HINCRBYFLOAT h f 1e-4900"} {
		n := newVerdictNode(t, 0, constantVerdict(KillRest))
		pauses := 0
		n.e.OnPause(256, func(bool) { pauses++ })
		got := n.applyEntry(transactionOf(slices.Repeat([]string{line}, 100)...))
		if killed := strings.Count(got, string(errKilled)); killed != 88 || pauses < 12 {
			t.Errorf("%s: %d of 100 commands were killed, after %d pauses", line, killed, pauses)
		}
	}
}

// Sending a whole vector set to a Redis replica requires building its graph, which takes far longer than the command
// itself. So the command must be killable during that build.
func TestVerdictEndsGraphBuildForReplicas(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	const never, older = 1 << 30, feature.ReplicaGraphPrice - 1
	filled := func(level int, wish FeedWish, asks int) *verdictNode {
		n := newVerdictNode(t, asks, constantVerdict(Kill))
		n.applyEntry(func(b *BatchWriter) {
			b.Feed(wish)
			for i := range 700 {
				b.Command(0, args(fmt.Sprintf("VADD k VALUES 2 %d %d e%d", i%31+1, i%29, i)))
			}
			b.SetLevel(level)
		})
		return n
	}
	payload := string(value.AppendRDBVectorSet(nil, vectorSetIn(filled(Level, FeedOn, 0).node, "k"), false, nil))

	for _, tt := range []struct {
		command []string
		success string
	}{
		{[]string{"MOVE", "k", "1"}, ":1\r\n"},
		{[]string{"COPY", "k", "k", "DB", "1"}, ":1\r\n"},
		{[]string{"RESTORE", "k", "0", payload, "REPLACE"}, "+OK\r\n"},
	} {
		t.Run(tt.command[0], func(t *testing.T) {
			kill := func(asks int) (yields int, state []byte) {
				n := filled(Level, FeedOn, asks)
				n.e.OnPause(64, func(bool) { yields++ })
				offset := n.e.FeedLog().Last()
				if got := n.atLevel(Level, tt.command...); got != "-"+string(errKilled)+"\r\n" {
					t.Errorf("the killed command replies %q", got)
				}
				if sent := n.e.FeedLog().Last() - offset; sent != 0 {
					t.Errorf("replicas get %d bytes of the killed command", sent)
				}
				return yields, snapshotBytes(t, n.e)
			}

			earlyYields, earlyState := kill(20)
			lateYields, lateState := kill(never)
			if earlyYields > lateYields/4 {
				t.Errorf("an early verdict ends the command after %d of %d yields", earlyYields, lateYields)
			}
			if !bytes.Equal(earlyState, lateState) {
				t.Error("the state depends on when the verdict arrives")
			}
			if got := filled(Level, FeedMove, 0).atLevel(Level, tt.command...); got != tt.success {
				t.Errorf("a stream for another shard needs no graph, but the command replies %q", got)
			}
			if got := filled(older, FeedOn, 0).atLevel(older, tt.command...); got != tt.success {
				t.Errorf("an older log has no verdict on the command, but the command replies %q", got)
			}
		})
	}
}

func TestInsertOfManyJSONElementsCanBeKilled(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ level, arrays, values, wantLen int }{
		{feature.JSONInsertPrice, 2, 1000, 1},
		{feature.JSONInsertPrice, 1000, 2, 1},
		{feature.JSONInsertPrice - 1, 2, 1000, 1001}, // At the older level, the command cannot be killed.
	} {
		n := newVerdictNode(t, 3, constantVerdict(Kill))
		n.atLevel(tt.level, "JSON.SET", "k", "$", "[[0]"+strings.Repeat(",[0]", tt.arrays-1)+"]")
		n.atLevel(tt.level, strings.Fields("JSON.ARRINSERT k $[*] 0"+strings.Repeat(" 1", tt.values))...)
		n.want("JSON.ARRLEN k $[-1]", fmt.Sprintf("*1 :%d", tt.wantLen))
	}
}

// An old Redis replica is disconnected before a write that needs a newer Redis version. A write that was rolled back
// must not have that effect.
func TestKilledScriptDoesNotRaiseTheRedisVersionForReplicas(t *testing.T) {
	t.Parallel()
	n := newVerdictNode(t, 0, constantVerdict(Kill))
	n.applyEntry(func(b *BatchWriter) { b.Feed(FeedOn) })
	n.want("HSET h f v", ":1")
	offset := n.e.FeedLog().Last()

	script := evalOf(`redis.call("HEXPIRE", "h", 100, "FIELDS", 1, "f") while true do end`)
	got := n.applyEntry(func(b *BatchWriter) { b.Exec(0, nil, []Queued{{Args: script}, {Args: args("SET a 1")}}) })
	if !strings.Contains(got, "Script killed") {
		t.Fatalf("the transaction replies %q", got)
	}
	if version := n.e.FeedLog().Versions.After(offset); version != redisversion.Redis70 {
		t.Errorf("replicas need the RDB version %d, want %d", version, redisversion.Redis70)
	}
}
