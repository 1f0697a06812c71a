package core

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func (n *node) doWords(words ...string) string {
	n.t.Helper()
	var a [][]byte
	for _, word := range words {
		a = append(a, []byte(word))
	}
	return strings.TrimSuffix(n.do(a), "\r\n")
}

// jsonNode returns a node that stores text as the JSON document d.
func jsonNode(t testing.TB, text string) *node {
	n := newNode(t)
	n.do(args("DEL d"))
	if got := n.doWords("JSON.SET", "d", "$", text); got != "+OK" {
		t.Fatal(got)
	}
	return n
}

// jsonOfSize returns a JSON document of about size bytes, half of them in the object "o" and half in the array "a".
func jsonOfSize(size int) string {
	var o, a []string
	for i := range size / 100 {
		o = append(o, fmt.Sprintf(`"u%06d":{"n":%d,"s":"the quick brown fox runs"}`, i, i))
		a = append(a, fmt.Sprintf(`{"n":%d,"s":"the quick brown fox runs on and on"}`, i))
	}
	return `{"o":{` + strings.Join(o, ",") + `},"a":[` + strings.Join(a, ",") + `]}`
}

// MEMORY USAGE must be less than the length of the JSON text, although it includes the key and its record.
func TestDocumentsAreSmallerThanTheirText(t *testing.T) {
	for name, text := range map[string]string{
		"product": `{"id":48213,"name":"Trail running shoe","brand":"Vulpes","price":89.95,"currency":"EUR",` +
			`"in_stock":true,"tags":["outdoor","running"],"rating":4.6,"created_at":1735689600}`,
		"message": `{"id":"9f1c2b7e-5d43-4a8e-b1f0-7c6d2e9a4b35","role":"assistant","content":"Foxes dig their dens ` +
			`in slopes, and keep several ways out. They are most active at dusk and at dawn.","metadata":{"model":` +
			`"small-1","finish_reason":"stop","usage":{"prompt_tokens":412,"completion_tokens":96}}}`,
		"rare names": `{"flightNumber":"LH438","departure_gate":"B44","seats_left":12,"isDelayed":false,` +
			`"aircraft":"A350","crew_members":14,"fuel_litres":98200,"cruise_altitude":38000,"callsign":"DLH438"}`,
		"vector": `{"embedding":[` + strings.Repeat("-0.0123456,0.98765432,", 384) + `0.5]}`,
		"large":  jsonOfSize(1 << 20),
	} {
		var used int
		fmt.Sscanf(jsonNode(t, text).doWords("MEMORY", "USAGE", "d"), ":%d", &used)
		t.Logf("%s: %d bytes for a text of %d", name, used, len(text))
		if used == 0 || used >= len(text) {
			t.Fail()
		}
	}
}

// Commands that would take too much time or memory end with an error, and change nothing.
func TestJSONWorkIsBounded(t *testing.T) {
	tier.Slow(t)
	deep := strings.Repeat("[0,", 100) + "0" + strings.Repeat("]", 100)
	n := jsonNode(t, `{"deep":`+deep+`,"s":"`+strings.Repeat("a", 1<<15)+`","a":[`+strings.Repeat("0,", 5000)+`0]}`)
	before, long := n.doWords("JSON.GET", "d"), strings.Repeat("x", 1<<20)
	for _, c := range [][]string{
		{"too many", "JSON.DEL", "d", "$..*..*..*..*..*..nothing"},
		{"too many", "JSON.GET", "d", "$.a[?$.a[?$.a[?@<0]]]"},
		{"larger than", "JSON.SET", "d", "$.a[*]", "[" + strings.Repeat(`"`+long[:1000]+`",`, 500) + "0]"},
		{"too many", "JSON.GET", "d", "INDENT", long[:1<<15], "$.deep"},
		{"too many", "JSON.GET", "d", `$[?@ =~ "(a|aa){1000}(a|aa){1000}b"]`},
		{"too large", "JSON.GET", "d", `$[?@ =~ "` + strings.Repeat("a{1000}", 100) + `"]`},
		{"too deeply", "JSON.GET", "d", "$[?" + strings.Repeat("(", 10000)},
		{"overflow", "JSON.NUMINCRBY", "d", "$.a[7,0,0]", "9223372036854775807"},
	} {
		if got := n.doWords(c[1:]...); got[0] != '-' || !strings.Contains(got, c[0]) {
			t.Errorf("%.60q: %.100s", c[1:], got)
		}
	}
	if n.doWords("JSON.GET", "d") != before {
		t.Error("the document has changed")
	}
}

