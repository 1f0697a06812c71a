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

// listedCommands returns the commands in the output of foxtail log for the entry 8.
func listedCommands(output string) (commands []string) {
	for line := range strings.Lines(output) {
		_, command, _ := strings.Cut(strings.TrimSpace(line), " 8 - ")
		commands = append(commands, command)
	}
	return commands
}
