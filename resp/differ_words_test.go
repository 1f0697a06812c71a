package resp

import "strconv"

// far are times that no test lives to see, near ones that are over.
var (
	farMs  = strconv.FormatInt(4_000_000_000_000, 10)
	farSec = strconv.FormatInt(4_000_000_000, 10)
)

// argWords are the values of arguments, by "command:argument", "group:argument"
// or "argument".
var argWords = map[string][]string{
	// No time in the past: WATCH would notice later that the key is removed (docs/reference/compatibility.md).
	"set:unix-time-seconds":      {farSec, "4000000001", "0", "-5"},
	"set:unix-time-milliseconds": {farMs, "4000000000001", "0", "-5"},

	"milliseconds":           {"10000000", "100000000", "500000000", "0", "-1", "9223372036854775807"},
	"seconds":                {"10000", "100000", "500000", "0", "-1", "9223372036854775807"},
	"expire:seconds":         {"10000", "100000", "500000", "0", "-1", "50000"},
	"unix-time-seconds":      {farSec, farSec, "4000000001", "1", "0", "-5"},
	"unix-time-milliseconds": {farMs, farMs, "4000000000001", "1", "0", "-5"},
	"timeout":                {"0", "10000", "9000.5", "-1", "x"},
	"stream:milliseconds":    {"0", "10000000", "-1", "x"},
	"cursor":                 {"0", "0", "0", "x"},
	"scan:count":             {"100000"},
	"hscan:count":            {"100000"},
	"sscan:count":            {"100000"},
	"zscan:count":            {"100000"},
	"scan:type":              {"string", "list", "zset", "HASH", "x"},
	"db":                     {"0", "1", "2", "-1", "x", "99"},
	"index1":                 {"0", "1", "2", "-1", "x", "99"},
	"index2":                 {"0", "1", "2", "-1", "x", "99"},
	"spop:count":             {"100000", "0", "100000", "-1"},

	"destination-db":  {"0", "1", "2", "-1", "x", "99"},
	"numkeys":         {"1", "2", "0", "-1", "x", "10"},
	"setrange:offset": {"0", "1", "5", "100", "-1", "536870912"},
	"bitmap:offset": {
		"0", "1", "2", "7", "8", "9", "15", "16", "23", "31", "63", "64", "65", "100", "-1", "4294967296", "#0",
		"#1", "#7",
	},
	"bitmap:encoding": {"u1", "u2", "i2", "u8", "i8", "i5", "u13", "i64", "u63", "u32", "i16", "i1", "u64", "i65", "x"},
	"bitmap:value":    {"0", "1", "1", "0", "-1", "2"},
	"bitfield:value": {
		"0", "1", "-1", "3", "100", "255", "256", "-128", "-200", "9223372036854775807", "-9223372036854775808",
		"65535", "12345678901",
	},
	"bitop:operation": {"AND", "or", "XOR", "NOT", "x"},
	"increment":       {"1", "-1", "10", "9223372036854775807", "-9223372036854775808", "3", "0"},

	"incrbyfloat:increment":  {"1", "0.1", "-2.5", "1e17", "3.0e5", "inf", "-1e-7", "123456789012345678", "nan"},
	"hincrbyfloat:increment": {"1", "0.1", "-2.5", "1e17", "3.0e5", "inf", "-1e-7", "123456789012345678", "nan"},
	"zincrby:increment":      {"1", "0.1", "-2.5", "1e17", "3.0e5", "inf", "-inf", "nan", "2"},

	"sorted-set:score": {
		"1", "2", "3", "-1", "0", "1.5", "-2.25", "inf", "-inf", "100", "4096", "0.1", "1e3", "10", "nan", "x",
	},
	"sorted-set:min": {
		"1", "(1", "2", "(2", "-inf", "+inf", "(inf", "0", "1.5", "-5", "-", "+", "[f1", "(f1", "[f", "(f9", "[2",
		"x",
	},
	"sorted-set:max":   {"3", "(3", "10", "-inf", "+inf", "(inf", "100", "+", "[f5", "(f9", "[zz", "(", "x"},
	"sorted-set:start": {"0", "1", "-3", "(1", "-inf", "+inf", "2", "[f1", "(f1", "-", "+", "-100"},
	"sorted-set:stop":  {"-1", "1", "5", "(10", "+inf", "100", "[f9", "+", "-", "-2"},
	"weight":           {"1", "2", "0.5", "-1", "0", "inf", "x"},

	"stream:id": {
		"1-1", "2-0", "3-1", "5-0", "5-*", "7-7", "9-*", "0-0", "0", "x", "1-", "10-1", "12", "30-*", "31-*",
		"40-*", "30-1", "30-2", "31-0", "5-1", ">", "$", "18446744073709551615-*", "1-1-1",
	},
	"xadd:id": {
		"1-1", "2-0", "5-*", "5-*", "7-7", "9-*", "9-*", "30-*", "30-*", "30-*", "31-*", "40-*", "0-0", "x", "12",
	},
	"xreadgroup:id": {">", ">", ">", ">", "0", "5-0", "30-1", "x", "$"},
	"stream:start": {
		"-", "-", "+", "1-1", "(1-1", "2", "(2", "5", "30", "(30-1", "30-20", "(", "(-", "0", "x",
	},
	"stream:end": {
		"+", "+", "+", "-", "5", "(5-0", "9", "30", "31", "(31", "(+", "(0-0", "(18446744073709551615", "x",
	},
	"stream:count":             {"1", "2", "5", "100", "0", "-1", "10"},
	"threshold":                {"0", "1", "2", "5", "20", "50", "100", "5-0", "30-2", "31", "-1"},
	"groupname":                {"g", "g", "g", "h"},
	"group":                    {"g", "g", "g", "h"},
	"consumer":                 {"alice", "bob", "carol"},
	"consumername":             {"alice", "bob", "carol"},
	"xclaim:min-idle-time":     {"0", "0", "100000", "x", "-1"},
	"xautoclaim:min-idle-time": {"0", "0", "100000", "x"},
	"xreadgroup:min-idle-time": {"100000", "100000", "-1", "x"}, // see consumeWithReferences
	"xpending:min-idle-time":   {"0", "100000"},
	"ms":                       {"0", "100000"},
	"last-id":                  {"50-0", "50-1", "x"},
	"max_deleted_entry_id":     {"0-0", "5-0", "30-1"},
	"entries_added":            {"0", "5", "100", "-1"},
	"entries_read":             {"0", "5", "-1", "-2"},

	"longitude": {"13.361389", "15.087269", "0", "-122.4", "2.35", "-74", "181", "60.25", "14.5"},
	"latitude":  {"38.115556", "37.502669", "0", "37.7", "48.85", "40.7", "86", "-33.5", "38.2"},
	"radius":    {"1", "100", "200", "1000", "3000", "0", "0.001", "-1", "x"},
	"width":     {"1", "100", "1000", "3000", "-1"},
	"height":    {"1", "100", "1000", "3000", "-1"},
	"geo:count": {"1", "3", "0", "100"},

	"sort:pattern":    {"k*", "k*->f1", "nokey*", "k*->", "#", "w*", "*"},
	"sort_ro:pattern": {"k*", "k*->f1", "nokey*", "k*->", "#", "w*", "*"},
	"generic:offset":  {"0", "1", "3", "-1", "x"}, "generic:count": {"1", "2", "-1", "0", "10"},
	"ifdeq-digest": {"2d06800538d394c2", "0123456789ABCDEF"}, "ifdne-digest": {"2d06800538d394c2", "0123456789ABCDEF"},

	"len":         {"0", "1", "10", "-1"},
	"limit":       {"0", "1", "5", "-1", "x"},
	"num-matches": {"0", "1", "2", "-1"},
	"rank":        {"1", "-1", "2", "-2", "0"},

	"sha1": {
		"e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "x", "0000000000000000000000000000000000000000",
	},
	"script": {
		"return 1", "return redis.call('ping')", "return {KEYS, ARGV}", "return redis.sha1hex('x')",
		"x", "return redis.call('incr', KEYS[1])",
	},
	"function":             {"count", "COUNT", "peek", "fail", "nofunction"},
	"library-name":         {"lib", "other", "x"},
	"library-name-pattern": {"lib", "l*", "x"},
	"function-code": {
		testLibrary, "#!lua name=other\nredis.register_function('other', function() return 1 end)", "x",
		"#!lua name=bad\nx",
	},
}