// A long JSON read runs in the background, on a view that later writes do not change. A long JSON write yields.
func TestLongJSONCommandsDoNotBlockEventLoop(t *testing.T) {
	text := jsonOfSize(1 << 19)
	n := jsonNode(t, text)
	for line, isShort := range map[string]bool{
		"JSON.GET d $.o.u000007": true, "JSON.ARRLEN d a": true, "JSON.GET d": false, "JSON.TYPE d $..x": false,
		"JSON.RESP d": false, "JSON.OBJKEYS d o": false, "JSON.MGET d d $": false,
		`JSON.ARRINDEX d a {"n":-1,"s":1}`: false,
	} {
		a, reply := args(line), wireReply{proto: 2}
		done := n.e.View(0, Lookup(a[0]), a, n.nowMs, &reply, ShortRead)
		if done != isShort || done != (reply.out != nil) {
			t.Errorf("%s: done %v, reply %.20q", line, done, reply.out)
		}
	}
	n.want("JSON.SET d $.a[0].n 0", "+OK") // After this write, the document's nodes are no longer shared.
	view := n.e.ReadView(0)
	defer view.Release()
	n.want("JSON.SET d $.a[0].n 7", "+OK")
	for _, words := range [][]string{{"JSON.NUMINCRBY", "d", "$..n", "1"}, {"JSON.SET", "e", "$", text}} {
		pauses := 0
		n.e.OnPause(50, func(between bool) {
			if !between {
				pauses++
			}
		})
		n.doWords(words...)
		if pauses < 2 {
			t.Errorf("%s could be suspended %d times", words[0], pauses)
		}
	}
	reply := wireReply{proto: 2}
	view.View(0, Lookup([]byte("json.get")), args("JSON.GET d"), n.nowMs, &reply)
	if !bytes.Contains(reply.out, []byte(text)) {
		t.Error("the view shows later writes")
	}
}

type jsonEvents []string

func (l *jsonEvents) Event(ev Event) {
	if ev.Class == NotifyModule {
		*l = append(*l, ev.Name)
	}
}

// A JSON command that changes a document emits a keyspace event and aborts WATCH. A command that changes nothing does
// neither.
func TestJSONWritesTriggerEventsAndWatch(t *testing.T) {
	for _, size := range []int{1 << 10, 1 << 16} {
		n := jsonNode(t, jsonOfSize(size))
		for line, want := range map[string]string{
			"JSON.SET d $.a[1].n 5": "json.set", "JSON.FORGET d $.o.u000001": "json.del",
			"JSON.ARRPOP d a": "json.arrpop", "JSON.MSET d x 1": "json.mset",
			"JSON.SET d $.a 5 NX": "", "JSON.DEL d $.y": "", "JSON.TOGGLE d $.a": "",
			"JSON.ARRINSERT d a 99999 1":                                          "",
			"JSON.SET d o " + strings.Repeat("[", 127) + strings.Repeat("]", 127): "",
		} {
			var events jsonEvents
			n.e.Listen(&events)
			n.do(args(line))
			rec, _ := n.e.data.spaceForWrite(0).Get([]byte("d"))
			if strings.Join(events, " ") != want || (rec.Version() == n.e.Applied()) != (want != "") {
				t.Errorf("%.30s: events %v, version %d of %d", line, events, rec.Version(), n.e.Applied())
			}
		}
	}
}

