package acceptance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestInMemoryRecoveryNeedsIgnoreShardsIfAShardIsDown(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := launchControlled(t, 3, "--appendonly", "no")
	c.WaitReady()
	survivor := c.Nodes[0]
	do(t, survivor, "SET", "k", "precious")
	wantEverywhere(t, c, "precious")
	c.Add("--appendonly", "no", "--shard", "2")
	for _, n := range c.Nodes[1:] {
		n.Kill()
	}

	survivor.WaitFor("the lost quorum", func() error {
		return tryControl(t, survivor, 2, "1 keys", "recover", "--ignore-shards")
	})
	runControl(t, survivor, 1, "recover --yes --ignore-shards", "recover", "--yes")
	_, err := harness.Ask(survivor.Addr(), "RAFT", "RECOVER")
	if !strings.HasSuffix(fmt.Sprint(err), "RAFT RECOVER IGNORE-SHARDS") {
		t.Fatalf("RAFT RECOVER returns %v, want a refusal that names the override", err)
	}

	if got := do(t, survivor, "RAFT", "RECOVER", "ignore-shards"); !strings.Contains(got, "RISK: no member of shard 2") {
		t.Errorf("the report lacks the risk: %s", got)
	}
	survivor.WaitReady()
	if got := do(t, survivor, "GET", "k"); !strings.Contains(got, "precious") {
		t.Errorf("GET replies %s after the recovery", got)
	}
}

func TestControlRecoverReachesShardThatRequiresClientCertificates(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	ca := newAuthority(t)
	c, ports := startTLS(t, ca)
	cert, key := ca.issue("server")
	other := c.Add("--shard", "2", "--join", "127.0.0.1:"+ports[0], "--tls-port", fmt.Sprint(harness.FreePort(t)),
		"--tls-cluster", "yes", "--tls-ca-cert-file", ca.file, "--tls-cert-file", cert, "--tls-key-file", key)
	survivor := c.Nodes[0]
	do(t, survivor, "SET", "k", "precious")
	for _, n := range c.Nodes[:3] {
		n.Kill()
	}

	out := recoverDir(t, 1, "--yes", survivor.Dir)
	for _, part := range []string{"client certificate", "control recover --yes", "recover --ignore-shards --yes "} {
		if !strings.Contains(out, part) {
			t.Errorf("%q is not in the refusal: %s", part, out)
		}
	}

	addControlSocket(t, survivor)
	survivor.Launch()
	survivor.WaitFor("the lost quorum", func() error { return tryControl(t, survivor, 2, "keys", "recover") })
	runControl(t, survivor, 0, "1 keys", "recover", "--yes")
	other.WaitFor("the recovered key", func() error {
		if v, err := harness.Ask(other.Addr(), "GET", "k"); v.Str != "precious" {
			return fmt.Errorf("GET replies %q, %v", v.Str, err)
		}
		return nil
	})
}
