package torture_test

import (
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
)

func TestMain(m *testing.M) {
	// Limit the parallel runs, because each keeps a core busy, and a node that is starved of CPU time fails the audits.
	if testmain.IsLong() {
		os.Exit(testmain.Run(m))
	}
	os.Exit(testmain.RunWaiting(m, 4))
}

// torture runs "foxtail torture" with the binary bin, and returns the output.
func torture(t *testing.T, bin string, args ...string) (string, error) {
	t.Helper()
	cmd := child.Command(bin, append([]string{"torture", "--dir", t.TempDir() + "/data"}, args...)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Without planted bugs, foxtail torture must report no failure under any of these faults.
func TestCorrectClusterPassesShortRun(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	runs := [][]string{
		{"--seed", "3", "--time", "3s", "--rate", "500", "--faults", "kill-all,damage,remove,wipe,disks-full,move"},
		{"--seed", "3", "--time", "1s", "--rate", "500", "--faults", "kill-leader", "--mode", "memory"},
	}
	if testmain.IsLong() {
		runs = [][]string{
			{"--seed", "3", "--time", "6s", "--faults", "kill-all,damage,remove,wipe,disks-full,move"},
			{"--seed", "3", "--time", "3s", "--faults", "kill-leader,rolling-restart", "--mode", "memory"},
			{"--seed", "3", "--time", "1s", "--faults", "old-copies"},
			{"--seed", "3", "--time", "15s", "--rate", "500", "--faults", "short-log,lost-log,lost-snapshots"},
			{"--seed", "3", "--time", "1s", "--faults", "recover"},
			{"--seed", "3", "--time", "1s", "--faults", "old-member"},
			{"--seed", "3", "--time", "20s", "--rate", "500", "--faults", "cut-from-leader,far-behind,disk-stalled"},
			{"--seed", "3", "--time", "3s", "--faults", "kill-moving,kill-leader", "--shards", "2"},
			{"--seed", "4", "--time", "6s", "--faults", "kill-moving,move-database,kill-leader", "--shards", "2"},
		}
	}
	if tier.IsSoak() {
		runs = [][]string{{"--seed", "4", "--time", "100s"}, {"--seed", "5", "--time", "100s", "--nodes", "5"}}
	}
	for _, args := range runs {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			t.Parallel()
			out, err := torture(t, harness.Binary(t), args...)
			if err != nil || !strings.Contains(out, "PASS") {
				t.Errorf("%v\n%s", err, out)
			}
			t.Log(out)
		})
	}
}

// This test runs foxtail torture with the nodes in network namespaces. It is skipped if the user may not create them.
func TestNamespaces(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	if err := network.Supported(); err != nil {
		t.Skip(err)
	}
	runs := [][]string{{"--netns", "--seed", "6", "--time", "2s", "--faults", "reset,unplug"}}
	if tier.IsSoak() {
		runs = [][]string{{"--netns", "--seed", "4", "--time", "100s"}, {"--netns", "--seed", "5", "--time", "100s", "--nodes", "5"}}
	}
	for _, args := range runs {
		out, err := torture(t, harness.Binary(t), args...)
		if err != nil || !strings.Contains(out, "PASS") {
			t.Errorf("%q: %v\n%s", args, err, out)
		}
		t.Log(out)
	}
}

func TestSimulation(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	out, err := torture(t, harness.Binary(t), "--sim", "2", "--seed", "8")
	if err != nil || !strings.Contains(out, "2 seeds: ") || !strings.Contains(out, "PASS") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := torture(t, harness.Binary(t), "--sim", "1", "--seed", "8"); err != nil || !strings.Contains(out, "seed 8: ") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestBadArguments(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for _, args := range [][]string{{"--nodes", "4"}, {"--faults", "earthquake"}, {"--faults", "vanish"}, {"--mode", "memory", "--faults", "kill-all"}, {"--rate", "0"}, {"--shards", "3"}, {"--faults", "kill-other"}, {"--sim", "-1"}, {"more"}} {
		if out, err := torture(t, harness.Binary(t), args...); err == nil || strings.Contains(out, "\nPASS") {
			t.Errorf("%q: %v\n%s", args, err, out)
		}
	}
}
