package core

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/lua"
)

// observerScript runs the command in its arguments, and stores all that a script can learn from the call.
const observerScript = `if KEYS[2] then redis.setresp(3) end
local r = redis.pcall(unpack(ARGV))
local seen = redis.sha1hex(cmsgpack.pack(r)) .. collectgarbage('count') .. tostring({}) .. math.random(1000000)
redis.pcall('SET', KEYS[1], seen .. string.format(' %.17g', os.clock()))
return r`

// statefulLibrary has state in upvalues and tables, which must not outlast a call.
const statefulLibrary = `#!lua name=lib
local calls, list, map, meta = 0, {5, 3, 9, 1}, {a = 1, b = {c = 2}}, {}
local function counter() local n = 0 return function() n = n + 1 return n end end
local next_number = counter()
local function change(keys, args)
  calls = calls + 1
  for _, how in ipairs(args) do
    how = tonumber(how) % 12
    if how == 0 then table.insert(list, 1, calls) elseif how == 1 then table.remove(list, 1)
    elseif how == 2 then table.sort(list) elseif how == 3 then map[keys[1] .. #list] = {}
    elseif how == 4 then map.b.c = map.b.c + next_number()
    elseif how == 5 then setmetatable(map, meta) meta.__index = list
    elseif how == 6 then rawset(map, {}, calls) elseif how == 7 then map.a = nil list[2] = 7
    elseif how == 8 then for i = 1, 3000 do list[#list + 1] = i end
    elseif how == 9 then pcall(cjson.encode_max_depth, 2) math.randomseed(calls)
    elseif how == 10 then coroutine.wrap(function() calls = calls + 1 coroutine.yield() end)()
    else error('stop') end
  end
  local seen = {calls, #list, list[1], map.b.c, tostring(map[1]), next_number(), collectgarbage('count'), os.clock()}
  for k, v in pairs(map) do seen[#seen + 1] = tostring(k) .. tostring(v) end
  for k in pairs(_G) do seen[#seen + 1] = k end
  return table.concat(seen, ' ') .. math.random(1000) .. tostring(pcall(cjson.encode, {{{1}}}))
end
redis.register_function('change', function(keys, args)
  local s = change(keys, args) redis.call('SET', keys[1], s) return s
end)
redis.register_function{function_name = 'look', callback = change, flags = {'no-writes'}}`

var textWords = strings.Fields("red fox wolf den running runs ran gray the of berry berries north south hunt hunted " +
	"foxes fix box ridge Über 東京 mice")

func (g *generator) word() string {
	if g.rand.IntN(3) == 0 {
		return "w" + strconv.Itoa(g.rand.IntN(g.h.universe))
	}
	return pick(g.rand, textWords...)
}

func (g *generator) sentence() string {
	words := make([]string, pick(g.rand, 1, 2, 3, 8, 8, 8+g.h.longPercent*5))
	for i := range words {
		words[i] = g.word()
	}
	return strings.Join(words, " ")
}

// vector returns few different components, so that distances are often equal.
func (g *generator) vector() (components []string, blob string) {
	var b []byte
	for range g.h.dimensions {
		f := pick(g.rand, 0, 1, 1, -1, float32(g.rand.IntN(g.h.universe))/8)
		components = append(components, fmt.Sprint(f))
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(f))
	}
	return components, string(b)
}

func (g *generator) streamID() string {
	r := g.rand
	ms := g.nowMs - int64(r.IntN(3000))
	if n := len(g.streamMs); n > 0 && r.IntN(5) > 0 {
		ms = g.streamMs[n-1-r.IntN(min(n, pick(r, 3, 30, 300)))]
	}
	return fmt.Sprintf("%d-%d", ms, pick(r, 0, 0, 1, r.IntN(g.h.universe)))
}

