package machine

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

//go:embed boot.sh
var bootScript string

// Options customize the network and the files of a test machine. The zero value gives a minimal machine.
type Options struct {
	// HasOwnNetwork gives the machine an empty network namespace. Otherwise the machine shares the test's network.
	HasOwnNetwork bool
	// Prepare has shell commands that run before the boot, in the machine's root directory. They still see the host's
	// files, so they can copy or mount them.
	Prepare string
	// Env has additional environment variables for Prepare.
	Env []string
}

// Machine is a running machine. It is killed when its test ends.
type Machine struct {
	// PID is the process ID of the machine's systemd, as the test sees it.
	PID string
}

// Boot starts a machine and waits until its journal accepts messages. Boot skips the test if the host cannot run one.
func Boot(t *testing.T, o Options) *Machine {
	dir, group := t.TempDir(), newCgroup(t)
	// first returns the command for the machine's first process, which runs in new namespaces.
	first := func(prepare string, args ...string) *exec.Cmd {
		cmd := exec.Command("sh", append([]string{"-c", bootScript, "boot.sh", dir}, args...)...)
		cmd.Env = slices.Concat(os.Environ(), o.Env, []string{"PREPARE=" + prepare})
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:   syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
			Unshareflags: syscall.CLONE_NEWCGROUP, UseCgroupFD: true, CgroupFD: int(group.Fd()),
		}
		if o.HasOwnNetwork {
			cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNET
		}
		return cmd
	}

	// A trial boot without systemd tells an unsuitable host from a real failure.
	if out, err := first("", "/bin/true").CombinedOutput(); err != nil {
		t.Skipf("this host cannot boot a machine: %v %s", err, out)
	}

	cmd := first(o.Prepare, "/usr/lib/systemd/systemd", "--unit=systemd-journald.service")
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, cmd.Process.Kill())
		err := cmd.Wait()
		if t.Failed() && log.Len() > 0 {
			t.Logf("the machine's console (%v):\n%s", err, &log)
		}
	})

	m := &Machine{PID: fmt.Sprint(cmd.Process.Pid)}
	harness.Within(t, harness.WaitMax, "systemd to start", m.checkBooted)
	t.Cleanup(func() {
		if t.Failed() {
			out, err := m.Command("journalctl -n 25").CombinedOutput()
			t.Logf("the machine's journal (%v):\n%s", err, out)
		}
	})
	return m
}

func (m *Machine) checkBooted() error {
	// Until systemd is the first process, a command could still reach the files of the host.
	name, err := os.ReadFile("/proc/" + m.PID + "/comm")
	if err != nil {
		return err
	}
	if string(name) != "systemd\n" {
		return errors.New("the first process is " + string(name))
	}
	return m.Command("systemctl is-active systemd-journald").Run()
}

// Command returns a command that runs a shell script on the machine, and stops at the script's first error.
func (m *Machine) Command(script string) *exec.Cmd {
	cmd := exec.Command("nsenter", "--target", m.PID, "--mount", "--pid", "--uts", "--ipc", "--net",
		"sh", "-ec", script)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin"}
	return cmd
}

// newCgroup creates and opens an empty cgroup below this process's cgroup. The test machine's systemd is confined to
// the new cgroup.
func newCgroup(t *testing.T) *os.File {
	all := t.TempDir()
	if err := syscall.Mount("cgroup2", all, "cgroup2", 0, ""); err != nil {
		t.Skipf("systemd needs control groups: %v", err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(all, syscall.MNT_DETACH)) })

	groups, err := os.ReadFile("/proc/self/cgroup")
	must(t, err)
	// The line "0::/path" names the process's cgroup in version 2 of cgroups.
	_, own, _ := strings.Cut(string(groups), "0::")
	dir, err := os.MkdirTemp(filepath.Join(all, strings.TrimSpace(own)), "foxtail-test-")
	if err != nil {
		t.Skipf("systemd needs a control group: %v", err)
	}
	must(t, os.Chmod(dir, 0o755))
	group, err := os.Open(dir)
	must(t, err)

	t.Cleanup(func() {
		var dirs []string
		must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		}))

		// A cgroup can be removed only after its children, and only when its processes have ended.
		for _, dir := range slices.Backward(dirs) {
			harness.Within(t, harness.WaitMax, "the machine's processes to end", func() error { return os.Remove(dir) })
		}
		must(t, group.Close())
	})
	return group
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
