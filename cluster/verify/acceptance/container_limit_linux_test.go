package acceptance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// writeCgroupLimit fills dir like /sys/fs/cgroup of a container with a memory limit, for both versions of cgroups.
func writeCgroupLimit(t *testing.T, dir string, bytes int) {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		group := filepath.Join(dir, fields[1], fields[2])
		if err := os.MkdirAll(group, 0o755); err != nil {
			t.Fatal(err)
		}
		prefixes := map[string]string{
			"memory.max": "", "memory.limit_in_bytes": "", "memory.stat": "hierarchical_memory_limit ",
		}
		for name, prefix := range prefixes {
			text := fmt.Appendf(nil, "%s%d\n", prefix, bytes)
			if err := os.WriteFile(filepath.Join(group, name), text, 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// The node sees a directory of the test as its cgroup, so nothing enforces the limit.
func TestSingleNodeKnowsItsContainerLimitAtTheFirstWrite(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	cgroup := t.TempDir()
	inContainer := []string{"unshare", "-rm", "sh", "-c", `mount --bind "$0" /sys/fs/cgroup && exec "$@"`, cgroup}
	probe := exec.Command(inContainer[0], append(inContainer[1:], "true")...)
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("the test needs the right to make namespaces and to mount: %v %s", err, out)
	}

	n := harness.NewNode(t, "limited")
	start := n.Starter
	n.Starter = func(cmd *exec.Cmd) error {
		cmd.Path = probe.Path
		cmd.Args = append(inContainer, cmd.Args...)
		return start(cmd)
	}

	// The first start has no record of the node, and each later start has the record of another container.
	for _, limit := range []int{128 << 20, 160 << 20, 96 << 20} {
		writeCgroupLimit(t, cgroup, limit)
		n.Launch()
		n.WaitFor("the first write", repliesWith(n, "OK", "SET", "k", "v"))
		want := fmt.Sprintf("\nmaxmemory:%d\r", limit/4)
		if info := do(t, n, "INFO", "memory"); !strings.Contains(info, want) {
			t.Errorf("in a container of %d bytes, INFO lacks %q:\n%s", limit, want, info)
		}
		n.Kill()
	}
}
