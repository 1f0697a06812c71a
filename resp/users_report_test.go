package resp

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestChangesOfUsersAreLoggedWithTheirOrigin(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(path, []byte("user admin on >sesame +@all\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	h := newPasswordCluster(t).startWithoutTurn(0, "sesame", "--aclfile", path)
	var log strings.Builder
	h.srv.log = slog.New(slog.NewTextHandler(&log, nil))
	for range 8 {
		h.turn()
	}
	c := h.dial()
	c.expect("+OK\r\n", "AUTH", "admin", "sesame")
	c.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", ">sesame")
	c.expect(":1\r\n", "ACL", "DELUSER", "app")
	c.expect("+OK\r\n", "CONFIG", "SET", "requirepass", "open sesame")
	c.expect("+OK\r\n", "ACL", "LOAD")
	const by = " by=admin client=127.0.0.1:40000"
	rest := log.String()
	for _, want := range []string{
		`origin="aclfile at startup"`, `origin="requirepass at startup" users=default`, "changed=default entry=",
		`origin="ACL SETUSER"` + by + " users=app", "created=app entry=",
		`origin="ACL DELUSER"` + by + " users=app", "deleted=app entry=",
		`origin="CONFIG SET requirepass"` + by + " users=default", "changed=default entry=", `origin="ACL LOAD"` + by,
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("the log lacks %s at its place:\n%s", want, &log)
		}
	}
	if text := log.String(); strings.Contains(text, "sesame") ||
		strings.Contains(text, engine.HashPassword([]byte("sesame"))) {
		t.Errorf("the log has a password:\n%s", text)
	}
}

func TestStatusNamesUsersWithoutPassword(t *testing.T) {
	for _, test := range []struct{ flags, rules, want string }{
		{"--protected-mode no", "", ""},
		{"--bind 0.0.0.0", "", ""},
		{"--bind 0.0.0.0 --protected-mode no", "", "default"},
		{"--bind 0.0.0.0 --protected-mode no", "default >p", ""},
		{"--bind 0.0.0.0 --protected-mode no", "default off", ""},
		{"--bind 0.0.0.0 --requirepass p", "app on nopass", "app"},
		{"--bind 0.0.0.0 --requirepass p", "app off nopass", ""},
	} {
		h := newHarness(t, strings.Fields(test.flags)...)
		h.srv.SetLoading(false)
		c := h.dial()
		if test.rules != "" {
			c.expect("+OK\r\n", "AUTH", "default", "p")
			c.expect("+OK\r\n", strings.Fields("ACL SETUSER "+test.rules)...)
		}
		if got := valueOf(h.srv.NodeStatus(), "users_without_password"); got != test.want {
			t.Errorf("%s, ACL SETUSER %s: the users are %q, want %q", test.flags, test.rules, got, test.want)
		}
	}
}

// The status warns while a configuration file differs from the cluster's users. The warning ends when the file is
// corrected, without a restart.
func TestStatusNamesAFileThatDiffers(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	h := newHarness(t, write("foxtail.conf", "requirepass old"), "--aclfile", write("users.acl", "user app on"))
	h.srv.SetLoading(false)
	h.turn()
	h.turn()
	want := func(when, want string) {
		t.Helper()
		if got := valueOf(h.srv.NodeStatus(), "users_differ_from"); got != want {
			t.Errorf("%s: the differing directive is %q, want %q", when, got, want)
		}
	}
	want("at the start", "")
	c := h.dial()
	c.expect("+OK\r\n", "AUTH", "old")
	c.expect("+OK\r\n", "ACL", "SETUSER", "default", ">new")
	want("during a rotation", "")
	c.expect("+OK\r\n", "CONFIG", "SET", "requirepass", "new")
	want("after the rotation", "requirepass")
	write("foxtail.conf", "requirepass new")
	want("after the file is corrected", "")
	c.expect("+OK\r\n", "ACL", "SETUSER", "app", "off")
	want("after a change of a user", "aclfile")
	c.expect("+OK\r\n", "ACL", "SAVE")
	want("after ACL SAVE", "")
}
