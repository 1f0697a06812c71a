//go:build linux && !race

package core

import (
	"fmt"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/bloom"
	"github.com/laurocaetano/foxtail/engine/internal/fieldset"
	"github.com/laurocaetano/foxtail/engine/lua"
	"github.com/laurocaetano/foxtail/engine/value"
)

// alwaysRefused lists the commands whose handlers reply with an error to every request, with the reason.
var alwaysRefused = map[string]string{
	"script|kill":   "a session ends scripts, and the engine has none to end",
	"function|kill": "a session ends functions, and the engine has none to end",
	"object|freq":   "no frequencies are kept",
	"ft.cursor":     "cursors belong to the sessions",
	"ft.synadd":     "Redis has removed the command",
	"ft.profile":    "profiles are not supported",
}

type requestList []request

func (l *requestList) add(parts ...any) { *l = append(*l, request{args: commandLine(parts...)}) }

// addExpectingOOM adds a write whose result does not fit into memory.
func (l *requestList) addExpectingOOM(parts ...any) {
	*l = append(*l, request{args: commandLine(parts...), wantsOOM: true})
}

func (l *requestList) addSetupToLast(parts ...any) {
	r := &(*l)[len(*l)-1]
	r.setup = append(r.setup, commandLine(parts...))
}

// handwrittenRequests returns the handwritten requests, which cannot be derived from a command's syntax. They use the
// keys that sizes.valueCommands creates.
func handwrittenRequests(t *testing.T, a *amplifier) []request {
	var l requestList
	l.addStringRequests(a.sizes)
	l.addCollectionRequests(a.sizes)
	l.addStreamRequests(a.sizes)
	l.addBlockingRequests(a.sizes)
	l.addJSONRequests(a.sizes)
	l.addBloomRequests(a.sizes)
	l.addScriptRequests(a.sizes)
	l.addSearchRequests(a.sizes)
	for _, key := range everyType {
		rec, _ := a.fixtures.values.open(t, nil).data.dbs[templatesDB].space.Get([]byte(key))
		l.add("RESTORE", key, "0", payloadForReplicas(rec), "REPLACE")
		if key == "list" {
			l.add("RESTORE-ASKING", key, "0", payloadForReplicas(rec), "REPLACE")
		}
	}
	l.add("ONCE", a.fixtures.nextOnceID(), "LREM list 0 none")
	return l
}

// slowGlob is a pattern whose matching takes thousands of steps for each byte of a long run of "a".
var slowGlob = repeatedArg("*", 4000, "a", "b")

func (l *requestList) addBloomRequests(z sizes) {
	l.add("BF.RESERVE bloom 0.01 1000000")
	l.addSetupToLast("DEL bloom")
	l.addExpectingOOM("BF.RESERVE new 0.001 1000000000")
	l.addExpectingOOM("BF.INSERT new CAPACITY 1000000000 ITEMS a")
	l.addExpectingOOM("BF.INSERT new CAPACITY 1 EXPANSION 32768 ITEMS", repeatedWords(40000, "m#"))
	l.add("BF.INSERT new ERROR 1e-300 ITEMS", repeatedWords(z.elements/50, "m#"))
	l.add("BF.MEXISTS layers", repeatedWords(z.elements/50, "new#"))
	l.add("BF.MADD layers", repeatedWords(z.elements/50, "new#"))
	l.add("BF.DEBUG layers")
	l.add("BF.LOADCHUNK bloom", z.elements+1, repeatedArg("", z.elements, "a", ""))
	large, _ := bloom.New(bloom.Options{ErrorRate: 0.01, Capacity: bloom.CapacityMax})
	l.addExpectingOOM("BF.LOADCHUNK new 1", large.AppendHeader(nil))
}

