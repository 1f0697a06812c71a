package acceptance

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// One node runs on an emulated arm64 CPU, and must compute the same state from the log as the other nodes. The nodes'
// own consistency check verifies that, and would stop a node that diverged.
func TestMixedArchitecturesReachSameState(t *testing.T) {
	tier.Slow(t)
	const emulator = "qemu-aarch64"
	if _, err := exec.LookPath(emulator); err != nil {
		t.Skip(emulator + " is not installed (Debian: qemu-user)")
	}
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	arm := filepath.Join(t.TempDir(), "foxtail")
	build := exec.Command("go", "build", "-o", arm, ".")
	build.Dir, build.Env = root, append(build.Environ(), "GOARCH=arm64")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c := alike(t, 3, "--state-check-period", "1")
	c.Nodes[2].Starter = func(cmd *exec.Cmd) error {
		cmd.Args = append([]string{emulator, arm}, cmd.Args[1:]...)
		cmd.Path, cmd.Err = exec.LookPath(emulator)
		return cmd.Start()
	}
	launch(t, c)
	for i := range 60 {
		for _, line := range []string{
			"GEOADD geo %d.37 %[1]d.21 m%[1]d",
			"GEOSEARCHSTORE near geo FROMMEMBER m%d BYRADIUS 3000 km STOREDIST",
			"EVAL return(redis.call('zadd','scores',math.exp(%d/9)*math.sin(%[1]d)+%[1]d^0.37,%[1]d)) 0",
			"ZUNIONSTORE scores 2 scores near WEIGHTS 0.%d 1.3",
			"ZINCRBY scores 0.%d m1",
			"INCRBYFLOAT float 0.%d",
		} {
			do(t, c.Nodes[i%3], strings.Fields(fmt.Sprintf(line, i))...)
		}
	}
	before := make([]int, len(c.Nodes))
	for i, n := range c.Nodes {
		before[i] = stateChecks(t, n)
	}
	for i, n := range c.Nodes {
		n.WaitFor("two comparisons, as the first may have begun earlier", func() error {
			do(t, n, "INCR", "entries") // A consistency check runs only after a new log entry.
			if got := stateChecks(t, n) - before[i]; got < 2 {
				return fmt.Errorf("%d", got)
			}
			return nil
		})
	}
}

// stateChecks returns the number of consistency checks in which the node's state matched that of the majority.
func stateChecks(t *testing.T, n *harness.Node) (count int) {
	t.Helper()
	_, after, _ := strings.Cut(do(t, n, "INFO", "raft"), "raft_state_checks:")
	if _, err := fmt.Sscan(after, &count); err != nil {
		t.Fatal(err)
	}
	return count
}
