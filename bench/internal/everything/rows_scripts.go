package everything

import (
	"fmt"
	"strings"
)

const (
	limiterScript = `'local n = redis.call("INCR", KEYS[1])
		if n == 1 then redis.call("PEXPIRE", KEYS[1], ARGV[1]) end
		return {n, redis.call("PTTL", KEYS[1])}'`
	unlockScript = `'if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end return 0'`
	readScript   = `'local all = redis.call("HGETALL", KEYS[1]) local t = {}
		for i = 1, #all, 2 do t[all[i]] = all[i + 1] end return t["field:1"]'`
	callsScript = `'for i = 1, tonumber(ARGV[1]) do redis.call("HSET", KEYS[1], "field:" .. i, i) end return 1'`
	loopScript  = `'local s = 0 for i = 1, tonumber(ARGV[1]) do s = s + i % 7 end return s'`
	textScript  = `'local t = {}
		for i = 1, tonumber(ARGV[1]) do t[#t + 1] = string.format("%s:%05d", "key", i):upper() end
		return #table.concat(t, ",")'`
	sortScript = `'local t = {} for i = 1, tonumber(ARGV[1]) do table.insert(t, i * 7919 % 1009) end
		table.sort(t, function(a, b) return a > b end) return t[1]'`
	matchScript = `'local n = 0 for word in string.gmatch(ARGV[1], "%a+") do n = n + #word end return n'`
	jsonScript  = `'local t = cjson.decode(ARGV[1]) t.count = t.count + 1 return #cjson.encode(t)'`
	packScript  = `'return #cmsgpack.unpack(cmsgpack.pack(ARGV))'`
)

// library returns the source of a library with n functions besides the two that are called.
func library(n int) string {
	var b strings.Builder
	b.WriteString(`#!lua name=bench
		local limits = {step = 1}
		redis.register_function("bump", function(keys) return redis.call("INCRBY", keys[1], limits.step) end)
		redis.register_function{function_name = "peek", flags = {"no-writes"},
			callback = function(keys) return redis.call("GET", keys[1]) end}
	`)
	for i := range n {
		fmt.Fprintf(&b, `local function helper%d(key, field) return redis.call("HGET", key, field) or %[1]d end
			redis.register_function("f%[1]d", function(keys, args) return helper%[1]d(keys[1], args[1]) end)
		`, i)
	}
	return b.String()
}

var scriptFamilies = []family{{
	sizes: []size{{label: "1000 keys", n: 1, keys: 1000}, {label: "20,000 keys", n: 1, keys: 20_000}},
	rows: []row{
		{name: "Lua: EVAL rate limiter", send: "EVAL " + limiterScript + " 1 k%k 60000"},
		{name: "Lua: EVALSHA rate limiter", send: "EVALSHA %v 1 k%k 60000", value: "SCRIPT LOAD " + limiterScript},
		{name: "Lua: EVALSHA unlock", send: "EVALSHA %v 1 k%k token", value: "SCRIPT LOAD " + unlockScript,
			before: "SET k%k token"},
	},
}, {
	fill: hashFill,
	sizes: []size{
		{label: "10 elements", n: 10, keys: 1000, text: document(10)},
		{label: "1000 elements", n: 1000, keys: 20, text: document(1000)},
	},
	rows: []row{
		{name: "Lua: EVAL_RO HGETALL", send: "EVAL_RO " + readScript + " 1 k%k"},
		{name: "Lua: EVALSHA_RO HGETALL", send: "EVALSHA_RO %v 1 k%k", value: "SCRIPT LOAD " + readScript},
		{name: "Lua: redis.call per element", send: "EVAL " + callsScript + " 1 k%k %N"},
		{name: "Lua: arithmetic", send: "EVAL " + loopScript + " 0 %N"},
		{name: "Lua: string.format", send: "EVAL " + textScript + " 0 %N"},
		{name: "Lua: table.sort", send: "EVAL " + sortScript + " 0 %N"},
		{name: "Lua: string.gmatch", send: "EVAL " + matchScript + " 0 %T"},
		{name: "Lua: cjson", send: "EVAL " + jsonScript + " 0 %T"},
		{name: "Lua: cmsgpack", send: "EVAL " + packScript + " 0 %N*( member:%i )"},
	},
}, {
	fill: "SET k%k 1",
	sizes: []size{
		{label: "library of 2 functions", n: 1, keys: 1000, text: library(0)},
		{label: "library of 100 functions", n: 1, keys: 1000, text: library(98)},
	},
	rows: []row{
		{name: "Lua: FCALL", send: "FCALL bump 1 k%k", value: "FUNCTION LOAD %T"},
		{name: "Lua: FCALL_RO", send: "FCALL_RO peek 1 k%k", value: "FUNCTION LOAD %T"},
	},
}}