func (l *requestList) addStringRequests(z sizes) {
	for _, line := range []string{
		"INCR counter", "DECR counter", "INCRBY counter 1", "DECRBY counter 1", "INCRBYFLOAT counter 1",
		"INCREX counter",
		"LCS text1 text2 IDX", "SET string v IFDEQ 0123456789abcdef", "DELEX string IFDEQ 0123456789abcdef",
		"BITRANGEINTARRAY string 0 -1 LIMIT 100000", "FOXTAIL CHANGES stream MATCH *",
	} {
		l.add(line)
	}
	l.add("BITPOS zeros 1")
	l.addSetupToLast("SETRANGE zeros", 640*z.elements, []byte{0})
	l.add("BITOP ONE destination string", repeatedWords(z.repeats, "none"))
	l.addExpectingOOM("SETRANGE counter 400000000 x")
	l.addExpectingOOM("SETBIT counter 4000000000 1")
	l.addExpectingOOM("BITFIELD counter SET i8 4000000000 1")
	l.addExpectingOOM("COPY string destination")
	l.addExpectingOOM("BITOP NOT destination string")
	l.add("MSETEX", z.repeats+1, repeatedWords(z.repeats/2, "string v other v"), "string",
		repeatedArg("", 1<<20, "v", ""), "EX 100")
	for _, command := range []string{
		"KEYS", "SCAN 0 COUNT 10000 MATCH", "CLUSTERSCAN 0 COUNT 10000 MATCH", "HSCAN fat 0 MATCH",
		"SSCAN fatset 0 MATCH",
		"ZSCAN fatzset 0 MATCH", "FUNCTION LIST LIBRARYNAME",
	} {
		l.add(command, slowGlob)
	}
}

func (l *requestList) addCollectionRequests(z sizes) {
	for _, line := range []string{
		"LREM equal -100000000 1", "LREM equal 0 1", "LTRIM blocks 0 0", "LTRIM blocks -1 -1",
		"LPOS equal 1 COUNT 0 RANK -1",
		"LPOP blocks 100000000", "LRANGE blocks 0 -1", "LMOVEM list list LEFT RIGHT COUNT 100000000 BULK",
		"HRANDFIELD hash -10000000 WITHVALUES", "SRANDMEMBER set -10000000",
		"ZRANDMEMBER sorted-set -10000000 WITHSCORES",
		"SORT equal BY fat*->1 ALPHA STORE fat1", "SORT list ALPHA STORE destination", "SORT_RO set ALPHA",
		"ZRANGESTORE destination geo 0 -1",
		"GEOSEARCH geo FROMMEMBER m1 BYRADIUS 20000 km ASC WITHCOORD WITHDIST",
	} {
		l.add(line)
	}
	l.addExpectingOOM("SUNIONSTORE destination set")
	l.addExpectingOOM("ZUNIONSTORE destination 1 set")
	l.addExpectingOOM("ZRANGESTORE destination sorted-set 0 -1")
	l.addExpectingOOM("GEOSEARCHSTORE destination geo FROMMEMBER m1 BYRADIUS 20000 km")
	l.add("SPOP set", z.elements-1)
	l.add("SRANDMEMBER set", z.elements/5)
	l.add("HMGET fat", repeatedWords(z.repeats, "1"))
	l.add("HGETEX fat FIELDS", z.repeats, repeatedWords(z.repeats, "1"))
	l.add("HEXPIRE", longName, "100 FIELDS", z.elements, repeatedWords(z.elements, "m#"))
	l.add("HIMPORT SET hash", fieldset.Encode(repeatedWords(z.elements, "m#")), repeatedWords(z.elements, "v"))
	l.add("SORT equal BY", repeatedArg("", 64<<10, "p", "*"))
	l.add("SORT list BY nosort", repeatedWords(z.repeats, "GET w*"))
	l.addExpectingOOM("SORT equal BY fat1 GET fat*->1 STORE destination")
	for _, command := range []string{"SDIFF", "SDIFFSTORE destination"} {
		l.add(command, "set", repeatedWords(z.repeats, "none#"))
	}
	l.add("SUNION", repeatedWords(z.repeats, "none#"), "set")
	l.add("SINTER", repeatedWords(z.repeats, "fatset"))
	l.add("ZDIFFSTORE destination", z.repeats+1, "sorted-set", repeatedWords(z.repeats, "none#"))
	l.add("ZINTERCARD", z.repeats, repeatedWords(z.repeats, "fatzset"))
	l.add("ZUNION", z.elements, repeatedWords(z.elements, "none"), repeatedWords(z.elements, "AGGREGATE SUM"))
	polygon := commandLine("BYPOLYGON", 4*z.repeats, repeatedWords(z.repeats, "9 19 9 22 12 22 12 19"))
	l.add("GEOSEARCH geo", polygon)
	l.add("GEOSEARCHSTORE destination geo", polygon)
}

