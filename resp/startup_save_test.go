package resp

import (
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

// dialWithoutQuorum logs in at a node that cannot make a linearizable read, from the node's own machine.
func (h *harness) dialWithoutQuorum(password string) *testConn {
	h.rep.completesAtOnce = false
	h.setCutOff(true)
	conn := h.dial()
	conn.expect("+OK\r\n", "AUTH", "default", password)
	return conn
}

func contentOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestACLSaveKeepsTheFileUntilTheNodeHasCaughtUp(t *testing.T) {
	for _, test := range []struct {
		name                   string
		isRestarted, isLoading bool
		reply                  string
	}{
		{name: "loading", isRestarted: true, isLoading: true, reply: "-LOADING"},
		{name: "started without a quorum", isRestarted: true, reply: "-MASTERDOWN"},
		{name: "quorum lost after the start", reply: "+OK"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newFileCluster(t)
			c.do("0 requirepass=a app:>p; 1 requirepass=a app:>p")
			if test.isRestarted {
				c.start(1, []string{"requirepass=a", "app:>q"})
			}
			h := c.running[1]
			if test.isLoading {
				h.srv.SetLoading(true)
			}
			path := h.srv.authorizer.aclFilePath()
			before := contentOf(t, path)

			if got := h.dialWithoutQuorum("a").do("ACL", "SAVE"); !strings.HasPrefix(got, test.reply) {
				t.Errorf("got %q, want %s", got, test.reply)
			}
			if after := contentOf(t, path); (after == before) != test.isRestarted {
				t.Errorf("the file was %q, and is %q", before, after)
			}
		})
	}
}

func TestRewriteKeepsClusterWideLinesUntilTheNodeHasCaughtUp(t *testing.T) {
	c := newFileCluster(t)
	c.do("0 requirepass=a maxmemory=1; 1 requirepass=a maxmemory=1")
	c.start(1, []string{"requirepass=a", "maxmemory=2"})
	h := c.running[1]
	conn := h.dialWithoutQuorum("a")
	if got := h.cfg.Str(config.Maxmemory); got != "1" {
		t.Fatalf("before the edit is applied, maxmemory is %s, want the value of the log", got)
	}

	conn.expect("+OK\r\n", "CONFIG", "SET", "timeout", "77")
	conn.expect("+OK\r\n", "CONFIG", "REWRITE")
	if text := contentOf(t, h.cfg.File()); !strings.Contains(text, "maxmemory 2\n") ||
		!strings.Contains(text, "timeout 77\n") {
		t.Errorf("the file is %q, want the edited maxmemory and the new timeout", text)
	}
}

// ACL SAVE writes the initial user default, and the operator copies that file to node 1.
func TestSavedInitialDefaultUserUndoesNoCommand(t *testing.T) {
	const saved = "; 1 app:>p default:nopass,~*,&*,+@all"
	const withoutPassword = "0 app:>p; 1 app:>p; "
	for _, test := range []struct {
		name, steps string
		isOpen      bool
	}{
		{"a first password", withoutPassword + "CONFIG SET requirepass a" + saved, false},
		{"a disabled user", withoutPassword + "ACL SETUSER default off" + saved, false},
		{"a revoked permission", withoutPassword + "ACL SETUSER default -flushall" + saved, false},
		{"no command", withoutPassword + "ACL SETUSER app +get" + saved, true},
		{"an edit after a restart", withoutPassword + "CONFIG SET requirepass a; 1 app:>p" + saved, true},
		{"an edit that overrides requirepass", "0 requirepass=a app:>p; 0 default:nopass,~*,&*,+@all", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newFileCluster(t)
			c.do(test.steps)
			user := c.running[0].srv.authorizer.users.Named("default")
			if isOpen := user.On && user.NoPass && user.Everything(); isOpen != test.isOpen {
				t.Errorf("after %s: %s", test.steps, user.Describe())
			}
		})
	}
}

func TestRestoreAppliesTheRequirepassThatTheLineForDefaultRepeats(t *testing.T) {
	for _, test := range []struct{ name, lines, want string }{
		{"the line repeats requirepass", "requirepass=b default:>b,+@all", "b"},
		{"the line overrides requirepass", "requirepass=b default:>c,+@all", "a"},
		{"a line without requirepass", "default:>b,+@all", "a"},
	} {
		for _, hasUserLines := range []bool{false, true} {
			c := newFileCluster(t)
			c.hasUserLines = hasUserLines
			c.do("0 requirepass=a app:>p; restore; 0 " + test.lines)
			if got := strings.Join(c.validPasswords("a", "b", "c"), " "); got != test.want {
				t.Errorf("%s (user lines: %v): the passwords are %q, want %q", test.name, hasUserLines, got, test.want)
			}
		}
	}
}
