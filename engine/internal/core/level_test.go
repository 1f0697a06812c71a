package core

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// An older version must refuse a log entry or a snapshot of a feature level that it does not know, with an error that
// explains the reason.
func TestOlderVersionStopsAtUnknownFeatureLevel(t *testing.T) {
	var b BatchWriter
	b.Command(0, args("SET a 1"))
	b.SetLevel(3)
	entry := Entry{Index: 1, Data: b.Bytes()}
	const reason = "its level is 3, and this version of the program knows 2: install the newer one again"
	if err := New(Options{Level: 2}).Apply(entry, oneReply{Discard}); !errors.Is(err, ErrBatch) ||
		!strings.Contains(err.Error(), reason) {
		t.Errorf("the entry: %v", err)
	}
	newer := New(Options{Level: 3})
	if err := newer.Apply(entry, oneReply{Discard}); err != nil {
		t.Fatal(err)
	}
	data := snapshotBytes(t, newer)
	if _, err := Restore(Options{Level: 2}, bytes.NewReader(data)); !errors.Is(err, ErrSnapshot) ||
		!strings.Contains(err.Error(), reason) {
		t.Errorf("the snapshot: %v", err)
	}
	if again, err := Restore(Options{Level: 3}, bytes.NewReader(data)); err != nil || again.entry.level != 3 {
		t.Errorf("the snapshot, with the newer version: %v", err)
	}
}

// A new command, or a changed result, takes effect only once the log has reached its feature level. The same holds
// inside transactions and scripts.
func TestNewCommandRequiresItsFeatureLevel(t *testing.T) {
	n := newNode(t)
	apply := func(level int, data []byte) string {
		n.reply.out = nil
		data[0] = byte(level)
		if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, Data: data}, oneReply{&n.reply}); err != nil {
			t.Fatal(err)
		}
		return string(n.reply.out)
	}
	del := args("DELIFEQ k v")
	number := [][]byte{[]byte("EVAL"), []byte("return redis.call('ECHO', 0.1)"), []byte("0")}
	script := [][]byte{[]byte("EVAL"), []byte("return redis.call('DELIFEQ', KEYS[1], 'v')"), []byte("1"), []byte("k")}
	for _, test := range []struct {
		level int
		args  [][]byte
		want  string
	}{
		{1, del, "-ERR unknown command 'DELIFEQ', with args beginning with: 'k' 'v' \r\n"},
		{1, script, "-ERR Unknown Redis command called from script"},
		{1, number, "$19\r\n0.10000000000000001"},
		{2, del, ":0\r\n"},
		{2, number, "$3\r\n0.1"},
		{1, script, ":0\r\n"}, // The proposing node did not know yet that the level had risen.
	} {
		var single, multi BatchWriter
		single.Command(0, test.args)
		multi.Exec(0, nil, []Queued{{Args: test.args}})
		if got := apply(test.level, single.Bytes()); !strings.HasPrefix(got, test.want) {
			t.Errorf("level %d: %s: %q, want %q", test.level, test.args[0], got, test.want)
		}
		if got := apply(test.level, multi.Bytes()); !strings.HasPrefix(got, "*1\r\n"+test.want) {
			t.Errorf("level %d: %s in MULTI: %q, want %q", test.level, test.args[0], got, test.want)
		}
	}
}

// atLevel applies a command in a batch of the given feature level, and returns the reply.
func (n *node) atLevel(level int, words ...string) string {
	var b BatchWriter
	var command [][]byte
	for _, w := range words {
		command = append(command, []byte(w))
	}
	b.Command(0, command)
	b.SetLevel(level)
	n.reply.out = nil
	entry := Entry{Index: n.e.Applied() + 1, UnixMs: n.nowMs, Data: b.Bytes()}
	if err := n.e.Apply(entry, oneReply{&n.reply}); err != nil {
		n.t.Fatal(err)
	}
	return string(n.reply.out)
}

