package resp

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

// noLine and noPassword are special values of requirepass in these tests: an absent directive, and an empty one.
// noPassword also stands for a user that needs no password.
const (
	noLine     = "(no line)"
	noPassword = ""
)

// passwordCluster simulates a cluster with one Server for each node. All servers apply their entries to one shared
// engine.
type passwordCluster struct {
	t            *testing.T
	dir          string
	state        *engine.Engine
	members      int
	restoreCount int            // counts the restores, each of which gives the nodes new IDs
	startRecords map[int]string // by node: the directives that the node saved at its previous start
}

func newPasswordCluster(t *testing.T) *passwordCluster {
	c := &passwordCluster{t: t, dir: t.TempDir(), state: newEngine(), members: 1, startRecords: map[int]string{}}
	c.raiseLevel(engine.Level)
	return c
}

func (c *passwordCluster) raiseLevel(level int) {
	entry := engine.Entry{Index: c.state.Applied() + 1, Term: 1, Data: engine.LevelBatch(level)}
	if err := c.state.Apply(entry, engine.NoClients); err != nil {
		c.t.Fatal(err)
	}
}

func (h *harness) setLevel(level int) {
	h.rep.status.Level, h.rep.levelsBehind = level, engine.Level-level
}

// server returns a new server for a node, without running its startup.
func (c *passwordCluster) server(node int, flags ...string) *harness {
	h := newHarness(c.t, append(flags, "--dir", c.dir)...)
	h.rep.eng, h.rep.index = c.state, c.state.Applied()
	h.rep.status.NodeID = fmt.Sprintf("%020d%020d", c.restoreCount, node)
	h.rep.status.Number = uint64(node + 1)
	h.rep.settingsKey[0] = byte(c.restoreCount)
	h.setLevel(c.state.Level())
	group := h.rep.status.dataGroup()
	for len(group.Members) < c.members {
		group.Members = append(group.Members, nodestatus.Member{Number: uint64(len(group.Members) + 1), Voter: true})
	}
	return h
}

// startWithoutTurn starts a node with the given requirepass, and returns before the node's first turn.
func (c *passwordCluster) startWithoutTurn(node int, requirepass string, flags ...string) *harness {
	if requirepass != noLine {
		flags = append(flags, "--requirepass", requirepass)
	}
	c.members = max(c.members, node+1)
	h := c.server(node, flags...)
	h.srv.SetLoading(true)
	h.srv.SetStart(c.startRecords[node], func(text string) { c.startRecords[node] = text })
	h.srv.SetLoading(false)
	return h
}

// start starts a node, and runs it until it has nothing more to propose. A node with a new number joins the cluster.
func (c *passwordCluster) start(node int, requirepass string, flags ...string) *harness {
	h := c.startWithoutTurn(node, requirepass, flags...)
	for range 8 {
		h.turn()
	}
	return h
}

// command logs in as the default user with the password, and runs a command that must reply OK.
func (c *passwordCluster) command(password string, words ...string) {
	c.t.Helper()
	conn := c.server(0).dial()
	conn.expect("+OK\r\n", "AUTH", "default", password)
	conn.expect("+OK\r\n", words...)
}