// No JSON command may panic, and a node restored from a snapshot must give the same reply and account the same size.
func FuzzJSONCommands(f *testing.F) {
	for _, line := range []string{
		"SET $..n [1]", "MERGE $..* {\"n\":null}", "DEL $.a[?(@.n>3&&@.s=~'f.x'||!@.x)]", "ARRINSERT $..a -1 1 {}",
		"ARRPOP $.a[0,0]", "ARRTRIM a 2 -3", "NUMPOWBY $.o.*.n 0.5", "STRAPPEND ..s \"x\"", "CLEAR $..[1:9:2]",
		"GET INDENT x $['o','a'] a[-1]", "ARRINDEX $.a {} 1 -1", "MSET $.o {} d $.o.x.y 1", "RESP $.a[?@.n==$.a[0].n]",
		"GET $.a[?(@.n*2)in[2,4]].append(sum($..n)/2)", "GET concat($.o.keys().first(),'x')",
	} {
		f.Add(line)
	}
	text := jsonOfSize(16 << 10)
	f.Fuzz(func(t *testing.T, line string) {
		name, rest, _ := strings.Cut(line, " ")
		grown, parsed := jsonNode(t, `{"o":{},"a":[]}`), jsonNode(t, text)
		grown.doWords("JSON.MERGE", "d", "$", text)
		for _, line := range []string{"JSON." + name + " d " + rest, "JSON.GET d", "MEMORY USAGE d"} {
			if a, b := grown.do(args(line)), parsed.do(args(line)); a != b {
				t.Fatalf("%s: %.200s, and %.200s", line, a, b)
			}
		}
	})
}

