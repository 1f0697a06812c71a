package core

import (
	"strings"
	"testing"
)

// Old commands keep their results until the log reaches level 4. One engine gets both levels, as in an update.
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