func TestLevel4OptionsAreRejectedAtLowerLevels(t *testing.T) {
	for line, old := range map[string]string{
		"SISMEMBER s a XX":            "-ERR wrong number of arguments for 'sismember' command",
		"MOVE z 1 REPLACE":            "-ERR wrong number of arguments for 'move' command",
		"HIMPORT HELP":                "-ERR unknown command 'HIMPORT', with args beginning with: 'HELP' ",
		"ZRANGE z 0 1 XX":             "-ERR syntax error",
		"ZSCAN z 0 NOSCORES":          "-ERR syntax error",
		"HSETEX h NX FIELDS 1 a 1":    "-ERR unknown argument: NX",
		"HSETEX h FIELDS 1 a 1 FNX":   "-ERR wrong number of arguments for 'hsetex' command",
		"HEXPIRE h 1 FIELDS 1 a NX":   "-ERR The `numfields` parameter must match the number of arguments",
		"HGETEX h FIELDS 1 a PERSIST": "-ERR The `numfields` parameter must match the number of arguments",
	} {
		n := newNode(t)
		n.atLevel(3, "ZADD", "z", "1", "a")
		if got := n.atLevel(3, strings.Fields(line)...); got != old+"\r\n" {
			t.Errorf("level 3: %s: %q, want %q", line, got, old)
		}
		if got := n.atLevel(4, strings.Fields(line)...); got[0] == '-' {
			t.Errorf("level 4: %s: %q", line, got)
		}
	}
}