func (l *requestList) addStreamRequests(z sizes) {
	for _, line := range []string{
		"XREADGROUP GROUP g c STREAMS stream >", "XREADGROUP GROUP g other CLAIM 0 STREAMS stream >",
		"XINFO STREAM groups FULL COUNT 0", "XINFO STREAM wide", "XINFO GROUPS groups", "XINFO CONSUMERS groups g",
		"XPENDING groups g", "XPENDING stream g IDLE 100000000 - + 10", "XTRIM groups MAXLEN 0 DELREF",
		"XTRIM groups MAXLEN 0 ACKED", "XADD groups ACKED MAXLEN 0 * f v", "XADD stream MAXLEN 0 * f v",
		"XAUTOCLAIM stream g other 0 - COUNT 100000000", "XCFGSET stream IDMP-MAXSIZE 10", "XGROUP DESTROY groups g",
		"XIDMPRECORD stream producer id 1-1",
		"XGROUP CREATE groups new 0",
	} {
		l.add(line)
	}
	l.add("XREAD STREAMS", repeatedWords(z.repeats, "wide"), repeatedWords(z.repeats, "$"))
	l.add("XREADGROUP GROUP g c COUNT 1 STREAMS", repeatedWords(z.elements, "stream"), repeatedWords(z.elements, ">"))
	l.add("XREADGROUP GROUP g", longName, "STREAMS stream >")
	l.add("XCLAIM wide g c 0", repeatedWords(z.repeats, "1-1"))
	l.add("XDEL wide", repeatedWords(z.repeats, "1-2"))
	l.add("XDELEX groups DELREF IDS", z.repeats, repeatedWords(z.repeats, "#-1"))
	l.add("XACKDEL groups g ACKED IDS", z.repeats, repeatedWords(z.repeats, "#-1"))
	l.addExpectingOOM("XREADGROUP GROUP g c STREAMS stream >")
	const copies = 200
	l.addExpectingOOM("XREADGROUP GROUP g", repeatedArg("", 16<<10, "c", ""), "COUNT 1 STREAMS",
		repeatedWords(copies, "copy#"), repeatedWords(copies, ">"))
	for _, key := range repeatedWords(copies, "copy#") {
		l.addSetupToLast("XGROUP CREATE", key, "g 0 MKSTREAM")
	}
}

// addBlockingRequests adds blocking commands, and writes that unblock such commands.
func (l *requestList) addBlockingRequests(z sizes) {
	l.add("BLPOP list", repeatedWords(z.elements, "none#"), "0")
	l.add("BLPOP", repeatedWords(z.repeats, "none#"), "0")
	l.add("RENAME list queue")
	l.addSetupToLast("BLMOVEM queue other LEFT LEFT 0 COUNT 100000000 OBO")
	l.addSetupToLast("BLMPOP 0 1 other LEFT COUNT 100000000")
	l.add("RENAME sorted-set queue")
	l.addSetupToLast("BZMOVE queue other MIN 0 COUNT 100000000")
	l.add("RENAME stream queue")
	l.addSetupToLast("XGROUP CREATE queue g 0 MKSTREAM")
	l.addSetupToLast("XREADGROUP GROUP g c BLOCK 0 STREAMS queue >")
	l.addSetupToLast("XREAD BLOCK 0 STREAMS", repeatedWords(z.repeats, "queue"), repeatedWords(z.repeats, "0"))
	l.add("RPUSH queue", repeatedWords(z.elements, "m#"))
	for range z.elements {
		l.addSetupToLast("BLPOP queue 0")
	}
}