// reload replaces the state by its own snapshot, as a restart does.
func (c *passwordCluster) reload() {
	var data bytes.Buffer
	snapshot := c.state.Snapshot()
	defer snapshot.Release()
	_, err := snapshot.WriteTo(&data)
	if err == nil {
		c.state, err = engine.Restore(engine.DefaultOptions(), &data)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// restore turns the current state into a new cluster of one node, as foxtail restore does.
func (c *passwordCluster) restore() {
	c.reload()
	c.restoreCount++
	c.members = 1
	c.startRecords = map[int]string{0: "restored"}
}

// validPasswords returns the candidate passwords with which a client can log in, or only noPassword if any password
// works.
func (c *passwordCluster) validPasswords(candidates ...string) (valid []string) {
	conn := c.server(0).dial()
	if conn.do("AUTH", "default", "a password that was never set") == "+OK\r\n" {
		return []string{noPassword}
	}
	for _, password := range candidates {
		if password != noPassword && conn.do("AUTH", "default", password) == "+OK\r\n" {
			valid = append(valid, password)
		}
	}
	return valid
}

// Each step is "NODE=VALUE" for a start, where the value "-" is an absent line; "set=VALUE" for CONFIG SET requirepass;
// "add=VALUE" for another password; "shrink" for the removal of all nodes but the first; or "restore".
func TestRequirepassAtStart(t *testing.T) {
	for _, test := range []struct{ name, steps, want string }{
		{"a new cluster takes the password of its first node", "0=a 1=a", "a"},
		{"an unchanged value has no effect", "0=a 1=a set=b 1=a 0=a", "b"},
		{"a new value applies", "0=a 1=a set=b 1=c", "c"},
		{"a file that lags behind a rotation has no effect", "0=a 1=a set=b set=c 1=b", "c"},
		{"a file that lags behind other files has no effect", "0=a 1=a 0=b 0=c 1=b", "c"},
		{"a revoked password never comes back", "0=a 1=a set=b 0=b 1=b 1=a", "b"},
		{"a change of the files can be rolled back", "0=a 1=a 0=b 1=b 0=a", "a"},
		{"a rotation in progress keeps both passwords", "0=a 1=a add=b 1=b", "a b"},
		{"an absent line keeps the password", "0=a 1=a 1=- 0=-", "a"},
		{"a line that comes back is not new", "0=a 1=a 0=b 1=- 1=a", "b"},
		{"an explicit empty value removes the password", "0=a 1=a 0=", ""},
		{"an empty value applies after an absent line", "0=a 1=- 1=", ""},
		{"a joining node proposes nothing", "0=a 1=b", "a"},
		{"a single node follows a removed line", "0=a 0=-", ""},
		{"a single node follows every edit", "0=- 0=a 0=b 0=a 0=- 0=a", "a"},
		{"a single node keeps the password of a command", "0=a set=b 0=-", "b"},
		{"a cluster that shrinks keeps its password", "0=a 1=a 0=- shrink 0=- 0=-", "a"},
		{"a restored cluster takes its own value", "0=a set=b restore 0=a", "a"},
		{"a restored cluster without a value keeps the password", "0=a restore 0=- 0=-", "a"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newPasswordCluster(t)
			for step := range strings.FieldsSeq(test.steps) {
				switch what, value, _ := strings.Cut(step, "="); what {
				case "set":
					c.command(c.validPasswords("a", "b", "c")[0], "CONFIG", "SET", "requirepass", value)
				case "add":
					c.command(c.validPasswords("a", "b", "c")[0], "ACL", "SETUSER", "default", ">"+value)
				case "shrink":
					c.members = 1
				case "restore":
					c.restore()
				default:
					c.start(int(what[0]-'0'), strings.Replace(value, "-", noLine, 1))
				}
			}
			if got := strings.Join(c.validPasswords("a", "b", "c"), " "); got != test.want {
				t.Errorf("after %s, the valid passwords are %q, want %q", test.steps, got, test.want)
			}
		})
	}
}

// A node that joins with join-password has not proved that its requirepass is the cluster's password, so it must not
// set that password.
func TestJoiningNodeSetsNoPassword(t *testing.T) {
	c := newPasswordCluster(t)
	c.start(0, noLine)
	for range 2 {
		c.start(1, "a", "--join-user", "node", "--join-password", "p")
	}
	if got := c.validPasswords("a"); !slices.Equal(got, []string{noPassword}) {
		t.Errorf("the valid passwords are %q, want a cluster without a password", got)
	}
}

// After a restart with a changed requirepass, the node must keep loading until the change is applied. Connection pools
// reconnect immediately, and the old password must never work.
func TestSingleNodeLoadsUntilItsNewPasswordIsApplied(t *testing.T) {
	for _, line := range []string{"new", noLine} {
		c := newPasswordCluster(t)
		c.start(0, "old")
		replayed := c.state
		c.state = newEngine() // The node has loaded its snapshot, but has not yet replayed its log.
		h := c.startWithoutTurn(0, line)
		c.state, h.rep.eng, h.rep.index = replayed, replayed, replayed.Applied()
		for turns := 0; h.srv.loading.lacksUsers; turns++ {
			if turns == 8 {
				t.Fatalf("%s: the node is still loading after 8 turns", line)
			}
			h.turn()
		}
		if got, want := c.validPasswords("old", "new"),
			strings.TrimPrefix(line, noLine); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: the node serves clients while the passwords are %q, want %q", line, got, want)
		}
	}
}

// Version 0.5 keeps the password outside the log unless a command has changed it. When the feature level rises to 6, a
// node writes that password to the log.
func TestUpgradeMovesThePasswordIntoTheLog(t *testing.T) {
	c := newPasswordCluster(t)
	c.state = newEngine()
	c.members = 3
	c.raiseLevel(5)
	c.startRecords[1], c.startRecords[2] = engine.HashPassword([]byte("a")), engine.HashPassword([]byte("a"))
	without, with := c.start(1, noLine), c.start(2, "a")
	if c.state.UsersChanged() != 0 {
		t.Fatal("a node has changed the users at level 5")
	}
	c.raiseLevel(6)
	for _, h := range []*harness{without, with} {
		h.rep.index = c.state.Applied()
		h.setLevel(6)
		h.now.Mono += levelPoll
		h.turn()
	}
	if got := c.validPasswords("a"); !slices.Equal(got, []string{"a"}) {
		t.Errorf("at level 6, the valid passwords are %q, want a", got)
	}
}