// Below its feature level, a new option must give a script the same error as any other surplus argument.
func TestNewOptionsGiveArityErrorsInOlderScripts(t *testing.T) {
	n := newNode(t)
	for _, script := range []string{"return redis.call(unpack(ARGV))", "return redis.pcall(unpack(ARGV)).err"} {
		got := n.atLevel(3, "EVAL", script, "0", "SISMEMBER", "s", "a", "XX")
		if want := n.atLevel(3, "EVAL", script, "0", "SCARD", "s", "a", "XX"); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}

// Existing commands keep their old results until the log reaches level 4. One engine applies both levels, as in a
// rolling upgrade.
func TestResultsThatChangeAtLevel4(t *testing.T) {
	eval := func(script string) [][]byte { return [][]byte{[]byte("EVAL"), []byte(script), []byte("0")} }
	const library = "#!lua name=l\nredis.register_function{function_name='f', callback=function() end, " +
		"flags={'allow-key-locking'}}"
	const capped = `redis.call('DEL', 's') redis.call('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM', 'ENTRIESREAD', 0)
		for i = 1, 5 do redis.call('XADD', 's', 'MAXLEN', 2, i, 'f', 'v') end
		redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>')
		local g = redis.call('XINFO', 'GROUPS', 's')[1] return g[10] .. ' ' .. g[12]`
	const dumped = `redis.call('XGROUP', 'CREATECONSUMER', 's', 'g', 'idle') return redis.call('DUMP', 's'):byte()`
	tests := []struct {
		args        [][]byte
		before, now string
	}{
		{args("GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 1 m BYRADIUS 1 m"), "-ERR syntax", "*0"},
		{args("GEOSEARCH g BYPOLYGON 3 1 1 2 2 1 2"), "-ERR syntax", "*0"},
		{args("BITCOUNT none a b"), ":0", "-ERR value is not"},
		{args("BITPOS none 1 a"), ":-1", "-ERR value is not"},
		{args("XTRIM none KEEPREF DELREF"), ":0", "trimming strategy"},
		{args("HSCAN none -1"), "*2", "invalid cursor"},
		{eval(capped), "2 3\r", "5 0\r"},
		{eval(dumped), ":19", ":21"},
		{eval("return redis.REDIS_VERSION"), "7.2.4", "7.4.0"},
		{eval("return redis.call('INFO', 'server')"), "7.2.4", "7.4.0"},
		{eval("return redis.SERVER_NAME"), "$-1", "redis"},
		{eval("return type(server)"), "nonexistent global", "table"},
		{eval("return type(os)"), "nonexistent global", "table"},
		{eval("#!lua flags=allow-key-locking\nreturn 1"), "Unexpected flag", ":1"},
		{[][]byte{[]byte("FUNCTION"), []byte("LOAD"), []byte(library)}, "unknown flag", "$1\r\nl"},
		{eval("return redis.call('XREAD', 'BLOCK', 0, 'STREAMS', 's', '$')"), "not allowed with BLOCK", "$-1"},
		{eval("return redis.call('WAITAOF', 0, 0, 0)"), "not allowed from script", "*2"},
		{eval("return redis.call('WAIT', 'x', 0)"), ":0", "-ERR value is not"},
	}
	n := newNode(t)
	for _, level := range []int{3, 4} {
		for _, test := range tests {
			n.reply.out = nil
			n.batch.Command(0, test.args)
			n.batch.SetLevel(level)
			n.apply()
			want := map[int]string{3: test.before, 4: test.now}[level]
			if !strings.Contains(string(n.reply.out), want) {
				t.Errorf("level %d: %s: %q, want %q", level, test.args, n.reply.out, want)
			}
		}
	}
}

// eventNames records the names of events.
type eventNames []string

func (n *eventNames) Event(ev Event) { *n = append(*n, ev.Name) }

// Change streams store keyspace events, and scripts can store replies. Both are therefore replicated state, and may
// change only when the log reaches level 5.
func TestStringResultsThatChangeAtLevel5(t *testing.T) {
	for _, test := range []struct{ command, before, now string }{
		{"SET k 2 PXAT 1", "+OK set expire expired", "+OK del"},
		{"SET none 2 PXAT 1", "+OK set expire expired", "+OK"},
		{"MSETEX 1 k 2 EX 9", ":1 set expire", ":1 expire set"},
		{"INCREX k PXAT 1", "*2 :2 :1 incrby expire expired", "*2 :2 :1 del"},
		{"INCREX k PERSIST", "*2 :2 :1 incrby", "*2 :2 :1 incrby persist"},
		{"INCREX none BYFLOAT 1e-7", "*2 $4 1e-7 $4 1e-7 incrby", "*2 $9 0.0000001 $9 0.0000001 incrbyfloat"},
		{"INCREX k BYFLOAT 1 UBOUND inf", "-ERR value is not a valid float", "*2 $1 2 $1 1 incrbyfloat"},
		{"INCREX k BYINT x", "-ERR value is not an integer or out of range",
			"-ERR Increment is not an integer or out of range"},
		{"OBJECT FREQ k", "-ERR An LFU maxmemory", "-ERR access frequencies differ"},
		{"STRLEN hll", ":21", ":12304"},
	} {
		for level, want := range map[int]string{4: test.before, 5: test.now} {
			n, events := newNode(t), eventNames{}
			n.batch.SetSettings(map[string]string{"hll-sparse-max-bytes": "0"})
			n.batch.Command(0, args("SET k 1 EX 100"))
			n.batch.Command(0, args("PFADD hll a"))
			n.batch.SetLevel(level)
			n.apply()
			n.e.Listen(&events)
			n.reply.out = nil
			n.batch.Command(0, args(test.command))
			n.batch.SetLevel(level)
			n.apply()
			reply := string(n.reply.out)
			n.batch.Command(0, args("EXISTS k none")) // This command removes an expired key.
			n.batch.SetLevel(level)
			n.apply()
			got := strings.Join(append(strings.Fields(reply), events...), " ")
			if got != want && (want[0] != '-' || !strings.HasPrefix(got, want)) {
				t.Errorf("level %d: %s: %q, want %q", level, test.command, got, want)
			}
		}
	}
}

func TestScoresOfAggregationsChangeAtLevel6(t *testing.T) {
	const hybrid = "FT.HYBRID i SEARCH * VSIM @v $q COMBINE LINEAR 4 ALPHA 0 BETA 1 LIMIT 0 1 PARAMS 2 q AA"
	for _, test := range []struct {
		level       int
		query, want string
	}{
		{5, hybrid, "far"},
		{6, hybrid, "near"},
		{5, "FT.AGGREGATE i * WITHSCORES", "Unknown argument `WITHSCORES`"},
		{5, "FT.AGGREGATE i * NOCONTENT", "Unknown argument `NOCONTENT`"},
		{6, "FT.AGGREGATE i * NOCONTENT WITHCOUNT", "*1\r\n:2\r\n"},
	} {
		n := newNode(t)
		for _, write := range []string{
			"HSET far v AA", "HSET near v zz", "FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC IP",
		} {
			n.atLevel(test.level, strings.Fields(write)...)
		}
		script := append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, strings.Fields(test.query)...)
		if got := n.atLevel(test.level, script...); !strings.Contains(got, test.want) {
			t.Errorf("level %d: %s replies %q, want %q in it", test.level, test.query, got, test.want)
		}
	}
}

