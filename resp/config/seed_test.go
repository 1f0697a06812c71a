package config

import (
	"strings"
	"testing"
)

func TestSeedDirectives(t *testing.T) {
	const seed = "--cluster-seed nodes:6379 --cluster-size-file size --node-name "
	for args, want := range map[string]string{
		"--cluster-seed nodes:6379": "set both",
		"--cluster-size-file size":  "set both",
		"--node-name a/b":           "letters",
		seed + "fox":                "ordinal",
		seed + "fox-0 --join a:1":   "remove join",
		seed + "fox-0 --shard 2":    "shard 1",
	} {
		if _, err := Load(strings.Fields(args), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
	c, err := Load(strings.Fields(seed+"fox-1"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if host := c.Announce().Host; host != "fox-1.nodes" {
		t.Errorf("the node announces %s", host)
	}
}