func (g *generator) json(depth int) string {
	r := g.rand
	n := pick(r, 0, 1, 2, 3, 4)
	if depth == 0 && r.IntN(4) == 0 {
		n = r.IntN(g.h.universe)
	}
	var items []string
	switch kind := r.IntN(4 + 3*depth); kind {
	case 0, 1:
		for i := range n {
			name := pick(r, "a", "b", "name", "arr", "k"+strconv.Itoa(i))
			if n > 4 {
				name = "k" + strconv.Itoa(r.IntN(g.h.universe))
			}
			items = append(items, fmt.Sprintf("%q:%s", name, g.json(depth+1)))
		}
		return "{" + strings.Join(items, ",") + "}"
	case 2:
		for range n {
			items = append(items, g.json(depth+1))
		}
		return "[" + strings.Join(items, ",") + "]"
	case 3:
		for range n {
			items = append(items, strconv.Itoa(r.IntN(9)))
		}
		return "[" + strings.Join(items, ",") + "]"
	}
	return pick(r, "1", "2", "-0.5", "true", "null", strconv.Quote(g.element(false)), strconv.Itoa(r.IntN(1000)))
}

func (g *generator) query(depth int) string {
	r := g.rand
	switch dice := r.IntN(24 + 20*depth); {
	case dice < 4:
		return "(" + g.query(depth+1) + pick(r, " ", " | ", " -", " ~") + g.query(depth+1) + ")"
	case dice < 7 && depth == 0:
		return "*"
	case dice < 10 && depth == 0:
		return pick(r, "*", "("+g.query(1)+")") + pick(r, "=>[KNN 3 @v $q AS d]", "=>[KNN 40 @v $q]")
	}
	return pick(r, g.word(), g.word(), g.word(), "fo*", "w1*", "*ox", "%fox%", "%%w12%%", "w'w?1*'", `"red fox"`,
		"@t:("+g.word()+" "+g.word()+")", "@g:{"+g.word()+"|north}", "@g:{w*}", "@n:[0 +inf]",
		fmt.Sprintf("@n:[%d (%d]", r.IntN(5), r.IntN(g.h.universe)), "@p:[12 12 150 km]", "ismissing(@n)",
		"@v:[VECTOR_RANGE 2 $q]")
}