func TestFormatPutsThePointBeforeTheExponentFromLevel11(t *testing.T) {
	const script = "return string.format('%#.0E|%#.E|%#010.0E|%-#8.0E|%#.0e|%#.0f|%.0E|%#.1E|%#.0E', " +
		"1e4, 0, -1e4, 1e100, 1e4, 1e4, 1e4, 1e4, 1/0)"

	for level, want := range map[int]string{
		10: "1E+04.|0E+00.|-0001E+04.|1E+100. |1.e+04|10000.|1E+04|1.0E+04|INF",
		11: "1.E+04|0.E+00|-0001.E+04|1.E+100 |1.e+04|10000.|1E+04|1.0E+04|INF",
	} {
		if got := newNode(t).atLevel(level, "EVAL", script, "0"); !strings.HasSuffix(got, "\n"+want+"\r\n") {
			t.Errorf("level %d: got %q, want %q", level, got, want)
		}
	}
}

func TestNearestQueriesAndSaddexChangeAtLevel12(t *testing.T) {
	const knn = "=>[KNN 3 @v $b]"
	nearestFirst, byKey := "*4 :3 $1 c $1 b $1 a", "*4 :3 $1 a $1 b $1 c"
	search := func(query, options string) []string {
		return append([]string{"FT.SEARCH", "i", query}, strings.Fields("NOCONTENT PARAMS 2 b 00 "+options)...)
	}
	for _, tt := range []struct {
		words         []string
		before, after string
	}{
		{search("*"+knn, "DIALECT 2"), byKey, nearestFirst},
		{search("*"+knn, "DIALECT 2 LIMIT 0 1"), "*2 :3 $1 a", "*2 :3 $1 c"},
		{search("*"+knn, ""), "-Syntax error", nearestFirst},
		{search("* => [KNN 3 @v $b]", ""), "-Syntax error", nearestFirst},
		{search("@t:{x} @n:[1 3] "+knn, "DIALECT 2"), "-Syntax error", nearestFirst},
		{search("@n:[1 1] | @n:[3 3]"+knn, ""), "-Syntax error", "*3 :2 $1 c $1 a"},
		{search("@t:{x} -@n:[3 3]"+knn, ""), "-Syntax error", "*3 :2 $1 b $1 a"},
		{search("@w:fox @t:{x}"+knn, ""), "-Syntax error", byKey},

		// These requests keep their replies.
		{search("*"+knn, "DIALECT 1"), "-Syntax error", "-Syntax error"},
		{search("(@t:{x}"+knn+")", "DIALECT 2"), "-Syntax error at offset 9", "-Syntax error at offset 9"},
		{search("*"+knn, "DIALECT 2 SORTBY n"), byKey, byKey},
		{search("*"+knn, "DIALECT 2 SCORER DOCSCORE"), byKey, byKey},
		{search("*"+knn, "DIALECT 2 WITHSCORES"), "*7 :3 $1 a", "*7 :3 $1 a"},
		{search("fox"+knn, "DIALECT 2"), byKey, byKey},
		{search("(~@t:{y})"+knn, "DIALECT 2"), byKey, byKey},
		{search("(@t:{x}=>{$weight: 2})"+knn, "DIALECT 2"), byKey, byKey},

		{strings.Fields("SADDEX s MEMBERS 1 m"), ":1", ":0"},
		{strings.Fields("SADDEX s KEEPTTL MEMBERS 1 m"), ":1", ":0"},
		{strings.Fields("SADDEX s PXAT 1 MEMBERS 1 other"), ":1", ":0"},
		{strings.Fields("SADDEX s MEMBERS 2 other m"), ":1", ":1"},
		{strings.Fields("SADDEX s EX 100 MEMBERS 1 m"), ":1", ":1"},
		{strings.Fields("SADDEX s PXAT 1 MEMBERS 1 m"), ":1", ":1"},
	} {
		for level, want := range map[int]string{11: tt.before, 12: tt.after} {
			n := newNodeAtLevel(t, level)
			n.run("SADD s m")
			n.run("FT.CREATE i SCHEMA t TAG n NUMERIC w TEXT v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2")
			n.run("HSET a t x n 1 w fox v 30")
			n.run("HSET b t x n 2 w fox v 20")
			n.run("HSET c t x n 3 w fox v 10")
			if got := strings.ReplaceAll(n.atLevel(level, tt.words...), "\r\n", " "); !strings.HasPrefix(got, want) {
				t.Errorf("%q at level %d\n got %s\nwant %s", tt.words, level, got, want)
			}
		}
	}
}
