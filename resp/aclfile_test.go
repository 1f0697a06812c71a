package resp

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

// Whoever connects before the users are known is nobody: neither may he
// administer the node, nor is he let in when they are.
func TestClientConnectedDuringLoadingIsNotAuthenticated(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	admin.expect("+OK\r\n", "ACL", "SETUSER", "default", ">secret")
	admin.expect("+OK\r\n", "ACL", "SETUSER", "alice", "on", ">pw", "+@all", "~*")
	known := h.rep.eng
	h.rep.eng = engine.New(engine.DefaultOptions())
	h.srv.SetLoading(true)
	h.turn()
	early := h.dial()
	for _, line := range []string{"CONFIG SET timeout 1", "SHUTDOWN", "ACL LIST", "GET a"} {
		early.expect("-"+string(errLoading)+"\r\n", strings.Fields(line)...)
	}
	for _, line := range []string{"AUTH alice pw", "AUTH default x", "AUTH secret", "HELLO 2 AUTH alice pw"} {
		h.dial().expect("-"+string(errLoading)+"\r\n", strings.Fields(line)...)
	}
	h.rep.eng = known
	h.srv.SetLoading(false)
	h.turn()
	if early.standing != stranger {
		t.Error("a client that came before the users were known is logged in")
	}
	early.expect("-"+string(errNoAuth)+"\r\n", "GET", "a")
	late := h.dial()
	late.expect("-"+string(errNoAuth)+"\r\n", "GET", "a")
	late.expect("+OK\r\n", "AUTH", "alice", "pw")
	late.expect("$-1\r\n", "GET", "a")
}

// A node has missed that the default user got a password. A connection that was accepted before that change stays
// logged in, as in Redis. A connection that was accepted afterwards must log in.
func TestPasswordlessLoginIsDecidedAtAcceptTime(t *testing.T) {
	h := newHarness(t)
	h.rep.atOnce, h.withholdsProofs = false, true
	accept := func() *testConn {
		sock := newSocket()
		return &testConn{Conn: h.srv.Accept(sock, Standalone), h: h, sock: sock}
	}
	before := accept()
	h.rep.readsReady()
	h.turn()
	after, user := accept(), accept()
	after.expect("", "SET", "intruder", "1")
	user.expect("", "AUTH", "secret")
	(&shardPair{t: t}).apply(h, func(b *engine.BatchWriter) { b.SetUser("default", nil, []string{hashRule("secret")}) })
	h.rep.readsReady()
	h.rep.atOnce = true
	h.rest(after, user)
	if got := after.got() + user.got(); got != "-"+string(errNoAuth)+"\r\n+OK\r\n" {
		t.Errorf("the replies are %q", got)
	}
	before.expect(":0\r\n", "EXISTS", "intruder")
}

// aclfile is imported into a cluster without users, before anybody is served; one
// that has users keeps them.
func TestACLFileIsImportedOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("# who may\nuser default off\nuser alice on >pw ~* +@all\n")
	h := newHarness(t, "--aclfile", path)
	h.srv.SetLoading(true)
	h.srv.SetLoading(false)
	c := h.dial()
	if !h.srv.loading.lacksUsers {
		t.Error("the node has stopped loading before the file is imported")
	}
	c.expect("-"+string(errNoAuth)+"\r\n", "GET", "a") // the file has turned default off
	h.turn()
	h.turn()
	c = h.dial()
	c.expect("-"+string(errNoAuth)+"\r\n", "GET", "a")
	c.expect("+OK\r\n", "AUTH", "alice", "pw")
	c.expect("+OK\r\n", "ACL", "SETUSER", "bob", "on")
	write("user default on nopass ~* +@all\nuser alice on >pw ~* +@all\n")
	h.srv.SetLoading(true)
	h.srv.SetLoading(false)
	h.turn()
	h.dial().expect("-"+string(errNoAuth)+"\r\n", "GET", "a")
	c.expect("+OK\r\n", "ACL", "LOAD")
	write("user alice on >pw ~* +@all\nuser alice off\n")
	c.expect("-ERR WARNING: Duplicate user 'alice' found on line 2. WARNING: ACL errors detected, no change to the previously active ACL rules was performed\r\n", "ACL", "LOAD")
	h.dial().expect("$-1\r\n", "GET", "a")
}

// A file that can't be read keeps the server from starting.
func TestInvalidACLFilePreventsStartup(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(path, []byte("user alice +nosuch\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{path: ":1: Unknown command or category name in ACL", path + ".none": "no such file or directory"} {
		cfg, err := config.Load([]string{"--aclfile", file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := NewServer(Options{Config: cfg, Engine: func() *engine.Engine { return engine.New(engine.DefaultOptions()) }}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", file, err, want)
		}
	}
}

// The nodes of a new cluster log in to each other before there is a log. Such a login has the rights that the file
// gives, and does not outlast the loading, because the file may be out of date.
func TestACLFileUsersLogInWhileLoading(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(path, []byte("user default off\nuser node on >old +foxtail|found\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	h := newHarness(t, "--aclfile", path)
	h.srv.SetLoading(true)
	early := h.dial()
	early.expect("+OK\r\n", "AUTH", "node", "old")
	early.expect("-"+string(engine.NoPermCommand("node", "client|id"))+"\r\n", "CLIENT", "ID")
	h.srv.writes.batch.enc.LoadUsers([]string{"user default off", "user node on >new +@all"})
	h.srv.writes.own(nil)
	h.turn()
	h.srv.SetLoading(false)
	h.turn()
	if !early.sock.closed {
		t.Error("the session with the password of the outdated file is still open")
	}
	h.dial().expect("-"+string(errWrongPass)+"\r\n", "AUTH", "node", "old")
}