// addFamilyValue adds an argument whose meaning depends on the command family, and reports whether it knows the name.
func (g *generator) addFamilyValue(name string, isInLongList bool) bool {
	r, u := g.rand, g.h.universe
	fields := func(choices ...string) { g.add(strings.Split(pick(r, choices...), " ")...) }
	isStream := strings.HasPrefix(g.command, "x")
	isJSON := strings.HasPrefix(g.command, "json.")
	switch {
	case isStream && (name == "start" || name == "end"):
		g.add(pick(r, map[string]string{"start": "-", "end": "+"}[name], g.streamID()))
	case isStream && (name == "id" || strings.HasSuffix(name, "-id") || strings.HasSuffix(name, "_id")):
		g.add(pick(r, g.streamID(), g.streamID(), g.streamID(), "0-1"))
	case isStream && name == "field":
		g.streamMs = append(g.streamMs, g.nowMs)
		g.add(pick(r, "f", "f", g.element(false)))
	case name == "unread":
		g.add(pick(r, ">", ">", ">", "0"))
	case name == "group" || name == "groupname":
		g.add(pick(r, "g0", "g0", "g1"))
	case name == "consumer" || name == "consumername" || name == "pid":
		g.add(pick(r, "c0", "c1", "c2"))
	case name == "min-idle-time":
		g.addInt(0, 0, 500)
	case name == "trim":
		g.add(pick(r, []string{"MAXLEN", "~", strconv.Itoa(r.IntN(u))}, []string{"MAXLEN", strconv.Itoa(u)},
			[]string{"MINID", pick(r, "~", "="), g.streamID()}, []string{"MAXLEN", "~", "5", "LIMIT", "150"})...)

	case isJSON && name == "path":
		k, i := "k"+strconv.Itoa(r.IntN(u)), strconv.Itoa(r.IntN(pick(r, 3, u)))
		g.add(pick(r, "$", "$", ".", "$.a", "$.a", "$.b", "$.arr", "$.arr", ".arr", "$.*", "$..a", "$..*", "$[*]",
			"$."+k,
			"$.a."+k, "$.a.*", "$.arr["+i+"]", "$["+i+"]", "$.arr[:"+i+"]", "$.arr[1::2]", "$.arr[?(@ > 3)]",
			"$.a[?(@ < 500)]",
			"$[?(@.a == 1)]", `$..[?(@ =~ "m1.*")]`, "$.arr[-1]", "$.a[?(@ == $.b)]", "$.a.length()", "sum($..a)"))
	case name == "json-string":
		g.add(strconv.Quote(g.element(false)))
	case isJSON && name == "value" && isInLongList:
		g.add(g.json(3))
	case isJSON && name == "value":
		g.add(g.json(0))

	case name == "vadd":
		key := g.words[1]
		components, _ := g.vector()
		g.add(slices.Concat([]string{"VALUES", strconv.Itoa(len(components))}, components,
			[]string{g.element(false), quantizationOf(key)})...)
		if r.IntN(2) == 0 {
			g.add("SETATTR", fmt.Sprintf(`{"n":%d,"s":%q}`, r.IntN(5), g.word()))
		}
	case name == "vector":
		components, _ := g.vector()
		g.add(append([]string{"VALUES", strconv.Itoa(len(components))}, components...)...)
	case name == "attributes":
		g.add(pick(r, "", `{"n":1}`, `{"n":"x","s":[1,2]}`, `{"other":2}`, "no json"))
	case name == "vector-filter":
		g.add(pick(r, ".n > 1", ".n == 0", `.s == "fox" or .n < 2`, ".other", `.s in ["red", "den"]`))

	case name == "how":
		g.addInt(r.IntN(11), r.IntN(12))
	case name == "function":
		g.add(pick(r, "change", "look"))
	case name == "function-code":
		g.add(statefulLibrary + pick(r, "", "\n-- changed",
			"\nlocal words = ('a b'):gmatch('%a') redis.register_function('other', function() return words() end)"))
	case name == "library-name":
		g.add("lib")
	case name == "script":
		g.add(g.script())
	case name == "sha1":
		g.add(lua.SHA1Hex(g.script()))
	case name == "default-user":
		g.add("default")

	case !strings.HasPrefix(g.command, "ft."):
		return false
	case name == "name":
		g.add(pick(r, "hashes", "hashes", "json", "json", "third"))
	case name == "alias":
		g.add(pick(r, "third", "fourth"))
	case name == "schema":
		g.addSchema()
	case name == "new-attribute":
		fields("x TEXT", "y TAG SORTABLE", "z NUMERIC", "$.x AS x TEXT")
	case name == "query":
		g.add(g.query(0))
	case name == "params":
		_, blob := g.vector()
		g.add("PARAMS", "2", "q", blob)
	case name == "dialect":
		g.addInt(2, 2, 3)
	case name == "attribute":
		g.add(pick(r, "n", "g", "g", "t"))
	case name == "returned":
		fields("RETURN 2 n g", "RETURN 1 t", "RETURN 1 d")
	case name == "scorer":
		fields("BM25STD", "BM25STD.NORM", "BM25STD.TANH", "BM25", "TFIDF", "TFIDF.DOCNORM", "DISMAX", "DOCSCORE")
	case name == "search-option":
		fields("HIGHLIGHT", "SUMMARIZE", "SLOP 1 INORDER", "INKEYS 3 doc:1 doc:2 js:1", "INFIELDS 1 t", "TIMEOUT 100")
	case name == "loaded":
		fields("LOAD *", "LOAD 3 @n @g @__key", "LOAD 3 @n @g @t")
	case name == "stage":
		fields("GROUPBY 1 @g REDUCE COUNT 0 AS c REDUCE SUM 1 @n AS n",
			"GROUPBY 0 REDUCE AVG 1 @n AS n REDUCE STDDEV 1 @n",
			"GROUPBY 1 @n REDUCE TOLIST 1 @g AS g", "GROUPBY 1 @g REDUCE FIRST_VALUE 1 @n AS n",
			"GROUPBY 1 @g REDUCE FIRST_VALUE 4 @n BY @g DESC AS n", "GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @g 3 AS g",
			"GROUPBY 0 REDUCE QUANTILE 2 @n 0.5 AS n REDUCE COUNT_DISTINCTISH 1 @g REDUCE COUNT_DISTINCT 1 @g",
			"GROUPBY 1 @g REDUCE MIN 1 @n AS n REDUCE MAX 1 @n", "SORTBY 2 @n DESC", "SORTBY 1 @g MAX 5", "LIMIT 1 4",
			"LIMIT 0 1000", "APPLY @n*0.1 AS n", "APPLY upper(@g) AS g", "FILTER @n>2", "APPLY 1/@n AS x", "WITHCOUNT")
	case name == "hybrid":
		fields("VSIM @v $q", "VSIM @v $q KNN 2 K 3 FILTER @n:[1 +inf]", "VSIM @v $q RANGE 2 RADIUS 3 COMBINE LINEAR 0",
			"VSIM @v $q COMBINE RRF 2 WINDOW 3")
	case name == "doc-key":
		g.add(g.key())
	case name == "doc-fields":
		g.addDocumentFields()
	case name == "language":
		g.add(pick(r, "german", "english"))
	case name == "word":
		g.add(g.word())
	case name == "sentence":
		g.add(g.word() + pick(r, "", "", " "+g.word()))
	case name == "prefix":
		g.add(pick(r, "w", "w1", "fo", "r", "W12", "über"))
	default:
		return false
	}
	return true
}

