package acceptance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestOnlyThePagesAreExemptFromMaxclients(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	web, api := fmt.Sprint(harness.FreePort(t)), fmt.Sprint(harness.FreePort(t))
	n := harness.Start(t, 1, "--http-port", web, "--rest-port", api, "--appendonly", "no").Nodes[0]
	only, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer only.Close()
	if v, err := only.Do("CONFIG", "SET", "maxclients", "1"); err != nil || v.Str != "OK" {
		t.Fatal(v, err)
	}

	const refusal = "max number of clients"
	for _, want := range []struct {
		port, path string
		status     int
		mention    string
	}{
		{web, "/metrics", 200, "redis_max_clients 1\n"},
		{web, "/console.json?details=1", 200, "maxclients"},
		{web, "/readyz", 200, "ok"},
		{api, "/kv/k", 503, refusal},
	} {
		if err := page("http://127.0.0.1:"+want.port+want.path, nil, want.status, want.mention); err != nil {
			t.Error(err)
		}
	}
	if v, err := harness.Ask(n.Addr(), "PING"); err == nil || !strings.Contains(err.Error(), refusal) {
		t.Errorf("a further client gets %q, %v", v.Str, err)
	}
}