// BenchmarkJSONWrite writes at random places of a document of 1 KB, and of one of 1 MB.
func BenchmarkJSONWrite(b *testing.B) {
	for _, c := range []struct{ name, line string }{
		{"object", "JSON.SET d $.o.u%06d.n 7"}, {"array", "JSON.SET d $.a[%d].n 7"},
		{"append", "JSON.ARRAPPEND d $.a %d"},
	} {
		for _, size := range []int{1 << 10, 1 << 20} {
			b.Run(fmt.Sprintf("%s/%dKB", c.name, size>>10), func(b *testing.B) {
				n := jsonNode(b, jsonOfSize(size))
				var batches [16]BatchWriter
				for i := range 64 * len(batches) {
					batches[i/64].Command(0, args(fmt.Sprintf(c.line, i*7919%(size/100))))
					if c.name == "append" && i%64 == 63 {
						batches[i/64].Command(0, args(fmt.Sprint("JSON.ARRTRIM d $.a 0 ", size/100-1)))
					}
				}
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					if i%64 != 0 {
						continue
					}
					entry := Entry{Index: n.e.Applied() + 1, UnixMs: testStartMs, Data: batches[i/64%16].Bytes()}
					if err := n.e.Apply(entry, oneReply{Discard}); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// When a JSON read runs on a ReadView, the part of its reply that exceeds the size of the documents counts against the
// node's memory limit.
func TestJSONReadOnAViewRespectsTheMemoryLimit(t *testing.T) {
	tier.Medium(t)
	n := jsonNode(t, "["+strings.Repeat("1,", 4000)+"1]")
	n.doWords("JSON.SET", "filler", "$", `"`+strings.Repeat("x", 24<<20)+`"`)
	n.doWords("JSON.SET", "large", "$", "["+strings.Repeat("false,", 2_000_000)+"false]")
	read := func(a [][]byte) []byte {
		view, reply := n.e.ReadView(0), wireReply{proto: 2}
		defer view.Release()
		view.View(0, Lookup(a[0]), a, n.nowMs, &reply)
		return reply.out
	}
	indented := append(args("JSON.GET d INDENT"), bytes.Repeat([]byte(" "), 4000)) // 16 MB of text
	if got := read(indented); len(got) < 16_000_000 {
		t.Errorf("without a limit: %.100s", got)
	}
	n.e.SetLimit(MemoryLimit{Bytes: 1 << 20})
	if got := read(indented); string(got) != "-OOM The reply would take used memory far above 'maxmemory'.\r\n" {
		t.Errorf("with full memory: %.100s", got)
	}
	if got := read(args("JSON.GET large")); len(got) < 12_000_000 {
		t.Errorf("a whole document with full memory: %.100s", got)
	}
}

// A document stored with the option FPHA (packed float arrays) must behave like a plain document with the same rounded
// numbers, in all commands and indexes and after a restart.
func TestFloatArraysBehaveLikeRoundedPlainArrays(t *testing.T) {
	tier.Medium(t)
	r := testRand(t)
	for _, as := range []string{"FP16", "BF16", "FP32", "FP64"} {
		for _, count := range []int{3, 1500} {
			packed, plain := newSearchNode(t), newSearchNode(t)
			var numbers []string
			for range count {
				numbers = append(numbers, fmt.Sprint(r.NormFloat64()))
			}
			for _, n := range []*node{packed, plain} {
				n.want(fmt.Sprint("FT.CREATE i ON JSON SCHEMA $.v AS n NUMERIC $.v AS v VECTOR FLAT 6 ",
					"TYPE FLOAT32 DIM ", count, " DISTANCE_METRIC L2"), "+OK")
			}
			for range 4 {
				packed.want(`JSON.SET k $ {"a":1,"v":[`+strings.Join(numbers, ",")+"]} FPHA "+as, "+OK")
				plain.want("JSON.SET k $ "+strings.Fields(packed.do(args("JSON.GET k")))[1], "+OK")
				compareFloatArrays(t, r, packed, plain, count)
			}
		}
	}
}

func compareFloatArrays(t *testing.T, r *rand.Rand, packed, plain *node, count int) {
	commands := strings.Split(`JSON.ARRAPPEND k $.v 0.5;JSON.ARRINSERT k $.v 1 0.25 2.0;JSON.ARRAPPEND k $.v "x";`+
		`JSON.ARRPOP k $.v 1;JSON.ARRTRIM k $.v 1 -2;JSON.DEL k $.v[0,2];JSON.DEL k $.v[*];JSON.SET k $.v[1] 1.5;`+
		`JSON.SET k $.v[-1] 0.123456789012;JSON.NUMMULTBY k $.v[0:3] 2;JSON.CLEAR k $.v[0];JSON.MERGE k $.v[0] 3.0;`+
		`JSON.ARRINDEX k $.v 0.5 1;JSON.ARRLEN k $..*;JSON.RESP k;JSON.TYPE k $.v[0];JSON.GET k $.v[?(@>1)];`+
		`JSON.GET k INDENT . $.v[-2:];JSON.DEBUG FIELDS k;JSON.SET k $.a 2;JSON.GET k $.v[9999];DUMP k`, ";")
	knn := "FT.SEARCH i (@n:[-9\x009])=>[KNN\x001\x00@v\x00$b] DIALECT 2 PARAMS 2 b " + strings.Repeat("AAA?", count)
	for range 5 {
		for _, line := range []string{knn, commands[r.IntN(len(commands))], "JSON.GET k"} {
			// args would split the argument at a space, so a comma is the separator.
			line = strings.ReplaceAll(line, "\x00", ",")
			if got, want := packed.do(args(line)), plain.do(args(line)); got != want {
				t.Fatalf("%.40s: got %.200q, want %.200q", line, got, want)
			}
		}
	}
	size := packed.do(args("MEMORY USAGE k"))
	mustBeIndexed(t, packed.e)
	packed.restore()
	if packed.do(args("MEMORY USAGE k")) != size {
		t.Error("a restart changes the size")
	}
}

func TestFloatArraysBeginAtLevel5(t *testing.T) {
	n, text := newNode(t), "["+strings.Repeat("0.123456789,", 99)+"70000]"
	if got := n.atLevel(4, "JSON.SET", "k", "$", text, "FPHA", "FP16"); got != "+OK\r\n" {
		t.Errorf("level 4: got %q", got)
	}
	n.want("JSON.GET k $[0]", "$13 [0.123456789]")
	n.want("JSON.SET k $ "+text+" FPHA FP16", "-value out of range for F16 at line 1 column 1195")
	n.want("JSON.SET k $ "+text+" FPHA BF16", "+OK")
	_, payload, _ := strings.Cut(strings.TrimSuffix(n.do(args("DUMP k")), "\r\n"), "\r\n")
	n.doWords("RESTORE", "copy", "0", payload)
	n.want("JSON.DEBUG MEMORY k", ":205")
	n.want("JSON.DEBUG MEMORY copy", ":205")
}

// writeOnlyJSONRequests has a request for each JSON command that does not need read permission. P stands for the path.
var writeOnlyJSONRequests = map[string]string{
	"json.set": "JSON.SET w P 1", "json.merge": "JSON.MERGE w P 1", "json.mset": "JSON.MSET rw $[?@.a] 1 w P 1",
	"json.del": "JSON.DEL w P", "json.forget": "JSON.FORGET w P", "json.clear": "JSON.CLEAR w P",
	"json.strappend": `JSON.STRAPPEND w P "[?@]"`, "json.arrappend": "JSON.ARRAPPEND w P 1",
	"json.arrinsert": "JSON.ARRINSERT w P 0 1", "json.arrtrim": "JSON.ARRTRIM w P 0 1", "json.type": "JSON.TYPE w P",
	"json.strlen": "JSON.STRLEN w P", "json.arrlen": "JSON.ARRLEN w P", "json.objlen": "JSON.OBJLEN w P",
	"json.debug|memory": "JSON.DEBUG MEMORY w P",
}

// newNodeWithWriteOnlyUser returns a node with the user "u", who may write the key w, and read and write the key rw.
func newNodeWithWriteOnlyUser(t *testing.T, level int) *node {
	n := newNode(t)
	n.batch.SetUser("u", nil, []string{"on", "nopass", "%W~w", "~rw", "+@all"})
	n.batch.Command(0, args(`JSON.SET w $ {"pin":"4711"}`))
	n.batch.SetLevel(level)
	n.apply()
	return n
}

func TestJSONFiltersNeedReadPermission(t *testing.T) {
	n := newNodeWithWriteOnlyUser(t, Level)
	paths := map[string]Denial{
		"$": Allowed, "$..pin[*]": Allowed, "$['[?@]']": Allowed, "pin": Allowed,
		`$[?(@=~"^47")]`: DeniedKey, "$..a[?@.b].c": DeniedKey, "a[?@>1]": DeniedKey, `match($.pin,"4.*")`: DeniedKey,
	}
	for _, cmd := range Commands() {
		if cmd.Flags&CatJSON == 0 || len(cmd.Keys) == 0 || cmd.Keys[0].Flags&KeyAccess != 0 {
			continue
		}
		line, known := writeOnlyJSONRequests[cmd.Name]
		if !known {
			t.Errorf("%s has no request in jsonWithoutAccess", cmd.Name)
			continue
		}
		for path, want := range paths {
			request := args(strings.Replace(line, " P", " "+path, 1))
			if got, _ := n.e.User("u").Check(0, cmd, request); got != want {
				t.Errorf("%s: denial %q, want %q", request, got, want)
			}
		}
	}
}

func TestJSONFiltersInScriptsNeedReadPermissionFromLevel5(t *testing.T) {
	for level, isDenied := range map[int]bool{4: false, 5: true} {
		n := newNodeWithWriteOnlyUser(t, level)
		n.reply.out = nil
		n.batch.AsUser("u")
		n.batch.Command(0, args(`EVAL return(redis.call('json.type','w','$[?(@=~"^47")]')) 0`))
		n.batch.SetLevel(level)
		n.apply()
		if got := string(n.reply.out); strings.Contains(got, "No permissions to access a key") != isDenied ||
			strings.Contains(got, "string") == isDenied {
			t.Errorf("level %d: %q", level, got)
		}
	}
}
