package acceptance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestImportTrustsSourceAndClusterSeparately(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	start := func(ca *authority) (url string) {
		cert, key := ca.issue("server")
		port := fmt.Sprint(harness.FreePort(t))
		c := harness.Start(t, 1, "--appendonly", "no", "--tls-port", port, "--tls-auth-clients", "no",
			"--tls-cert-file", cert, "--tls-key-file", key)
		if v, err := harness.Ask(c.Nodes[0].Addr(), "SET", port, "v"); err != nil || v.IsError() {
			t.Fatal(v, err)
		}
		return "rediss://127.0.0.1:" + port
	}
	own, public := newAuthority(t), newAuthority(t)
	target, source := start(own), start(public)

	for _, tc := range []struct {
		flags []string
		code  int
		text  string
	}{
		{[]string{"--cacert", own.file}, 1, "--source-cacert FILE"},
		{[]string{"--cacert", own.file, "--source-cacert", public.file}, 0, "keys: 1"},
		{[]string{"--cacert", own.file, "--source-cacert", public.file, "--verify"}, 0, "the same: 1; different: 0"},
		{[]string{"--cacert", own.file, "--source-cacert", "import_tls_test.go"}, 1, "has no certificate"},
		{[]string{"--cacert", own.file, "--source-insecure", "--allow-partial"}, 0, "already exist"},
		{[]string{"--cacert", public.file, "--source-cacert", own.file}, 1, "--source-insecure"},
		{[]string{"--cacert", public.file, "--source-insecure"}, 1, "unknown authority"},
	} {
		args := append([]string{"import", source, "--to", target, "--timeout", "1m"}, tc.flags...)
		cmd := child.Command(harness.Binary(t), args...)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != tc.code || !strings.Contains(string(out), tc.text) {
			t.Errorf("%q ends with %v, want exit code %d and %q:\n%s", tc.flags, err, tc.code, tc.text, out)
		}
	}
}
