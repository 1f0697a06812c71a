package backup

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

func TestLogKeyFilterIncludesIndirectCommands(t *testing.T) {
	for want, lines := range map[relevance][]string{
		writer: {
			"FT.DROPINDEX i DD", "FT.DROP i", "FT._DROPINDEXIFX i dd", "FT._RELAYWRITE 16 state FT.DROPINDEX i DD",
			"ONCE s 1 FT.DROPINDEX i DD", "ONCE s 1 FLUSHDB", "flushall", "SWAPDB 0 1", "ONCE s 1 DEL other key",
			"ONCE s 1 JSON.MSET other $ 1 key $ 2", "SORT other STORE key", "XGROUP DESTROY key group",
			"HIMPORT SET key fields 1", "FOXTAIL CHANGES key MATCH *", "FCALL f 2 other key",
		},
		possibleWriter: {"FCALL f 0", "fcall f 1 other", "ONCE s 1 FCALL f 0 key", "EVALSHA unknown 1 other"},
		unrelated: {
			"FT.DROPINDEX i", "FT.DROP i KEEPDOCS", "FT.DROP", "FT.SEARCH i dd", "FT.ALIASADD a dd",
			"FT._RELAYWRITE 16 state FT.DROPINDEX i", "FT._RELAYWRITE", "ONCE s 1 SET other key", "ONCE s 1",
			"XGROUP DESTROY other key", "XGROUP", "XGROUP nothing key", "FCALL_RO f 0", "EVAL", "EVALSHA",
			"FUNCTION FLUSH", "ACL SETUSER key",
		},
	} {
		for _, line := range lines {
			f := logFilter{patterns: patterns{[]byte("key")}}
			if got := f.classify(&engine.Change{Args: bytes.Fields([]byte(line))}); got != want {
				t.Errorf("%s: got the relevance %d, want %d", line, got, want)
			}
		}
	}
}

func TestOnlyPlainScriptsAreProvedToWriteDeclaredKeys(t *testing.T) {
	for want, sources := range map[bool][]string{
		true: {
			`return 1`,
			`return redis.call('incr', KEYS[1])`,
			`server.pcall("SET", KEYS[2], redis.call('get', ARGV[1]), 'PX', 5)`,
			`if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end`,
		},
		false: {
			`return redis.call('del', ARGV[1])`,
			`redis.call('incr', KEYS[1]) server.pcall('del', 'job:' .. ARGV[1])`,
			`redis.call('del', KEYS[1] .. ':lock')`,
			`redis.call('del', KEYS[1], ARGV[1])`,
			`redis.call('mset', KEYS[1], 1, ARGV[1], 2)`,
			`redis.call('rename', KEYS[1], ARGV[1])`,
			`redis.call('sort', KEYS[1], 'store', ARGV[1])`,
			`redis.call('xgroup', KEYS[1], ARGV[1], 'group')`,
			`redis.call('flushdb')`,
			`redis.call('get' .. 'del', ARGV[1])`,
			`redis.call(ARGV[1], KEYS[1])`,
			`redis.call('set', KEYS[1], redis.call('getdel', ARGV[1]))`,
			`local call = redis.call; call('del', ARGV[1])`,
			`KEYS[1] = ARGV[1]; redis.call('del', KEYS[1])`,
			"--redis.call('set',\nKEYS[1], ARGV[2] = ARGV[1]; redis.call('del', KEYS[1])",
			`_G['re' .. 'dis'].call('del', ARGV[1])`,
			`loadstring(ARGV[1])()`,
		},
	} {
		for _, source := range sources {
			if got := writesOnlyDeclaredKeys(source); got != want {
				t.Errorf("%s: got %v, want %v", source, got, want)
			}
		}
	}
}

func TestLogMarksScriptsThatMayHaveWrittenAKey(t *testing.T) {
	const plain, hidden = "redis.call('del',KEYS[1])", "redis.call('del',ARGV[1])"
	digest := func(source string) string { return fmt.Sprintf("%X", sha1.Sum([]byte(source))) }
	var batch engine.BatchWriter
	for _, line := range []string{
		"EVALSHA " + digest(plain) + " 1 before", "SCRIPT LOAD " + plain, "EVALSHA " + digest(plain) + " 1 after",
		"EVAL " + plain + " 1 other", "EVAL " + plain + " 1 key",
		"EVAL " + hidden + " 1 other key", "EVALSHA " + digest(hidden) + " 0 key",
	} {
		batch.Command(0, bytes.Fields([]byte(line)))
	}

	var out strings.Builder
	p := printer{out: &out, filter: logFilter{patterns: patterns{[]byte("key")}}}
	if err := p.Apply([]cluster.Entry{{Index: 8, Data: batch.Bytes()}}); err != nil {
		t.Fatal(err)
	}
	want := []string{
		`[possible writer] EVALSHA "` + digest(plain) + `" "1" "before"`,
		`EVAL "` + plain + `" "1" "key"`,
		`[possible writer] EVAL "` + hidden + `" "1" "other" "key"`,
		`[possible writer] EVALSHA "` + digest(hidden) + `" "0" "key"`,
	}
	if got := listedCommands(out.String()); !slices.Equal(got, want) {
		t.Errorf("foxtail log prints\n%q, want\n%q", got, want)
	}
}

