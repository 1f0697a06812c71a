package lua

import (
	"strconv"
	"strings"
	"testing"
)

// The expected values are those of Redis 8.8.
func TestMarkedJSONArrays(t *testing.T) {
	const marks, mark = "cjson.decode_array_with_array_mt(true) ", "{__is_cjson_array = true}"
	vm := New()
	for _, tt := range []struct{ before, value, want string }{
		{marks, "cjson.decode('[[],{}]')", "[[],{}]"},
		{"", "cjson.decode('[[],{}]')", "[{},{}]"},
		{marks, "cjson.new().decode('[]')", "{}"},
		{marks, "getmetatable(cjson.decode('[]'))", `{"__is_cjson_array":true}`},
		{marks, "(pcall(function() getmetatable(cjson.decode('[]')).x = 1 end))", "false"},
		{marks, "setmetatable(cjson.decode('[]'), nil)", "{}"},
		{"", "setmetatable({a = 1}, " + mark + ")", "[]"},
		{"", "setmetatable({[1] = 1, [300] = 3}, " + mark + ")", "[1]"},
		{"", "setmetatable({1, nil, 3}, " + mark + ")", "[1,null,3]"},
		{"", "setmetatable({}, {__is_cjson_array = false})", "{}"},
		{"", "setmetatable({}, setmetatable({}, {__index = " + mark + "}))", "[]"},
	} {
		script := tt.before + "return cjson.encode(" + tt.value + ")"
		if got := strings.TrimSpace(eval(vm, script)); got != strconv.Quote(tt.want) {
			t.Errorf("%s\n got %s\nwant %s", script, got, tt.want)
		}
	}
}

func TestJSONArraysHaveNoMarkAtLevel13(t *testing.T) {
	const script = "return cjson.encode({setmetatable({}, {__is_cjson_array = true}), cjson.decode_array_with_array_mt})"
	if got := strings.TrimSpace(eval(NewAt(13), script)); got != `"[{}]"` {
		t.Errorf("got %s", got)
	}
}
