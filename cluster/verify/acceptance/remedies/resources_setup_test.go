package remedies

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// This file gives nodes the machines that the cases on resources and configuration need.

// mustPrepare fails the test if a preparation has failed.
func mustPrepare(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// saveText writes a file, and returns its path.
func saveText(t *testing.T, path, text string) string {
	t.Helper()
	mustPrepare(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startPrepared starts the only node of a cluster, writes a key, and asks that node for the status.
func (s *scene) startPrepared(n *harness.Node) {
	s.t.Helper()
	n.Launch()
	s.Asked = n
	s.write(n)
}

// restartGracefully stops a node, and starts it with further arguments.
func restartGracefully(t *testing.T, n *harness.Node, args ...string) {
	t.Helper()
	mustPrepare(t, n.Stop())
	n.Args = slices.Concat(n.Args, args)
	n.Start()
	n.WaitReady()
}

// adaptCommand changes the command of each later start of a node.
func adaptCommand(n *harness.Node, change func(*exec.Cmd)) {
	start := n.Starter
	n.Starter = func(cmd *exec.Cmd) error {
		change(cmd)
		return start(cmd)
	}
}

// nodeWithFile prepares a node that has a configuration file with the given text, and returns the file's path too.
func nodeWithFile(t *testing.T, text string, args ...string) (n *harness.Node, file string) {
	n = harness.NewNode(t, "node", args...)
	file = saveText(t, filepath.Join(t.TempDir(), "foxtail.conf"), text)
	adaptCommand(n, func(cmd *exec.Cmd) { cmd.Args = slices.Insert(cmd.Args, slices.Index(cmd.Args, "serve")+1, file) })
	return n, file
}

// infoNumber returns a numeric field of a node's INFO, or 0 if the field is absent.
func infoNumber(t *testing.T, n *harness.Node, name string) int {
	t.Helper()
	_, rest, isPresent := strings.Cut(do(t, n, "INFO", "everything"), "\n"+name+":")
	if !isPresent {
		return 0
	}
	return numberAfter(t, "^", rest)
}

// numberAfter returns the number that follows a pattern in a text.
func numberAfter(t *testing.T, pattern, text string) int {
	t.Helper()
	m := regexp.MustCompile(pattern + `(\d+)`).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("no number follows %q in %q", pattern, text)
	}
	number, err := strconv.Atoi(m[1])
	mustPrepare(t, err)
	return number
}

// mountSmallDisk returns the directory of a new file system of the given size.
func mountSmallDisk(t *testing.T, megabytes int) string {
	t.Helper()
	dir := t.TempDir()
	mount := exec.Command("mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm", megabytes), "tmpfs", dir)
	if out, err := mount.CombinedOutput(); err != nil {
		t.Skipf("a small disk needs Linux and root: %v %s", err, out)
	}
	t.Cleanup(func() { unmountLazily(t, dir) })
	return dir
}

func unmountLazily(t *testing.T, dir string) {
	if out, err := exec.Command("umount", "--lazy", "--no-canonicalize", dir).CombinedOutput(); err != nil {
		t.Errorf("umount: %v %s", err, out)
	}
}

// nodeInContainer prepares a node that sees a directory of the test as its cgroup, so that nothing enforces the memory
// limit. resize changes that limit, as "docker update" does.
func nodeInContainer(t *testing.T, bytes int, args ...string) (n *harness.Node, resize func(bytes int)) {
	t.Helper()
	cgroup := t.TempDir()
	wrapper := []string{"unshare", "-rm", "sh", "-c", `mount --bind "$0" /sys/fs/cgroup && exec "$@"`, cgroup}
	probe := exec.Command(wrapper[0], append(wrapper[1:], "true")...)
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("a memory limit needs Linux, and the right to make namespaces and to mount: %v %s", err, out)
	}
	groups, err := os.ReadFile("/proc/self/cgroup")
	mustPrepare(t, err)

	resize = func(bytes int) {
		for line := range strings.Lines(string(groups)) {
			fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
			group := filepath.Join(cgroup, fields[1], fields[2])
			mustPrepare(t, os.MkdirAll(group, 0o755))
			saveText(t, filepath.Join(group, "memory.max"), fmt.Sprintln(bytes))
			saveText(t, filepath.Join(group, "memory.limit_in_bytes"), fmt.Sprintln(bytes))
			saveText(t, filepath.Join(group, "memory.stat"), fmt.Sprintln("hierarchical_memory_limit", bytes))
		}
	}
	resize(bytes)

	n = harness.NewNode(t, "node", args...)
	adaptCommand(n, func(cmd *exec.Cmd) {
		cmd.Path = probe.Path
		cmd.Args = slices.Concat(wrapper, cmd.Args)
	})
	return n, resize
}

// expectSteps fails the test unless the case's finding is printed once, and has exactly the given number of steps.
func (s *scene) expectSteps(want int) {
	s.t.Helper()
	s.seen()
	report, err := s.Status()
	mustPrepare(s.t, err)
	if found := report.OfKind(s.ofCase.kind); len(found) != 1 || len(found[0].Steps) != want {
		s.t.Fatalf("want one finding with %d steps, got %+v", want, found)
	}
}