func TestLogOfADatabaseHasEveryCommandThatCanChangeIt(t *testing.T) {
	const stays, leaves = "redis.call('incr',ARGV[1])", "redis.call('select',2)redis.call('del',ARGV[1])"
	for _, c := range []struct {
		selected        int
		line            string
		want, wantOfKey relevance // for database 2, without and with the pattern "key"
	}{
		{2, "SET key 1", writer, writer},
		{2, "SET other 1", writer, unrelated},
		{1, "SET key 1", unrelated, unrelated},
		{1, "ONCE s 1 SET key 1", unrelated, unrelated},
		{2, "FLUSHDB", writer, writer},
		{1, "FLUSHDB", unrelated, unrelated},
		{1, "FLUSHALL", writer, writer},
		{1, "ONCE s 1 FLUSHALL", writer, writer},
		{0, "SWAPDB 1 2", writer, writer},
		{0, "SWAPDB 2 1", writer, writer},
		{2, "SWAPDB 0 1", unrelated, unrelated},
		{1, "MOVE key 2", writer, writer},
		{2, "MOVE key 1", writer, writer},
		{1, "MOVE key 3", unrelated, unrelated},
		{1, "ONCE s 1 COPY other key REPLACE db 2", writer, writer},
		{1, "COPY key 2", unrelated, unrelated},
		{2, "FT.DROPINDEX i DD", writer, writer},
		{0, "FT._RELAYWRITE 16 state FT.DROPINDEX i DD", unrelated, unrelated},
		{1, "FOXTAIL CHANGES key MATCH *", unrelated, unrelated},
		{1, "FUNCTION FLUSH", writer, unrelated},
		{0, "CONFIG SET maxmemory 1", writer, unrelated},
		{2, "EVAL " + stays + " 0", writer, possibleWriter},
		{1, "EVAL " + stays + " 1 key", unrelated, unrelated},
		{1, "EVAL " + leaves + " 0", possibleWriter, possibleWriter},
		{1, "EVALSHA unknown 1 key", possibleWriter, possibleWriter},
		{1, "FCALL f 0", possibleWriter, possibleWriter},
	} {
		change := engine.Change{DB: c.selected, Args: bytes.Fields([]byte(c.line))}
		f := logFilter{db: database{2, true}}
		got := f.classify(&change)
		f.patterns = patterns{[]byte("key")}
		if gotOfKey := f.classify(&change); got != c.want || gotOfKey != c.wantOfKey {
			t.Errorf("%s in database %d: got the relevances %d and %d, want %d and %d",
				c.line, c.selected, got, gotOfKey, c.want, c.wantOfKey)
		}
	}
}

func TestOnlyScriptsWithLiteralCommandsAreProvedToStayInTheirDatabase(t *testing.T) {
	for want, sources := range map[bool][]string{
		true: {
			`return redis.call('incr', ARGV[1] .. ':count')`,
			`server.pcall("JSON.SET", KEYS[1] .. select(1, 'a'), '$', 1) redis.call('publish', KEYS[2], 1)`,
			`redis.call('flushdb') redis.log(redis.LOG_NOTICE, 'x') return redis.status_reply('OK')`,
		},
		false: {
			`redis.call('SELECT', 2)`, `redis.call('move', KEYS[1], 2)`, `redis.pcall("copy", 'a', 'b', 'db', 2)`,
			`redis.call('swapdb', 1, 2)`, `redis.call('flushall')`, `redis.call 'flushall'`,
			`redis.call('sel' .. 'ect', 2)`, `redis.call(ARGV[1], 2)`, `local call = redis.call; call('select', 2)`,
			`redis.call('set', KEYS[1], redis.call('move', KEYS[1], 2))`, `loadstring(ARGV[1])()`,
		},
	} {
		for _, source := range sources {
			if got := staysInDatabase(source); got != want {
				t.Errorf("%s: got %v, want %v", source, got, want)
			}
		}
	}
}

func TestLogOfADatabaseUsesEarlierScriptsAndCountsSlotRangesAsDatabaseZero(t *testing.T) {
	const source = "redis.call('del',ARGV[1])"
	var earlier, batch engine.BatchWriter
	earlier.Command(3, bytes.Fields([]byte("SCRIPT LOAD "+source)))
	batch.Command(1, bytes.Fields(fmt.Appendf(nil, "EVALSHA %x 0 key", sha1.Sum([]byte(source)))))
	batch.Command(engine.PartsFrom+5, bytes.Fields([]byte("DEL key")))

	var out strings.Builder
	p := printer{out: &out, after: 7, filter: logFilter{db: database{0, true}}}
	if err := p.Apply([]cluster.Entry{{Index: 7, Data: earlier.Bytes()}, {Index: 8, Data: batch.Bytes()}}); err != nil {
		t.Fatal(err)
	}
	if got, want := listedCommands(out.String()), []string{`DEL "key"`}; !slices.Equal(got, want) {
		t.Errorf("foxtail log prints %q, want %q", got, want)
	}
}

func TestLogRefusesAContradictoryOrImpossibleDatabase(t *testing.T) {
	for _, c := range []struct {
		ofFlag, ofAddress database
		want              database // not set for a refusal
	}{
		{database{2, true}, database{}, database{2, true}},
		{database{2, true}, database{2, true}, database{2, true}},
		{database{}, database{0, true}, database{0, true}},
		{database{2, true}, database{1, true}, database{}},
		{database{16, true}, database{}, database{}},
	} {
		got, err := listedDatabase(c.ofFlag, c.ofAddress)
		if (err == nil) != c.want.isSet || err == nil && got != c.want {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

// listedCommands returns the commands in the output of foxtail log for the entry 8.
func listedCommands(output string) (commands []string) {
	for line := range strings.Lines(output) {
		_, command, _ := strings.Cut(strings.TrimSpace(line), " 8 - ")
		commands = append(commands, command)
	}
	return commands
}