// Version 0.5 kept no history of passwords, so an outdated configuration file looks like a new value. After an upgrade,
// a changed file therefore applies only if its previous value was the cluster's password.
func TestUpgradeRevivesNoPassword(t *testing.T) {
	for previous, want := range map[string]string{"a": "c", "c": "b"} {
		c := newPasswordCluster(t)
		c.command("", "CONFIG", "SET", "requirepass", "c")
		c.startRecords[1] = engine.HashPassword([]byte(previous))
		c.start(1, "b")
		if got := c.validPasswords("a", "b", "c"); !slices.Equal(got, []string{want}) {
			t.Errorf("the cluster had c, and a file went from %s to b: got %q, want %s", previous, got, want)
		}
	}
}

func TestACLFileAndRequirepass(t *testing.T) {
	for _, test := range []struct{ name, file, want string }{
		{"a file without default keeps requirepass", "user app on >p", "b"},
		{"the line for default overrides requirepass", "user app on >p\nuser default on >c ~* +@all", "c"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newPasswordCluster(t)
			// An earlier start with only requirepass must not prevent the import of the ACL file.
			c.start(0, "a")
			path := filepath.Join(c.dir, "users.acl")
			if err := os.WriteFile(path, []byte(test.file), 0o600); err != nil {
				t.Fatal(err)
			}
			c.start(0, "a", "--aclfile", path)
			c.start(0, "b", "--aclfile", path)
			if got := strings.Join(c.validPasswords("a", "b", "c"), " "); got != test.want ||
				c.state.User("app") == nil {
				t.Errorf("the valid passwords are %q, want %q; the user app is %v", got, test.want, c.state.User("app"))
			}
		})
	}
}

// passwordModel implements the documented rules for requirepass, as a reference for the server. Its times are step
// numbers.
type passwordModel struct {
	valid      []string        // the passwords that currently work, sorted
	removedAt  map[string]int  // when each password was last removed
	revoked    map[string]bool // the passwords that a command has removed
	sourceNode int             // the node whose file set the password, or -1
	nodes      []modelNode
	isRestore  bool // the next start is the first after a restore
}

type modelNode struct {
	value   string // the node's last effective requirepass
	since   int    // the step in which the node first started with that value
	hadLine bool
}

func (m *passwordModel) change(now int, to []string, source int) {
	if to = slices.Compact(slices.Sorted(slices.Values(to))); source < 0 && slices.Equal(to, m.valid) {
		return
	}
	for _, password := range m.valid {
		if !slices.Contains(to, password) {
			m.removedAt[password] = now
			m.revoked[password] = source < 0 && password != noPassword
		}
	}
	m.valid = to
	m.sourceNode = source
}

func (m *passwordModel) start(now, node int, line string) {
	hasLine := line != noLine
	value := strings.TrimPrefix(line, noLine)
	// At a node's first start, its value applies only if the cluster is new or restored.
	if node == len(m.nodes) {
		m.nodes = append(m.nodes, modelNode{value, now, hasLine})
		if node == 0 && hasLine {
			m.change(now, []string{value}, 0)
		}
		if node == 0 && !m.isRestore {
			clear(m.removedAt)
		}
		return
	}
	n := &m.nodes[node]
	isEdited := hasLine && (value != n.value || value == noPassword && !n.hadLine)
	isStale := m.removedAt[value] > n.since || m.revoked[value]
	follows := len(m.nodes) == 1 && m.sourceNode == 0
	if !slices.Contains(m.valid, value) && (follows && (hasLine || n.hadLine) || isEdited && !isStale) {
		m.change(now, []string{value}, node)
	}
	if isEdited || !hasLine && m.valid[0] == noPassword && n.value != noPassword {
		n.value = value
		n.since = now
	}
	n.hadLine = hasLine
}

