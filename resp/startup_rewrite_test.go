package resp

import (
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestRewriteNamesTheLoginsThatARestartWouldRevive(t *testing.T) {
	tier.Medium(t)
	const inMemory = "appendonly no\nsave \"\"\n"
	const app = inMemory + "user app on >p +get"
	const password = inMemory + "requirepass a"
	for _, test := range []struct{ name, file, commands, edited, want string }{
		{name: "no change", file: app},
		{"deleted user", app, "ACL DELUSER app", "", "app"},
		{"disabled user", app, "ACL SETUSER app off", "", "app"},
		{"replaced password", app, "ACL SETUSER app <p >q", "", "app"},
		{"first password", app, "ACL SETUSER default >a", "", "default"},
		{"two users", app, "ACL DELUSER app; ACL SETUSER default off", "", "app, default"},
		{"replaced requirepass", password, "ACL SETUSER default <a >b", "", "default"},
		{"replaced new requirepass", password, "CONFIG SET requirepass b; ACL SETUSER default <b >c", "", "default"},
		{"edit beside a revoked password", app, "ACL SETUSER app <p >q", app + " +set", "app"},
		{"next start in memory", "appendonly no\nuser app on >p", "ACL DELUSER app", app, "app"},

		{"new permission", app, "ACL SETUSER app +set", "", ""},
		{"second password", app, "ACL SETUSER app >q", "", ""},
		{"new user", app, "ACL SETUSER other on >q", "", ""},
		{"new requirepass", password, "CONFIG SET requirepass b", "", ""},
		{"no password any more", password, "ACL SETUSER default nopass", "", ""},
		{"line that is off", app + " off", "ACL DELUSER app", "", ""},
		{"line without a password", app + " resetpass", "ACL DELUSER app", "", ""},
		{"corrected file", app, "ACL DELUSER app", inMemory, ""},
		{"user for the next start", inMemory, "", app, ""},
		{"requirepass for the next start", password, "", inMemory + "requirepass b", ""},
		{"durable node", "user app on >p", "ACL DELUSER app", "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newFileCluster(t)
			c.commonLines = test.file
			c.do("0")
			conn := c.running[0].dial()
			conn.expect("+OK\r\n", "AUTH", "default", "a")
			for command := range strings.SplitSeq(strings.TrimSuffix("CONFIG SET timeout 77;"+test.commands, ";"),
				";") {
				if reply := conn.do(strings.Fields(command)...); reply[0] == '-' {
					t.Fatalf("%s: %s", command, reply)
				}
			}

			path := c.running[0].cfg.File()
			if test.edited != "" {
				if err := os.WriteFile(path, []byte(test.edited), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			want := "+OK\r\n"
			if test.want != "" {
				want = "these users: " + test.want + ". "
			}
			if got := conn.do("CONFIG", "REWRITE"); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			if text, err := os.ReadFile(path); !strings.Contains(string(text), "timeout 77") {
				t.Errorf("the file lacks the directive: %q (%v)", text, err)
			}

			c.running[0].srv.SetLoading(true)
			if err := c.running[0].srv.startup.rewriteFile(false); err != nil {
				t.Errorf("while the node loads: %v", err)
			}
		})
	}
}
