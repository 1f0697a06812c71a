package acceptance

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// statusSays repeats `foxtail status` until the command exits with code and its output matches pattern. It returns that
// output.
func statusSays(t *testing.T, code int, pattern, password string, args ...string) (out string) {
	t.Helper()
	within(t, harness.WaitMax, "foxtail status", func() error {
		cmd := child.Command(harness.Binary(t), append([]string{"status"}, args...)...)
		cmd.Env = append(os.Environ(), "REDISCLI_AUTH="+password)
		text, err := cmd.CombinedOutput()
		if err != nil && !errors.As(err, new(*exec.ExitError)) {
			return err
		}
		if out = string(text); cmd.ProcessState.ExitCode() != code || !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("want %d and %q, got %v and\n%s", code, pattern, cmd.ProcessState, out)
		}
		return nil
	})
	return out
}

// For a node that was started by hand and is down, `foxtail status` prints a start command. That command must really
// restart the node, and must not reveal the password.
func TestStatusSuggestsWorkingStartCommand(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--masterauth", "sesame")
	c.Nodes[2].Kill()
	const step = `(?s)is down.*is not running.*Start node \d+ on its machine.*?\n +(.*?)\n`
	out := statusSays(t, 1, step, "", c.Nodes[0].Addr())
	if strings.Contains(out, "sesame") || strings.Contains(out, "systemctl") {
		t.Fatalf("it says:\n%s", out)
	}
	line := regexp.MustCompile(step).FindStringSubmatch(out)[1]
	again := child.Command("sh", "-c", strings.Replace(line, harness.Binary(t), "exec "+harness.Binary(t), 1))
	again.Env = append(os.Environ(), "MASTERAUTH=sesame")
	if err := again.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := again.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = again.Wait() // Wait only reports the kill signal.
	}()
	within(t, harness.WaitMax, "the restarted node", repliesWith(c.Nodes[2], "PONG", "PING"))
	says(t, c.Nodes[0], healthy)
}

func TestStatusReportsPasswordMismatch(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	first := harness.NewNode(t, "first", "--requirepass", "one")
	second := harness.NewNode(t, "second", "--requirepass", "other")
	second.Join = first.Addr()
	first.Launch()
	second.Launch()
	statusSays(t, 2, "cannot join its cluster: it has a different password", "other", second.Addr())
	statusSays(t, 3, "running, but the password is wrong", "other", first.Addr())
	statusSays(t, 3, "running, and requires a password", "", first.Addr())
}

func TestStatusReportsRefusedLoginBetweenEmptyNodes(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := alike(t, 3)
	for i, password := range []string{"secret", "secret", "typo"} {
		c.Nodes[i].Args = append(c.Nodes[i].Args, "--requirepass", password)
		c.Nodes[i].Launch()
	}

	statusSays(t, 2, "(?s)another node refuses its login.*"+c.Nodes[2].Addr(), "secret", c.Nodes[0].Addr())
	statusSays(t, 2, `Only\s+the\s+first\s+node`, "typo", c.Nodes[2].Addr())
}

// One node has a certificate from a different CA. That node is unreachable but running, so the status must not advise
// the operator to start it, to remove it, or to run a disaster recovery.
func TestStatusReportsCertificateAuthorityMismatch(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	ours, theirs := newAuthority(t), newAuthority(t)
	c := harness.Start(t, 3)
	var addrs []string
	for i, n := range c.Nodes {
		n.Kill()
		a, port := []*authority{ours, ours, theirs}[i], fmt.Sprint(harness.FreePort(t))
		cert, key := a.issue(fmt.Sprint("node", i))
		n.Args = append(n.Args, "--tls-port", port, "--tls-cluster", "yes", "--tls-cert-file", cert,
			"--tls-key-file", key, "--tls-ca-cert-file", a.file)
		addrs = append(addrs, "127.0.0.1:"+port)
	}
	for _, n := range c.Nodes {
		n.Launch()
	}
	const because = "is unreachable, because its certificate is not signed by an authority"
	for code, n := range map[int]*harness.Node{1: c.Nodes[0], 2: c.Nodes[2]} {
		out := statusSays(t, code, because, "", n.Addr())
		if wrong := regexp.MustCompile(`is down|Start |recover|REMOVE`).FindString(out); wrong != "" {
			t.Errorf("%q is in:\n%s", wrong, out)
		}
	}
	statusSays(t, 2, "because its certificate is from an unknown CA", "", addrs[0], "--tls", "--cacert", theirs.file)
	statusSays(t, 2, "because it requires a client certificate|closes the connection", "", addrs[0], "--tls",
		"--cacert",
		ours.file)
	statusSays(t, 2, "ask with --tls", "", addrs[0])
}