// After random password rotations, file edits, restarts, joins and restores, the cluster must accept the same passwords
// as the model.
func TestPasswordsAgreeWithModel(t *testing.T) {
	passwords := []string{noPassword, "a", "b", "c", "d"}
	for seed := range tier.Sample[uint64](1, 12) {
		r := rand.New(rand.NewPCG(seed, 59))
		c := newPasswordCluster(t)
		m := &passwordModel{valid: []string{noPassword}, removedAt: map[string]int{}, revoked: map[string]bool{}}
		anyLine := func() string { return append([]string{noLine}, passwords...)[r.IntN(len(passwords)+1)] }
		var files, trace []string
		for now := 1; now <= 30; now++ {
			password := passwords[r.IntN(len(passwords))]
			kind := r.IntN(16)
			start := func(node int) {
				trace = append(trace, fmt.Sprintf("start node %d with %q", node, files[node]))
				c.start(node, files[node])
				m.start(now, node, files[node])
			}
			switch {
			case now == 1 || kind == 0:
				if m.isRestore = now > 1; m.isRestore {
					trace = append(trace, "restore")
					c.restore()
				}
				files = []string{anyLine()}
				m.nodes = nil
				m.sourceNode = -1
				start(0)
			case kind == 1 && len(files) < 3: // A joining node needs a valid password.
				files = append(files, m.valid[r.IntN(len(m.valid))])
				start(len(files) - 1)
			case kind <= 3:
				trace = append(trace, fmt.Sprintf("CONFIG SET requirepass %q", password))
				c.command(m.valid[0], "CONFIG", "SET", "requirepass", password)
				m.change(now, []string{password}, -1)
			case kind == 4 && password != noPassword:
				trace = append(trace, "add "+password)
				c.command(m.valid[0], "ACL", "SETUSER", "default", ">"+password)
				isNone := func(p string) bool { return p == noPassword }
				m.change(now, append(slices.DeleteFunc(slices.Clone(m.valid), isNone), password), -1)
			case kind <= 7:
				c.reload()
				start(r.IntN(len(files)))
			default:
				node := r.IntN(len(files))
				files[node] = anyLine()
				start(node)
			}
			if got := c.validPasswords(passwords...); !slices.Equal(got, m.valid) {
				t.Fatalf("seed %d: the valid passwords are %q, want %q, after:\n%s", seed, got, m.valid,
					strings.Join(trace, "\n"))
			}
		}
	}
}

// A client that connects before the node has loaded its users is not authenticated. It cannot administer the node while
// loading, and must still log in afterwards.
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
	if early.loginState != notLoggedIn {
		t.Error("a client that came before the users were known is logged in")
	}
	early.expect("-"+string(errNoAuth)+"\r\n", "GET", "a")
	late := h.dial()
	late.expect("-"+string(errNoAuth)+"\r\n", "GET", "a")
	late.expect("+OK\r\n", "AUTH", "alice", "pw")
	late.expect("$-1\r\n", "GET", "a")
}

// A lagging node has not yet applied a new password of the default user. A connection that was accepted before that
// change stays logged in, as in Redis. A connection that was accepted afterwards must log in.
func TestPasswordlessLoginIsDecidedAtAcceptTime(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce, h.withholdsProofs = false, true
	accept := func() *testConn {
		sock := newSocket()
		return &testConn{Conn: h.srv.Accept(sock, Standalone), h: h, sock: sock}
	}
	before := accept()
	h.rep.completeReadRound()
	h.turn()
	after, user := accept(), accept()
	after.expect("", "SET", "intruder", "1")
	user.expect("", "AUTH", "secret")
	(&shardPair{t: t}).apply(h, func(b *engine.BatchWriter) { b.SetUser("default", nil, []string{hashRule("secret")}) })
	h.rep.completeReadRound()
	h.rep.completesAtOnce = true
	h.runUntilIdle(after, user)
	if got := after.takeOutput() + user.takeOutput(); got != "-"+string(errNoAuth)+"\r\n+OK\r\n" {
		t.Errorf("the replies are %q", got)
	}
	before.expect(":0\r\n", "EXISTS", "intruder")
}

// A cluster without users imports the aclfile before it serves any client. A cluster that already has users keeps them.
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
	c.expect("-"+string(errNoAuth)+"\r\n", "GET", "a") // The file disables the default user.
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

func TestInvalidACLFilePreventsStartup(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(path, []byte("user alice +nosuch\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{path: ":1: Unknown command or category name in ACL",
		path + ".none": "no such file or directory"} {
		cfg, err := config.Load([]string{"--aclfile", file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := NewServer(Options{Config: cfg, Engine: func() *engine.Engine { return engine.New(engine.DefaultOptions()) }}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", file, err, want)
		}
	}
}

// The nodes of a new cluster log in to each other before a log exists. Such a session has the permissions from the ACL
// file. It is closed when loading ends if the file turns out to be outdated.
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
	h.srv.writes.registerInternalOp(nil)
	h.turn()
	h.srv.SetLoading(false)
	h.turn()
	if !early.sock.closed {
		t.Error("the session with the password of the outdated file is still open")
	}
	h.dial().expect("-"+string(errWrongPass)+"\r\n", "AUTH", "node", "old")
}