func (l *requestList) addJSONRequests(z sizes) {
	large := repeatedArg(`"`, 20_000, "x", `"`)
	l.addExpectingOOM("JSON.SET numbers $[*]", large)
	l.add("JSON.MERGE object $.*", large)
	l.addExpectingOOM("JSON.MSET numbers $[0] 1 object $.*", large)
	l.addExpectingOOM("JSON.MSET deep $", repeatedArg("[", z.elements, "0,", "0]"), "deep $[*]", large)
	l.addExpectingOOM("JSON.STRAPPEND json $..s", repeatedArg(`"`, 100_000, "x", `"`))
	l.addExpectingOOM("JSON.ARRAPPEND json $..a", large, large, large, large)
	l.addExpectingOOM("JSON.ARRINSERT json $..a 0", large, large, large, large)
	unions := repeatedArg("$", 20, "[0,0,0,0]", "")
	for _, command := range []string{"JSON.GET deep", "JSON.DEL deep", "JSON.ARRLEN deep", "JSON.RESP deep"} {
		l.add(command, unions)
	}
	l.add("JSON.CLEAR deep $..*..*..*..*..*")
	l.add("JSON.GET numbers $[?(@==$[*]+1)]")
	l.add("JSON.GET numbers $[?(sum($)>1)]")
	l.add("JSON.GET prose", []byte(`$[?(@ =~ "(a?){30}b")]`))
	l.add("JSON.GET prose", repeatedArg(`$[?(@ =~ "(?i)`, 300, "[b-\U0001e900]", `")]`))
	l.add("JSON.GET deep INDENT", repeatedArg("", 10_000, " ", ""), "$..*")
	l.add("JSON.OBJKEYS object $")
	l.add("JSON.SET json $", repeatedArg("{", z.elements, `"m#":[1.5,"\n"],`, `"":0}`))
	l.add("JSON.SET json $", repeatedArg(`"`, 16*z.elements, `\u0041`, `"`))
	l.add("JSON.MERGE object $", repeatedArg("{", z.elements, `"m#":null,`, `"":0}`))
	l.add("JSON.MSET", repeatedWords(z.repeats/2, "json $[0].n # object $.m1 #"))
	l.add("JSON.NUMPOWBY json $..n 0.5")
}

func (l *requestList) addScriptRequests(z sizes) {
	const long = "local s = redis.call('get', 'string') "
	for _, script := range []string{
		"return 1", endlessScript,
		long + "local t, u = {[s] = 1}, s:sub(2) .. 's' while true do local _ = t[u] end",
		long + "local p = '[' .. s .. ']' while true do (''):find(p) end",
		long + "while true do (''):find(s) end",
		long + "s = '\"' .. s while true do pcall(cjson.decode, s) end",
		long + "while true do s:upper() s:reverse() cjson.encode(s) redis.sha1hex(s) end",
		"local t, all = {}, {} for i = 1, 3000 do t[i], all[i] = i, t end return all",
		"local t = {} for i = 1, 60 do t = {t, t} end return t",
		"local keys = {} for i = 1, 3000 do keys[i] = 'string' end return #redis.call('mget', unpack(keys))",
		"while true do redis.call('bitcount', 'string') end",
	} {
		l.add("EVAL", []byte(script), "0")
	}
	l.add("EVAL_RO", []byte("return 1"), "0")
	l.add("EVAL_RO", []byte("return redis.call('lcs', 'string', 'none')"), "0")
	l.add("EVAL_RO", []byte(endlessScript), "0")
	for _, suffix := range []string{"", "_RO"} {
		l.add("EVALSHA"+suffix, lua.SHA1Hex("return 1"), z.elements, repeatedWords(z.elements, "m#"))
		l.add("EVALSHA"+suffix, lua.SHA1Hex(endlessScript), "0")
		l.add("FCALL"+suffix, "f 0")
		l.add("FCALL"+suffix, "endless 0")
	}
	l.add("SCRIPT SHOW", lua.SHA1Hex("return 1"))
	l.add("SCRIPT DEBUG NO")
	scopes := string(repeatedArg("", 40, "local function f() local "+string(repeatedArg("", 150, "a,", "a ")), ""))
	l.add("SCRIPT LOAD", repeatedArg(scopes, 300*z.scale, "b=b ", string(repeatedArg("", 40, " end", ""))))
	library := func(i int) string {
		return fmt.Sprintf("#!lua name=n%d\nfor i = 1, 1e5 do end redis.register_function('n%[1]d', function() end)", i)
	}
	l.add("FUNCTION LOAD", []byte(library(0)))
	l.add("FUNCTION RESTORE", value.AppendRDBFunctions(nil, []string{library(0), library(1)}))
}