func quantizationOf(key string) string { return []string{"Q8", "NOQUANT", "BIN"}[key[len(key)-1]%3] }

func (g *generator) addSchema() {
	r := g.rand
	options := func(choices ...string) { g.add(strings.Fields(pick(r, choices...))...) }
	isJSON := g.words[1] == "json"
	if isJSON {
		options("ON JSON PREFIX 1 js:")
	} else {
		options("PREFIX 1 doc:", "PREFIX 1 doc:", "PREFIX 2 doc:1 doc:2", "")
	}
	options("", "", "", "FILTER @n>1", "FILTER !exists(@g)", "STOPWORDS 0", "NOOFFSETS", "NOFREQS", "LANGUAGE german",
		"SCORE_FIELD s", "LANGUAGE_FIELD l")

	g.add("SCHEMA")
	attribute := func(name string, choices ...string) {
		if isJSON {
			g.add("$."+name+pick(r, "", "", "", map[string]string{"g": "[*]", "t": "[*]", "u": "..*"}[name]), "AS")
		}
		g.add(name)
		options(choices...)
	}
	attribute("t", "TEXT", "TEXT SORTABLE", "TEXT WEIGHT 2.5 NOSTEM")
	attribute("u", "TEXT", "TEXT INDEXEMPTY")
	attribute("g", "TAG SORTABLE", "TAG SORTABLE", "TAG", "TAG CASESENSITIVE INDEXMISSING")
	attribute("n", "NUMERIC INDEXMISSING SORTABLE", "NUMERIC INDEXMISSING")
	attribute("p", "GEO")
	attribute("v", "VECTOR "+pick(r, "FLAT", "HNSW")+" 6 TYPE FLOAT32 DIM "+strconv.Itoa(g.h.dimensions)+
		" DISTANCE_METRIC "+pick(r, "L2", "IP", "COSINE"))
}

func (g *generator) addDocumentFields() {
	r := g.rand
	_, blob := g.vector()
	all := [][2]string{{"t", g.sentence()}, {"u", g.sentence()}, {"g", g.word() + pick(r, "", ",north", ","+g.word())},
		{"n", pick(r, "0", "-0", "0.1", "1e17", strconv.Itoa(r.IntN(5)), strconv.Itoa(r.IntN(g.h.universe)))},
		{"p", fmt.Sprintf("%d,%d", 10+r.IntN(4), 10+r.IntN(4))}, {"v", blob}, {"s", "0.5"}, {"l", "german"}}
	if r.IntN(30) == 0 {
		all[r.IntN(len(all))][1] = pick(r, "", "wrong")
	}
	const indexedFields = 6
	isWhole := r.IntN(2) == 0
	for i, field := range all {
		completesDocument := isWhole && (i == 0 || i < indexedFields && r.IntN(8) > 0)
		isOnlyField := i == len(all)-1 && len(g.words) < 3
		if completesDocument || r.IntN(5) == 0 || isOnlyField {
			g.add(field[:]...)
		}
	}
}

