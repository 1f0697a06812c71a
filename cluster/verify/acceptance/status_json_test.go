package acceptance

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func addressesOf(c *harness.Cluster) string {
	var addresses []string
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Addr())
	}
	return strings.Join(addresses, ",")
}

func TestScriptsWorkWhileTheFirstAddressIsDown(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := harness.Start(t, 3)
	all, dir := addressesOf(c), t.TempDir()
	do(t, c.Nodes[1], "SET", "k", "1")
	c.Nodes[0].Kill()
	statusSays(t, 1, `^\{"asked":.*"kind":"node-down".*"action":"start-node".*"state":"down"`, "", "--json", all)

	for _, test := range []struct {
		args   []string
		result string
		shards int
	}{
		{[]string{"backup", "--json", "--from", all, dir}, "good", 1},
		{[]string{"check", "--json", dir}, "good", 1},
		{[]string{"backup", "--json", "--from", c.Nodes[0].Addr() + "," + c.Nodes[0].Addr(), dir}, "failed", 0},
		{[]string{"check", "--json", t.TempDir()}, "failed", 0},
		{[]string{"check", "--json", c.Nodes[0].Dir}, "good", 0},
	} {
		out, failure := child.Command(harness.Binary(t), test.args...).Output()
		var got struct {
			Result, Error string
			Shards        []struct{ Ranges []struct{ ToEntry int } }
		}
		err := json.Unmarshal(out, &got)
		isGood := test.result == "good"
		if err != nil || got.Result != test.result || len(got.Shards) != test.shards || (failure == nil) != isGood ||
			(got.Error == "") != isGood {
			t.Errorf("%q: %v, %v: %s", test.args, failure, err, out)
		}
	}

	export := child.Command(harness.Binary(t), "export", "--from", all, t.TempDir()+"/dump.rdb")
	if out, err := export.CombinedOutput(); err != nil {
		t.Errorf("export: %v: %s", err, out)
	}
}

func TestRestartedInMemoryNodeProtectsTheOnlyCopy(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := harness.Start(t, 3, "--appendonly", "no")
	survivor, restarted := c.Nodes[0], c.Nodes[1:]
	for _, n := range restarted {
		n.Kill()
	}
	for _, n := range restarted {
		n.Launch()
	}
	statusSays(t, 2, `(?s)^✕ The quorum is lost.*the data remains only in the memory of .*: do not stop `+
		survivor.Addr(), "", restarted[0].Addr())
}
