package acceptance

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// Names, hosts and values of directives add no line and no control character to any output, and no shell syntax to a
// suggested command.
func TestUsersTextStaysText(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	const word = "$(>ran)\x1b[2J"
	const text = word + "\r\nforged:1\fforged:2"
	users := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(users, []byte("user app on >secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := harness.NewNode(t, "single", "--availability-zone", text, "--aclfile", users)
	n.Start()
	for _, command := range [][]string{
		{"ACL", "SETUSER", word, "on", "nopass", "~*", "+@all", "-keys"},
		{"CONFIG", "SET", "masteruser", text},
	} {
		harness.Do(t, n, command...)
	}
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, command := range [][]string{
		{"AUTH", word, "any"},
		{"EVAL", "redis.call('SET', ARGV[1], ARGV[1]) return redis.error_reply(ARGV[1])", "0", text},
		{"REPLICAOF", text, "1"}, // This address is invalid, so the node sends no DNS query.
	} {
		if _, err := conn.Do(command...); err != nil {
			t.Fatal(err)
		}
	}

	output := func(args ...string) string {
		out, _ := child.Command(harness.Binary(t), args...).CombinedOutput() // The status exits with a warning.
		return string(out)
	}
	outputs := map[string]string{}
	n.WaitFor("the advice on the primary", func() error {
		if outputs["status"] = output("status", n.Addr()); !strings.Contains(outputs["status"], "REPLICAOF $'") {
			return errors.New(outputs["status"])
		}
		return nil
	})
	outputs["INFO"] = strings.ReplaceAll(harness.Do(t, n, "INFO", "everything"), "\r\n", "\n")
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	outputs["the node's log"] = n.Log()
	outputs["foxtail log"] = output("log", "--show-users", n.Dir)

	for name, out := range outputs {
		if !strings.Contains(out, "$(>ran)") {
			t.Errorf("%s lacks the text:\n%s", name, out)
		}
		for line := range strings.SplitSeq(out, "\n") {
			if strings.HasPrefix(line, "forged") || strings.ContainsFunc(line, unicode.IsControl) {
				t.Errorf("%s has the line %q", name, line)
			}
		}
	}

	script := "redis-cli() { :; }; " + harness.Binary(t) + "() { :; }\n"
	for line := range strings.Lines(outputs["status"]) {
		if strings.HasPrefix(line, "      ") {
			script += line
		}
	}
	shell := child.Command("bash", "-c", script)
	shell.Dir = t.TempDir()
	out, err := shell.CombinedOutput()
	if files, _ := os.ReadDir(shell.Dir); err != nil || len(files) > 0 {
		t.Errorf("the suggested commands create %v, and end with %v: %s\n%s", files, err, out, script)
	}
}