func (l *requestList) addSearchRequests(z sizes) {
	for _, command := range []string{"FT.CREATE new", "FT._CREATEIFNX new"} {
		l.add(command, "SCHEMA", repeatedWords(10, "t AS t# TEXT"))
	}
	for _, command := range []string{"FT.ALTER", "FT._ALTERIFNX"} {
		l.add(command, "index SCHEMA ADD", repeatedWords(10, "t AS t# TEXT"))
	}
	for _, query := range [][]byte{
		repeatedArg("", 2000, "%%w#%%|", "a"), repeatedArg("", 2000, "*#*|", "a"),
		slices.Concat(repeatedArg("", 20, "(a ", "b"), repeatedArg("", 20, ")", "")),
	} {
		l.add("FT.SEARCH index", query, "INORDER SLOP 5 LIMIT 0 10000 DIALECT 2")
		l.add("FT.EXPLAIN index", query, "DIALECT 2")
	}
	l.add("FT.AGGREGATE index * LOAD 1 t", repeatedWords(40, `APPLY format("%s%s",@t,@t) AS t`), "LIMIT 0 0")
	l.add("FT.AGGREGATE index * LOAD 6000", repeatedWords(2000, "t AS t#"), "LOAD * LIMIT 0 10")
	l.add("FT.AGGREGATE index * LOAD 1 t", repeatedWords(900, "APPLY upper(@t) AS u#"), "SORTBY 1 @u1")
	l.add("FT.AGGREGATE index * ADDSCORES LOAD 1 __key GROUPBY 1 @t",
		repeatedWords(1000, "REDUCE TOLIST 1 __key AS l#"))
	l.add("FT.AGGREGATE index * LOAD 1 __key GROUPBY 0", repeatedWords(8, "REDUCE TOLIST 1 __key AS l#"),
		"GROUPBY 7", repeatedWords(7, "@l#"), "REDUCE COUNT 0")
	const hybrid = "FT.HYBRID vectors SEARCH a VSIM @v 00 RANGE 2 RADIUS 99999 COMBINE RRF 2 WINDOW 1000000"
	l.add(hybrid, "LOAD 1 @t")
	l.add(hybrid, "LOAD 6000", repeatedWords(2000, "@t AS t#"), "NOSORT")
	l.add(hybrid, "LOAD 1 @t", repeatedWords(900, "APPLY upper(@t) AS u#"))
	l.add("FT.ALIASADD new index")
	l.add("FT.SYNUPDATE index g", repeatedWords(10_000, "w#"))
	l.add("FT.SYNDUMP index")
	l.addSetupToLast("FT.SYNUPDATE index g", repeatedWords(10_000, "w#"))
	l.add("FT.SEARCH index", repeatedArg("", 2000, "w#|", "a"))
	l.addSetupToLast("FT.SYNUPDATE index g", repeatedWords(2000, "w#"))
	l.add("FT.ADD index doc:1 0.5 REPLACE FIELDS t", repeatedArg("", z.elements/4, "w# ", ""),
		repeatedWords(z.elements, "f# v"))
	l.add("FT.ADD index doc:1 1 REPLACE IF", repeatedArg("", 100, "strlen(upper(@t))+", "1"), "FIELDS t a")
	l.add("FT.DEL index doc:1")
	l.add("FT.SUGGET suggestions x FUZZY WITHSCORES WITHPAYLOADS MAX 100000000")
	for _, inner := range [][][]byte{args("FT.SEARCH index a|b LIMIT 0 10000"), args("FT.DROPINDEX index DD")} {
		*l = append(*l, request{args: FirstHop(Lookup(inner[0])).Wrap(inner), isPartitioned: true})
	}
	l.add("VADD vectorset VALUES 4 1 2 3 4 new EF 1000000")
	l.add("VSIM vectorset ELE m1 COUNT 1000000 EF 1000000 WITHATTRIBS")
	l.add("VSIM vectorset ELE m1 FILTER-EF 1000000 FILTER", repeatedArg("", 100, ".n<0 or ", ".n<0"))
	l.add("VSETATTR vectorset m1", repeatedArg(`{"a":[`, z.elements, "0,", "0]}"))
	l.add("VRANDMEMBER vectorset -10000000")
	l.add("VRANGE vectorset - +")
	for _, write := range []string{"HSET hash t", "JSON.SET json $"} {
		l.add(write, repeatedArg(`"`, z.elements/4, "w# ", `"`))
		for i := range 1 + z.scale/2 {
			l.addSetupToLast("FT.CREATE", fmt.Sprint("hashes", i), "SCHEMA t TEXT")
			l.addSetupToLast("FT.CREATE", fmt.Sprint("documents", i), "ON JSON SCHEMA $ AS t TEXT")
		}
	}
}