func (g *generator) script() string {
	return pick(g.rand,
		`local t = {} for i = 1, ARGV[1] * 400 do t[{}] = i t['k' .. i] = i end local k, v = next(t)
		return redis.call('SET', KEYS[1], tostring(k) .. tostring(v) .. collectgarbage('count'))`,
		`return redis.call('SET', KEYS[1], table.concat(redis.call('TIME')) .. math.random() .. redis.call('INFO'))`,
		`for i = 1, ARGV[2] * 30 do redis.call('APPEND', KEYS[1], math.random(9)) end
		return redis.call('PUBLISH', 'c', 'x')`,
		`pcall(cjson.encode_number_precision, ARGV[1] + 1) pcall(cjson.encode_keep_buffer, false)
		return cjson.encode({1 / 3})`,
		`return {cjson.encode({1 / 3}), pcall(rawset, _G, 'x', 1),
		tostring(print), tostring(KEYS), tostring(redis.call)}`,
		`redis.call('SET', KEYS[1], 'x') redis.call('SELECT', 1) redis.call('INCR', KEYS[1]) error(tostring({}))`,
		"return "+strconv.Itoa(g.rand.IntN(1000)))
}

// vectorFunctions makes the vector number j, as a Lua table or as a blob. Half of the vectors have equal ones.
const vectorFunctions = `local function vector(j) local v = {}
	for d = 1, ARGV[6] do v[d] = math.floor(math.sin((j % 2 == 0 and j or j % 9) * d * 1.7) * (2 + j % 7)) end
	return v end
	local function blob(j) return struct.pack('<' .. ('f'):rep(ARGV[6]), unpack(vector(j))) end `

