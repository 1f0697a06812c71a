package acceptance

import (
	"errors"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// CONFIG SET of a cluster-wide directive, here notify-keyspace-events, applies to all nodes and survives their
// restarts. A node that restarts with a changed value in its configuration changes the value for all nodes.
func TestSharedSettingsReachAllNodesAndSurviveRestart(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	has := func(want string) {
		t.Helper()
		for _, n := range c.Nodes {
			n.WaitFor("the setting "+want, func() error {
				v, err := harness.Ask(n.Addr(), "CONFIG", "GET", "notify-keyspace-events")
				if err == nil && v.Elems[1].Str != want {
					err = errors.New(v.Elems[1].Str)
				}
				return err
			})
		}
	}
	if got := do(t, c.Nodes[0], "CONFIG", "SET", "notify-keyspace-events", "Ex"); got != "OK" {
		t.Fatal(got)
	}
	has("xE")
	c.Nodes[1].Kill()
	c.Nodes[1].Start()
	has("xE")
	c.Nodes[2].Kill()
	c.Nodes[2].Args = append(c.Nodes[2].Args, "--notify-keyspace-events", "KEA")
	c.Nodes[2].Start()
	has("AKE")
}
