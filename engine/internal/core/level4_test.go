package core

import (
	"strings"
	"testing"
)

// atLevel runs a command as a batch of a level, and returns the reply.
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

// Options that have come with level 4 are errors in older logs.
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

// A script of an older log gets the same error for an option as for any argument that is too many.
func TestNewOptionsGiveArityErrorsInOlderScripts(t *testing.T) {
	n := newNode(t)
	for _, script := range []string{"return redis.call(unpack(ARGV))", "return redis.pcall(unpack(ARGV)).err"} {
		got := n.atLevel(3, "EVAL", script, "0", "SISMEMBER", "s", "a", "XX")
		if want := n.atLevel(3, "EVAL", script, "0", "SCARD", "s", "a", "XX"); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}