// special adds a command that no syntax suggests: one that fills or empties values in bulk, or that needs a reply of
// another command.
func (g *generator) special() {
	r, u := g.rand, g.h.universe
	key := g.key()
	loop := func(body string) {
		from := r.IntN(u)
		if strings.Contains(body, "(j)") {
			body = vectorFunctions + body
		}
		g.add("EVAL", "for j = ARGV[1], ARGV[2] do local i = j % ARGV[3] "+body+" end", "1", key,
			strconv.Itoa(from), strconv.Itoa(from+r.IntN(pick(r, 10, u/4, u, u))), strconv.Itoa(u), g.tag(),
			strconv.Itoa(g.h.expiryMs), strconv.Itoa(g.h.dimensions))
	}

	switch dice := r.IntN(10); {
	case dice == 0:
		g.add("EVAL", `local d = redis.call('DUMP', KEYS[1])
			if d then return redis.call('RESTORE', KEYS[2], 0, d, 'REPLACE') end`, "2", key, g.key())
	case g.family == "keys" && dice < 4 && !g.avoids(feature.ReplicatedScans):
		g.add("EVAL", `local cursor = '0' repeat local r = redis.call('SCAN', cursor, 'COUNT', ARGV[1]) cursor = r[1]
			redis.call('SET', KEYS[1], redis.sha1hex((redis.call('GET', KEYS[1]) or '') .. cmsgpack.pack(r)))
			until cursor == '0' return redis.call('GET', KEYS[1])`, "1", g.tag()+"pages", pick(r, "1", "10", "100"))
	case g.family == "keys":
		loop(pick(r, "redis.call('SET', 'many:' .. ARGV[4] .. i, i)", "redis.call('SET', 'many:' .. ARGV[4] .. i, i)",
			"redis.call('DEL', 'many:' .. ARGV[4] .. i)",
			"redis.call('SET', 'many:' .. ARGV[4] .. i, i, 'PX', ARGV[5] + i % 7)",
			"redis.pcall('BLESS', 'SET', 'many:' .. ARGV[4] .. i, 'NO-EVICT')",
			"redis.call('LOCK', 'many:' .. ARGV[4] .. i, ARGV[5])"))
	case g.family == "stream" && r.IntN(100) < g.h.extremePercent:
		g.add("EVAL", overflowScript, "1", key)
		g.isExtreme = true
	case g.family == "json" && r.IntN(100) < 3*g.h.extremePercent:
		g.addDeepDocument()
	case (g.family == "stream" || g.family == "waits") && dice < 4:
		g.add("XGROUP", "CREATE", key, pick(r, "g0", "g1"), "0", "MKSTREAM")
	case g.family == "stream":
		g.streamMs = append(g.streamMs, g.nowMs)
		loop(pick(r, "redis.call('XADD', KEYS[1], '*', 'f', i)",
			"redis.call('XADD', KEYS[1], '*', 'f' .. i % 3, ('v'):rep(i % 200))",
			"redis.call('XADD', KEYS[1], 'IDMP', 'c' .. i % 3, i, '*', 'f', i)",
			"local e = redis.call('XRANGE', KEYS[1], '-', '+', 'COUNT', 1 + i % 9) if e[1] then "+
				"redis.call('XDEL', KEYS[1], e[#e][1]) end",
			"local e = redis.call('XPENDING', KEYS[1], 'g0', '-', '+', 1 + i % 3) if e[1] then "+
				"redis.call('XACK', KEYS[1], 'g0', e[#e][1]) end"))
	case g.family == "vectorset":
		loop(pick(r, "redis.call('VREM', KEYS[1], 'm' .. i)",
			"redis.call('VSETATTR', KEYS[1], 'm' .. i, '{\"n\":' .. i % 4 .. '}')",
			"redis.call('VADD', KEYS[1], 'FP32', blob(j), 'm' .. i, '"+quantizationOf(key)+"')",
			"redis.call('VADD', KEYS[1], 'FP32', blob(j), "+
				"'m' .. i, '"+quantizationOf(key)+"', 'SETATTR', '{\"n\":' .. i % 4 .. '}')"))
	case g.family == "suggestion":
		loop(pick(r, "redis.call('FT.SUGADD', KEYS[1], 'w' .. i, i % 4 + 1)",
			"redis.call('FT.SUGDEL', KEYS[1], 'w' .. i)"))
	case g.family == "list":
		loop(pick(r, "redis.call('LINSERT', KEYS[1], 'BEFORE', 'm' .. i % 9, ('v'):rep(i % 300))",
			"redis.call('LREM', KEYS[1], 1, 'm' .. i)",
			"redis.call('RPUSH', KEYS[1], 'm' .. i)", "redis.pcall('LSET', KEYS[1], i, ('v'):rep(j % 500))",
			"redis.call('LPOP', KEYS[1])"))
	case g.family == "hash":
		loop(pick(r, "redis.call('HPEXPIRE', KEYS[1], ARGV[5] + i, 'FIELDS', 1, 'm' .. i)",
			"redis.call('HSET', KEYS[1], 'm' .. i, j)",
			"redis.call('HPERSIST', KEYS[1], 'FIELDS', 1, 'm' .. i)",
			"local f = redis.call('HRANDFIELD', KEYS[1]) if f then redis.call('HDEL', KEYS[1], f) end"))
	case g.family == "set":
		loop(pick(r, "redis.call('SPEXPIRE', KEYS[1], ARGV[5] + i, 'MEMBERS', 1, 'm' .. i)",
			"redis.call('SPOP', KEYS[1])"))
	case g.family == "sorted-set":
		loop(pick(r, "redis.call('ZINCRBY', KEYS[1], j % 3, 'm' .. i)",
			"local m = redis.call('ZRANDMEMBER', KEYS[1]) if m then redis.call('ZREM', KEYS[1], m) end"))
	case g.family == "json" && dice < 4:
		g.add("JSON.SET", key, "$", fmt.Sprintf(`{"a":{"a":%s},"b":1,"arr":[%s]}`, g.json(0), g.json(0)))
	case g.family == "json":
		loop(pick(r, "redis.call('JSON.SET', KEYS[1], '$.a.k' .. i, j)",
			"redis.call('JSON.DEL', KEYS[1], '$.a.k' .. i)",
			"redis.call('JSON.ARRINSERT', KEYS[1], '$.arr', 0, '\"' .. ('v'):rep(i % 40) .. '\"')",
			"redis.call('JSON.ARRPOP', KEYS[1], '$.arr', i)"))
	case g.family == "search":
		g.specialForSearch(key, loop)
	default:
		g.add(pick(r, []string{"MEMORY", "USAGE"}, []string{"DUMP"}, []string{"OBJECT", "ENCODING"},
			[]string{"OBJECT", "IDLETIME"})...)
		g.add(key)
	}
}

