package acceptance

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// hangDirectory makes every access below dir wait until the test ends, like an NFS mount whose server is down. It
// mounts a FUSE file system that nobody serves.
func hangDirectory(t *testing.T, dir string) {
	t.Helper()
	device, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		t.Skipf("a hanging directory takes /dev/fuse: %v", err)
	}

	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", device)
	if err := syscall.Mount("down", dir, "fuse", 0, options); err != nil {
		t.Skipf("a hanging directory takes root: %v", errors.Join(err, syscall.Close(device)))
	}
	t.Cleanup(func() {
		if err := errors.Join(syscall.Close(device), syscall.Unmount(dir, syscall.MNT_DETACH)); err != nil {
			t.Error(err)
		}
	})
}

func TestHangingArchiveStopsOnlyTheArchive(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	mount := t.TempDir()
	hangDirectory(t, mount)

	// The archive's path ends in \r, as it would if it came from an environment file with Windows line endings.
	httpPort := strconv.Itoa(harness.FreePort(t))
	n := harness.NewNode(t, "node", "--archive", mount+"/fox\r", "--http-port", httpPort,
		"--enable-protected-configs", "yes", "--save", "3600", "1")
	n.Start()
	n.WaitReady()
	isBehind := regexp.MustCompile(`archive_lag_seconds:([3-9]|\d\d)`).MatchString
	n.WaitFor("the archive to fall behind", func() error {
		if info := do(t, n, "INFO", "everything"); !isBehind(info) {
			return errors.New(info)
		}
		return nil
	})

	for _, command := range []string{"SET k 1", "SAVE", "CONFIG SET dbfilename other.rdb", "SET k 2"} {
		if got := do(t, n, strings.Fields(command)...); got != "OK" {
			t.Errorf("%s: %q", command, got)
		}
	}
	out, err := child.Command(harness.Binary(t), "status", n.Addr()).CombinedOutput()
	if !strings.Contains(string(out), "leader") {
		t.Errorf("foxtail status: %v\n%s", err, out)
	}
	metrics, err := (&http.Client{Timeout: harness.WaitMax}).Get("http://127.0.0.1:" + httpPort + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	metrics.Body.Close()
	if metrics.StatusCode != http.StatusOK {
		t.Errorf("/metrics: %s", metrics.Status)
	}

	if err := n.Stop(); err != nil || !strings.Contains(n.Log(), "the archive does not respond") {
		t.Fatalf("the node must stop gracefully, and name the archive: %v", err)
	}
	n.Start()
	n.WaitReady()
	if got := do(t, n, "GET", "k"); got != "2" {
		t.Errorf("after the restart, GET replies %q", got)
	}
}

func TestDisableTHPTakesEffect(t *testing.T) {
	t.Parallel()
	allowsHugePages := func(process string) bool {
		status, err := os.ReadFile("/proc/" + process + "/status")
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(status), "THP_enabled:\t1")
	}
	if !allowsHugePages("self") {
		t.Skip("this process has no transparent huge pages, and a node would inherit that")
	}

	for args, want := range map[string]bool{"": false, "--disable-thp no": true} {
		n := harness.Start(t, 1, strings.Fields(args)...).Nodes[0]
		process := regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(do(t, n, "INFO", "server"))[1]
		if got := allowsHugePages(process); got != want {
			t.Errorf("with %q, huge pages are allowed: %t", args, got)
		}
	}
}

func TestRecoverAsRootKeepsTheOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	tier.Medium(t)
	t.Parallel()

	const user, group = 4711, 4712
	for _, test := range []struct {
		args   string
		code   int
		isCopy bool // Root has copied the files into the user's directory. Otherwise, root owns only the directory.
	}{
		{args: "--new-cluster", code: 2},
		{args: "--yes --new-cluster"},
		{args: "--yes --new-cluster", isCopy: true},
		{args: "--yes --before LAST"},
		{args: "--yes --reset-default-user"},
	} {
		n := harness.Start(t, 1).Nodes[0]
		do(t, n, "SET", "k", "1")
		last := regexp.MustCompile(`raft_commit\w*:(\d+)`).FindStringSubmatch(do(t, n, "INFO", "raft"))[1]
		n.Kill()

		err := filepath.Walk(n.Dir, func(path string, _ fs.FileInfo, err error) error {
			if err != nil || (path == n.Dir) != test.isCopy {
				return err
			}
			return os.Chown(path, user, group)
		})
		foreign := filepath.Join(n.Dir, "foxtail.conf")
		if err := errors.Join(err, os.WriteFile(foreign, nil, 0o600)); err != nil {
			t.Fatal(err)
		}

		args := strings.Fields(strings.Replace(test.args, "LAST", last, 1))
		recoverDir(t, test.code, append(args, n.Dir)...)

		err = filepath.Walk(n.Dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			stat := info.Sys().(*syscall.Stat_t)
			isGiven := stat.Uid == user && stat.Gid == group
			staysWithRoot := path == foreign || path == n.Dir && !test.isCopy
			if isGiven == staysWithRoot {
				t.Errorf("%+v: %s belongs to %d:%d", test, path, stat.Uid, stat.Gid)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
