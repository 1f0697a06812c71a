package resp

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// Whatever bytes a client sends, and however they are split, the server must keep running and serve other clients.
func FuzzSession(f *testing.F) {
	for _, s := range []string{
		"PING\r\n", "*1\r\n$4\r\nPING\r\n", "*2000000000\r\n", "*1\r\n$9223372036854775807\r\n", "*0\r\n*-1\r\n\r\n",
		"MULTI\r\nSET a 1\r\nSELECT 3\r\nGET a\r\nEXEC\r\n", "WATCH a\r\nMULTI\r\nEXEC\r\nUNWATCH\r\nRESET\r\n",
		"HELLO 3 AUTH default x SETNAME y\r\nCLIENT LIST\r\nCOMMAND DOCS get config|set |\r\n",
		"CLIENT REPLY OFF\r\nSET a 1\r\nCLIENT REPLY ON\r\n",
		"CLIENT PAUSE 100 ALL\r\nGET a\r\nCLIENT UNPAUSE\r\n", "CLIENT KILL SKIPME no\r\n",
		"COMMAND GETKEYS SET\r\nCOMMAND GETKEYSANDFLAGS MSET a\r\n",
		"CONFIG SET maxclients 1 timeout x\r\nCONFIG GET *\r\nINFO all\r\nLATENCY HISTOGRAM\r\nSLOWLOG GET -1\r\n",
		"RAFT SERVER ADD a b c\r\nFOXTAIL JOIN x\r\n",
		"COMMAND LIST FILTERBY PATTERN \\x5b\r\nCLIENT SETINFO lib-name \"a\\nb\"\r\nPOST / HTTP\r\n",
	} {
		f.Add([]byte(s), uint8(7))
	}
	f.Fuzz(func(t *testing.T, in []byte, piece uint8) {
		h := newHarness(t, "--proto-max-bulk-len", "1mb", "--client-query-buffer-limit", "2mb")
		c := h.dial()
		for len(in) > 0 && !c.sock.closed {
			n := min(len(in), 1+int(piece))
			c.sock.in = append(c.sock.in, in[:n]...)
			in = in[n:]
			h.turn(c)
			for _, done := range h.rep.operator.done {
				done(nil)
			}
			h.rep.operator.done = nil
		}
		c.sock.eof = true
		h.turn(c)
		other := newSocket()
		o := h.srv.Accept(other, Standalone)
		if o == nil {
			return // The fuzzed input has lowered maxclients.
		}
		if h.srv.gate.Has(flow.WritesPaused) {
			h.srv.pause.end()
		}
		other.in = []byte("PING\r\n")
		h.turn(&testConn{Conn: o, h: h, sock: other})
		if got := other.out.String(); got != "+PONG\r\n" && !h.srv.authorizer.users.NeedPassword() {
			t.Fatalf("another client gets %q", got)
		}
	})
}

func TestConfigRewritePreservesComments(t *testing.T) {
	path := t.TempDir() + "/f.conf"
	if err := os.WriteFile(path, []byte("# mine\nmaxclients 100\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newHarness(t, path).dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "maxclients", "200", "timeout", "5")
	c.expect("+OK\r\n", "CONFIG", "REWRITE")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.HasPrefix(text, []byte("# mine\nmaxclients 200\n")) || !strings.Contains(string(text), "timeout 5\n") {
		t.Errorf("rewritten: %q", text)
	}
}

// The HELP of each command must list exactly the subcommands that are meant for users. The test also checks that
// several informational commands give a well-formed reply.
func TestHelpRepliesAndSessionCommandsHaveHandlers(t *testing.T) {
	h := newHarness(t, "--enable-debug-command", "yes")
	c := h.dial()
	c.do("SET", "k", "v") // The first write raises the feature level, on which the help texts depend.
	h.srv.table.each(func(cmd *command) {
		if (cmd.subs == nil || cmd.name == "cluster") && cmd.name != "debug" {
			return
		}
		name := strings.ToUpper(cmd.name)
		got := c.do(name, "HELP")
		if !strings.HasPrefix(got, "*") ||
			!strings.Contains(got, "+"+name+" has these subcommands:\r\n+HELP\r\n+    Lists these subcommands.\r\n") {
			t.Errorf("%s HELP: %q", name, got)
		}
		for _, sub := range cmd.subs {
			_, word, _ := strings.Cut(sub.name, "|")
			tells := strings.Contains(got, "\r\n+"+strings.ToUpper(word))
			if tells != engine.DocOf(sub.name).IsForUsers() {
				t.Errorf("%s HELP tells of %s: %v", name, word, tells)
			}
		}
	})
	for _, proto := range []string{"2", "3"} {
		c.do("HELLO", proto)
		for _, kind := range []string{"string", "integer", "double", "null", "array", "set", "map", "true", "false",
			"verbatim", "bignum", "nosuch"} {
			got := c.do("DEBUG", "PROTOCOL", kind)
			if replyLen([]byte(got)) != len(got) || got == "" || (got[0] == '-') != (kind == "nosuch") {
				t.Errorf("DEBUG PROTOCOL %s in RESP%s: %q", kind, proto, got)
			}
		}
		more := map[string]string{"2attrib": "$39\r\nSome real reply following the attribute\r\n",
			"2push":   "-ERR RESP2 is not supported by this command\r\n",
			"3attrib": "|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n$39\r\nSome real reply following the attribute\r\n",
			"3push":   ">2\r\n$16\r\nserver-cpu-usage\r\n:42\r\n$40\r\nSome real reply following the push reply\r\n"}
		for _, kind := range []string{"attrib", "push"} {
			if got := c.do("DEBUG", "PROTOCOL", kind); got != more[proto+kind] {
				t.Errorf("DEBUG PROTOCOL %s in RESP%s: %q", kind, proto, got)
			}
		}
	}
	for _, words := range [][]string{{"LOLWUT"}, {"TIME"}, {"LASTSAVE"}, {"BGSAVE"}, {"BGREWRITEAOF"},
		{"LATENCY", "HISTOGRAM"}, {"FOXTAIL", "SHARDS"}, {"FOXTAIL", "NODES"},
		{"RAFT", "SERVER", "LIST"}, {"RAFT", "INFO", "raft_t*"}, {"CLIENT", "INFO"}, {"COMMAND"}, {"COMMAND", "DOCS"},
		{"COMMAND", "LIST", "FILTERBY", "ACLCAT", "fast"}, {"CONFIG", "GET", "*"}} {
		if got := c.do(words...); replyLen([]byte(got)) != len(got) || got == "" || got[0] == '-' {
			t.Errorf("%q: %.200q", words, got)
		}
	}
}

// MEMORY has subcommands that the engine runs (USAGE) and subcommands that the session runs (STATS). The command table
// must merge both kinds.
func TestCommandMixesEngineAndSessionSubcommands(t *testing.T) {
	tab, err := newTable()
	if err != nil {
		t.Fatal(err)
	}
	memory := tab.find([]byte("memory"))
	if usage, stats := memory.sub([]byte("Usage")), memory.sub([]byte("STATS")); usage.kind != kindRead ||
		stats.run == nil || len(memory.row.Sub) != len(memory.subs) {
		t.Errorf("merged: %+v", memory)
	}
}