// specialForSearch adds a change of the documents that the search indexes cover.
func (g *generator) specialForSearch(key string, loop func(body string)) {
	r := g.rand
	components, _ := g.vector()
	field := pick(r, "t", "g", "n", "v", "u")
	isJSON := strings.HasPrefix(key, "js:")
	switch dice := r.IntN(20); {
	case dice < 3:
		loop(pick(r, "redis.call('DEL', 'doc:' .. ARGV[4] .. i, 'js:' .. ARGV[4] .. i)",
			"redis.call('PEXPIRE', 'doc:' .. ARGV[4] .. i, ARGV[5] + i % 3)",
			"redis.call('HPEXPIRE', 'doc:' .. ARGV[4] .. i, ARGV[5] + i % 3, 'FIELDS', 1, '"+field+"')",
			"redis.call('HSET', 'doc:' .. ARGV[4] .. i, 't', 'red fox w' .. j % 50 .. (' den'):rep(i % 4), 'g', "+
				"'w' .. j % 7, 'n', j % 11 / 10, 'v', blob(j))",
			"redis.call('HSET', 'doc:' .. ARGV[4] .. i, 't', 'wolf w' .. i, 'g', 'w' .. i, 'n', i, 'p', '12,12')",
			"redis.call('JSON.SET', 'js:' .. ARGV[4] .. i, '$', cjson.encode{t = {'fox w' .. j % 9}, g = {'north', "+
				"'w' .. i}, n = j % 5, v = vector(j)})"))
	case dice == 3:
		g.add("PEXPIRE", key, strconv.Itoa(r.IntN(g.h.expiryMs)))
	case dice < 12 && isJSON:
		g.add("JSON.SET", key, "$", fmt.Sprintf(`{"t":%s,"u":%s,"g":%s,"n":%s,"p":"12,11","v":[%s]}`,
			pick(r, strconv.Quote(g.sentence()), fmt.Sprintf("[%q,%q]", g.sentence(), g.word())),
			pick(r, `"den"`, `{"a":"fox"}`, "null"), pick(r, `"north"`, fmt.Sprintf(`[%q,"south"]`, g.word())),
			pick(r, "1", "2.5", "[1,7]", "null"), strings.Join(components, ",")))
	case isJSON:
		g.add(pick(r, []string{"JSON.ARRAPPEND", key, "$." + field, pick(r, strconv.Quote(g.sentence()), "3")},
			[]string{"JSON.ARRPOP", key, "$." + field}, []string{"JSON.DEL", key, "$." + field + pick(r, "", "[0]")},
			[]string{"JSON.SET", key, "$." + field + pick(r, "", "[0]"), pick(r, strconv.Quote(g.word()), "4", "[]")},
			[]string{"JSON.NUMINCRBY", key, "$..n", "1"}, []string{"JSON.STRAPPEND", key, "$..*", `" fox"`},
			[]string{"JSON.MERGE", key, "$", `{"t":"gray wolf","n":null}`}, []string{"JSON.CLEAR", key, "$." + field},
			[]string{"JSON.MSET", key, "$.n", "5", key, "$.g", `["x"]`})...)
	case dice < 15:
		g.add("HSET", key)
		g.addDocumentFields()
	default:
		g.add(pick(r, []string{"HDEL", key, field}, []string{"HINCRBY", key, "n", "1"},
			[]string{"HPERSIST", key, "FIELDS", "1", field},
			[]string{"HPEXPIRE", key, strconv.Itoa(r.IntN(g.h.expiryMs)), "FIELDS", "1", field},
			[]string{"HSETEX", key, "PX", strconv.Itoa(1 + r.IntN(g.h.expiryMs)), "FIELDS", "1", "t", g.sentence()},
			[]string{"HGETDEL", key, "FIELDS", "1", field}, []string{"HSETNX", key, "g", g.word()},
			[]string{"SET", key, "x"})...)
	}
}
