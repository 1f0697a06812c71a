package resp

import (
	"bufio"
	"fmt"
	"net"
	"os"
	osexec "os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	nodes "github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// oracle is a connection to a redis-server that the test has started as a reference. Tests that need an oracle are
// skipped if redis-server is not installed.
type oracle struct {
	t    *testing.T
	conn net.Conn
	r    *bufio.Reader
	buf  []byte

	*product
}

func startOracle(t *testing.T, directives ...string) *oracle {
	t.Helper()
	path, err := osexec.LookPath("redis-server")
	if err != nil {
		t.Skip("redis-server is not installed")
	}
	return startOracleAt(t, path, directives...)
}

// startOracleAt starts the Redis or Valkey binary at path, and connects to it.
func startOracleAt(t *testing.T, path string, directives ...string) *oracle {
	t.Helper()
	port := nodes.FreePort(t)
	args := []string{"--port", fmt.Sprint(port), "--save", "", "--dir", t.TempDir(), "--bind", "127.0.0.1"}
	cmd := child.Command(path, append(args, directives...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = cmd.Wait() // The error only says that the process was killed.
	})
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if strings.Contains(lines.Text(), "Ready to accept connections") {
			break
		}
	}
	go func() {
		for lines.Scan() { // Drain the pipe, so that the server never blocks on its log.
		}
	}()
	conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(5 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	o := &oracle{t: t, conn: conn, r: bufio.NewReader(conn)}
	o.product = productOf(o)
	return o
}

// do sends one command and returns the raw RESP reply.
func (o *oracle) do(words ...string) string {
	o.t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	if _, err := o.conn.Write([]byte(b.String())); err != nil {
		o.t.Fatal(err)
	}
	for {
		if n := replyLen(o.buf); n > 0 {
			reply := string(o.buf[:n])
			o.buf = o.buf[n:]
			return reply
		}
		o.buf = slices.Grow(o.buf, max(len(o.buf), 4096))
		n, err := o.r.Read(o.buf[len(o.buf):cap(o.buf)])
		if err != nil {
			o.t.Fatal(err)
		}
		o.buf = o.buf[:len(o.buf)+n]
	}
}

// COMMAND INFO and COMMAND DOCS are compared for every command that both servers know, in RESP2 and RESP3.
func TestCommandRepliesMatchRedis(t *testing.T) {
	redis := startOracle(t)
	h := newHarness(t)
	c := h.dial()
	compared := 0
	for _, proto := range []string{"2", "3"} {
		redis.do("HELLO", proto)
		c.do("HELLO", proto)
		h.srv.table.each(func(cmd *command) {
			if cmd.row.Sub != nil || differsFromRedis70(cmd.row) {
				return // The two servers have different sets of subcommands.
			}
			for _, what := range []string{"INFO", "DOCS"} {
				want := redis.do("COMMAND", what, cmd.name)
				if unknown := map[string]bool{"*1\r\n$-1\r\n": true, "*1\r\n_\r\n": true, "*0\r\n": true,
					"%0\r\n": true, "*1\r\n*0\r\n": true}; unknown[want] {
					return
				}
				got := c.do("COMMAND", what, cmd.name)
				compared++
				if got, want := withoutProse(got), withoutProse(want); got != want {
					t.Errorf("RESP%s COMMAND %s %s:\n got %q\nwant %q", proto, what, cmd.name, got, want)
				}
			}
		})
	}
	if compared < 100 {
		t.Errorf("only %d answers were compared", compared)
	}
}

// withoutProse removes the descriptions from a COMMAND reply, because each server words them differently. It also
// merges the history entries of the same version.
func withoutProse(reply string) string {
	reply = prose.ReplaceAllString(reply, "$1...")
	return commandHistory.ReplaceAllStringFunc(reply, func(history string) string {
		versions := slices.Compact(versionNumber.FindAllString(history, -1))
		return "history " + strings.Join(versions, " ")
	})
}

var (
	prose          = regexp.MustCompile(`(\r\n(summary|complexity|replaced_by|notes)\r\n)\$\d+\r\n[^\r]*`)
	commandHistory = regexp.MustCompile(`history\r\n[*~]\d+\r\n(\*2\r\n\$\d+\r\n[\d.]+\r\n\$\d+\r\n[^\r]*\r\n)+`)
	versionNumber  = regexp.MustCompile(`\d+\.\d+\.\d+`)
)

// allowedInScriptsSince72 lists the blocking commands that scripts may call since Redis 7.2. In a script, they do not
// block.
var allowedInScriptsSince72 = map[string]bool{"blmove": true, "blpop": true, "brpop": true, "brpoplpush": true,
	"bzpopmax": true, "bzpopmin": true, "wait": true}

// differsFromRedis70 reports whether a command was added or changed in Redis 7.2 or later, or has an option of
// Foxtail's own. The reference server may be Redis 7.0, which describes such a command differently.
func differsFromRedis70(row *engine.Command) bool {
	newer := row.Doc().Since >= "7.2" || row.Doc().Since < "1" || allowedInScriptsSince72[row.Name]
	for _, h := range row.Doc().History {
		newer = newer || h[0] >= "7.2" || h[0] < "1"
	}
	return newer
}

// Session commands must refuse the same invalid requests as Redis, with the same error messages.
func TestSessionCommandErrorsMatchRedis(t *testing.T) {
	redis := startOracle(t)
	h := newHarness(t)
	c := h.dial()
	for _, line := range []string{
		"PING a b", "ECHO", "SELECT a", "SELECT -1", "SELECT 99", "SELECT 99999999999", "HELLO 4", "HELLO x",
		"HELLO 2 foo", "HELLO 2 AUTH x",
		"HELLO 2 SETNAME", "HELLO 2 AUTH default x foo", "AUTH x", "AUTH a b", "AUTH a b c", "AUTH", "CLIENT",
		"CLIENT nosuch",
		"CLIENT KILL", "CLIENT KILL a b", "CLIENT KILL 1:1", "CLIENT KILL ID x", "CLIENT KILL ID 0",
		"CLIENT KILL TYPE x", "CLIENT KILL TYPE pubsub",
		"CLIENT KILL ID 999", "CLIENT KILL USER x", "CLIENT KILL SKIPME x", "CLIENT KILL ID 1 x", "CLIENT LIST x",
		"CLIENT LIST TYPE x",
		"CLIENT LIST TYPE master", "CLIENT LIST ID x", "CLIENT LIST ID 999", "CLIENT PAUSE x", "CLIENT PAUSE -1",
		"CLIENT PAUSE 1 x",
		"CLIENT UNBLOCK x", "CLIENT UNBLOCK 1 x", "CLIENT UNBLOCK 99", "CLIENT NO-EVICT x", "CLIENT NO-EVICT on",
		"CLIENT GETREDIR",
		"CLIENT REPLY x", "CLIENT TRACKINGINFO", "CLIENT GETNAME", "CLIENT SETNAME x", "CLIENT GETNAME",
		"CLIENT SETNAME \x01",
		"COMMAND x", "COMMAND GETKEYS", "COMMAND GETKEYS PING", "COMMAND GETKEYS nosuch x", "COMMAND GETKEYS GET",
		"COMMAND GETKEYS GET a b", "COMMAND GETKEYS MSET a b c d",
		"COMMAND GETKEYS EVAL x 5 a", "COMMAND GETKEYS FCALL f x a", "COMMAND GETKEYS ZUNION 5 a",
		"COMMAND GETKEYSANDFLAGS EVAL x 5 a", "COMMAND GETKEYSANDFLAGS SET a b", "COMMAND GETKEYSANDFLAGS MSET a b c d",
		"COMMAND GETKEYSANDFLAGS COPY a b",
		"COMMAND LIST x", "COMMAND LIST FILTERBY x y", "COMMAND LIST FILTERBY MODULE x",
		"COMMAND LIST FILTERBY ACLCAT x",
		"COMMAND INFO nosuch", "COMMAND DOCS nosuch", "COMMAND INFO config|nosuch", "CONFIG", "CONFIG x", "CONFIG GET",
		"CONFIG GET nosuch",
		"CONFIG SET", "CONFIG SET a", "CONFIG SET a b", "CONFIG SET maxclients 1 a", "CONFIG SET maxclients x",
		"CONFIG SET maxclients 0",
		"CONFIG SET maxclients 100 maxclients 100", "CONFIG SET slowlog-max-len -1", "CONFIG SET proto-max-bulk-len x",
		"CONFIG SET protected-mode x", "CONFIG SET save x", "CONFIG SET client-output-buffer-limit x",
		"CONFIG SET databases 3", "CONFIG REWRITE",
		"CONFIG RESETSTAT", "CONFIG GET hash-max-ziplist-v*", "CONFIG GET client-o*-limit", "CONFIG GET timeout",
		// On a busy machine, redis-server may have logged an earlier command as slow.
		"CONFIG SET slowlog-log-slower-than -1", "SLOWLOG RESET",
		"SLOWLOG", "SLOWLOG x", "SLOWLOG GET x", "SLOWLOG GET -2", "SLOWLOG LEN", "SLOWLOG RESET", "SLOWLOG GET",
		"LATENCY x", "LATENCY LATEST",
		"LATENCY HISTORY x", "LATENCY RESET", "CLUSTER", "CLUSTER x", "CLUSTER SLOTS", "CLUSTER HELP", "CLUSTER INFO",
		"CLUSTER KEYSLOT a",
		"READONLY", "READWRITE", "ASKING", "DEBUG", "DEBUG SLEEP 0", "MULTI x", "EXEC", "DISCARD", "WATCH", "UNWATCH",
		"UNWATCH x", "ROLE x", "SHUTDOWN x", "SHUTDOWN SAVE NOSAVE",
		"BGSAVE x", "TIME x", "MEMORY x", "nosuch", "nosuch a b c", "INFO nosuch", "RESET x", "SHUTDOWN ABORT",
		"MULTI", "WATCH a", "MULTI", "GET", "EXEC", "MULTI", "PING", "SELECT 1", "SET a 1", "SELECT 99", "INCR a",
		"ECHO x", "GET a", "EXEC", "GET a", "SELECT 0",
		"WATCH a", "SET a 2", "MULTI", "GET a", "EXEC", "MULTI", "DISCARD", "RESET",
		"MULTI", "EXEC x", "EXEC", "WATCH a", "SET a 3", "EXEC x", "MULTI", "GET a", "EXEC", "MULTI",
		"SSUBSCRIBE a", "EXEC",
		"EVAL_RO return{} 0", "SCRIPT EXISTS 8f0732537dcef5e06b4e8371446724937f2bc51f",
		"EVALSHA_RO 8f0732537dcef5e06b4e8371446724937f2bc51f 0", "MULTI", "EVAL_RO return{{}} 0", "EXEC",
		"EVALSHA_RO 2821c64eb99704d2f0b9dd168659fa1cc47227c4 0", "QUIT now",
	} {
		words := strings.Split(line, " ")
		want := redis.do(words...)
		if got := c.do(words...); got != want {
			t.Errorf("%s:\n got %q\nwant %q", line, got, want)
		}
	}
}

// This test checks the expected replies in testdata/*.txt against redis-server, if it is installed. The acceptance
// tests run the same scripts against Foxtail nodes.
func TestSessionScriptsOnRedis(t *testing.T) {
	tier.Medium(t)
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no session scripts: %v", err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			f, err := transcript.Parse(path, text)
			if err != nil {
				t.Fatal(err)
			}
			redis := startOracle(t).conn.RemoteAddr().String()
			b := transcript.NewRemote(transcript.Server{Proto: 2, Dial: func(string) (transcript.Stream, error) {
				return net.Dial("tcp", redis)
			}})
			defer b.Close()
			rep, err := f.Run(b, transcript.Options{Redis: true})
			for _, m := range rep.Mismatches {
				t.Error(m)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
}
