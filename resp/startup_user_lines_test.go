package resp

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestNoUserLineChangesAccessSilently(t *testing.T) {
	for _, test := range []struct{ name, before, lines, valid, warning string }{
		{"a line overrides requirepass", "0 requirepass=a", "requirepass=a default:>b", "b", ""},
		{"a line removes its own password", "0 default:>a", "default:nopass", noPassword, "nopass removes"},
		{"another user loses a password", "0 requirepass=a app:>p", "requirepass=a app:nopass", "a", "nopass removes"},
		{"nopass keeps the password of a command",
			"0 default:nopass,+@all; CONFIG SET requirepass a", "default:nopass,+get", "a", "user lines differ"},
		{"nopass keeps the password of other nodes",
			"0 requirepass=a; 1 requirepass=a", "default:nopass,+get", "a", "user lines differ"},
		{"a generated line keeps the password", "0 default:>a", "default:nopass,~*,+@all", "a", "no longer defines"},
		{"a removed line keeps the password", "0 default:>a app:>p", "app:>p", "a", "no longer defines"},
		{"the last user stays", "0 app:>p", "", noPassword, `ACL SETUSER" users=app`},
		{"a password moves to requirepass", "0 default:>a,~*,&*,+@all", "requirepass=a", "a", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newFileCluster(t)
			c.hasUserLines = true
			c.do(test.before)
			c.start(0, strings.Fields(test.lines))
			var log strings.Builder
			c.running[0].srv.log = slog.New(slog.NewTextHandler(&log, nil))
			c.run()

			if got := c.validPasswords("a", "b"); len(got) != 1 || got[0] != test.valid {
				t.Errorf("the valid passwords are %q, want %q", got, test.valid)
			}
			has := func(text string) bool { return strings.Contains(log.String(), text) }
			if !has(test.warning) || has("WARN") != (test.warning != "") || has("aclfile") {
				t.Errorf("want the warning %q, and no mention of aclfile:\n%s", test.warning, &log)
			}
		})
	}
}

func TestRewrittenUserLineUndoesNoCommand(t *testing.T) {
	c := newFileCluster(t)
	c.hasUserLines = true
	c.do("0 default:nopass,+@all")
	conn := c.running[0].dial()
	conn.expect("+OK\r\n", "ACL", "SETUSER", "default", "-flushall")
	conn.expect("+OK\r\n", "CONFIG", "SET", "requirepass", "a")
	conn.expect("+OK\r\n", "CONFIG", "REWRITE")
	want := c.state.User("default").Describe()

	c.passwordCluster.start(0, noLine, c.running[0].cfg.File())
	if got := c.state.User("default").Describe(); got != want {
		t.Errorf("after the restart: %s, want %s", got, want)
	}
}

func TestStatusFollowsCorrectedUserLines(t *testing.T) {
	for _, corrected := range []string{"user app on >p +get", ""} {
		c := newFileCluster(t)
		c.hasUserLines = true
		c.do("0 app:>p; ACL SETUSER app +get")
		if got := valueOf(c.running[0].srv.NodeStatus(), "users_differ_from"); got != "user" {
			t.Errorf("the differing directive is %q, want user", got)
		}

		if err := os.WriteFile(c.running[0].cfg.File(), []byte(corrected), 0o600); err != nil {
			t.Fatal(err)
		}
		if c.nodesWithField("users_differ_from") != "" {
			t.Errorf("the file %q still counts as different", corrected)
		}
	}
}

func TestInvalidRuleOfAUserLineShowsNoPassword(t *testing.T) {
	h := newHarness(t)
	for rules, want := range map[string]string{
		">open sesame":    "Syntax error (word 4)",
		"<sesame":         "The password you are trying to remove from the user does not exist (word 3)",
		"'(~a >sesame)'":  "Syntax error",
		"'(~a >sesame'":   "Unmatched parenthesis in acl selector",
		"(~a >sesame":     "Unmatched parenthesis in acl selector",
		">sesame +nosuch": "Unknown command or category name in ACL ('+nosuch')",
	} {
		cfg, err := config.Load([]string{"--user", "app " + rules}, nil)
		if err == nil {
			_, err = h.srv.authorizer.parseUserLines(cfg, h.srv.log.Warn)
		}
		if err == nil || err.Error() != "flag --user (number 1): "+want {
			t.Errorf("%s: got %v, want %s", rules, err, want)
		}
	}
}

func TestStatusNamesARequirepassThatAUserLineOverrides(t *testing.T) {
	for lines, want := range map[string]string{"default:>b": "requirepass", "default:>a": "", "default:off": ""} {
		c := newFileCluster(t)
		c.hasUserLines = true
		c.do("0 requirepass=a " + lines)
		if got, _ := c.running[0].srv.authorizer.differingUsersDirective(); got != want {
			t.Errorf("%s: the differing directive is %q, want %q", lines, got, want)
		}
	}
}
