package remedies

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "archive-failed", name: "unwritable directory", actions: []health.Action{health.CheckDisk, health.Backup},
	run: func(t *testing.T, s *scene) {
		archive := filepath.Join(t.TempDir(), "archive")
		s.startCluster(1, "--archive", archive)
		awaitRestorable(t, archive)
		// Permissions do not stop root, so a file takes the place of the directory.
		mustPrepare(t, os.Rename(archive, archive+".away"), os.WriteFile(archive, nil, 0o600))
		s.write(s.Asked)

		if detail := s.seen().Detail; !regexp.MustCompile(`not been updated for \d+ second`).MatchString(detail) {
			t.Errorf("the finding must give the age of the archived data: %s", detail)
		}
		s.takeAdvisedBackup("elsewhere", "")
		s.Perform(s.step(health.CheckDisk, archive), func() {
			mustPrepare(t, os.Remove(archive), os.Rename(archive+".away", archive))
		})
		s.WaitMax = harness.ManyCommitsMax // The pause between two attempts grows to a minute.
		s.expectEnd()
		awaitRestorable(t, archive)
	},
}, remedyCase{
	kind: "archive-behind", name: "hanging encrypted destination", actions: []health.Action{health.Backup},
	run: func(t *testing.T, s *scene) {
		mount, key := t.TempDir(), newArchiveKey(t)
		release := hangMountPoint(t, mount)
		n := s.startCluster(1, "--archive", filepath.Join(mount, "archive"), "--archive-key-file", key,
			"--enable-debug-command", "yes").Nodes[0]

		// The node records the start of the lag by a clock that is ten minutes slow, so the test need not wait.
		do(t, n, "DEBUG", "CLOCK-OFFSET", "-600000")
		n.WaitFor("the start of the lag", func() error {
			if infoNumber(t, n, "archive_lag_seconds") == 0 {
				return errors.New("the archive does not lag")
			}
			return nil
		})
		do(t, n, "DEBUG", "CLOCK-OFFSET", "0")

		s.takeAdvisedBackup("elsewhere", key)
		release()
		s.expectEnd()
	},
}, remedyCase{
	kind: "archive-missing", name: "two followers", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) { addMissingArchive(t, s, 2) },
}, remedyCase{
	kind: "archive-missing", name: "second shard", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) { addMissingArchive(t, s, 1, "--shard", "2") },
}, remedyCase{
	kind: "archive-key-differs", name: "joining node", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		archive, right, wrong := t.TempDir(), newArchiveKey(t), newArchiveKey(t)
		c := s.startCluster(1, "--archive", archive, "--archive-key-file", right)
		awaitRestorable(t, archive, "--backup-key", right)
		second := c.Add("--archive", archive, "--archive-key-file", wrong)

		listed := 0
		for _, m := range regexp.MustCompile(` has (\w+)[,.]`).FindAllStringSubmatch(s.seen().Detail, -1) {
			files, err := exec.Command("find", archive, "-name", "*"+m[1]+"*").Output()
			mustPrepare(t, err)
			listed += min(len(files), 1)
		}
		if listed != 1 {
			t.Errorf("the names of the archive's files have %d of the listed keys, want 1", listed)
		}
		s.Perform(s.step(health.FixConfig, ""), func() { restartGracefully(t, second, "--archive-key-file", right) })
		s.expectEnd()
	},
}, remedyCase{
	kind: "archive-key-gone", name: "copy of the key", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		archive, file, keyCopy := s.overwriteArchiveKey()
		s.Env = []string{"KEY_FILE=" + keyCopy}
		s.Perform(s.step(health.FixConfig, ""), func() { saveText(t, file, loadText(t, keyCopy)+loadText(t, file)) })
		s.expectEnd()
		restartGracefully(t, s.Asked)
		s.write(s.Asked)
		s.expectEnd()
		awaitRestorable(t, archive, "--backup-key", file)
	},
}, remedyCase{
	kind: "archive-key-gone", name: "no copy", actions: []health.Action{health.Backup},
	run: func(t *testing.T, s *scene) {
		s.overwriteArchiveKey()
		archive, key := t.TempDir(), newArchiveKey(t)
		s.takeAdvisedBackup("If no copy", key)
		restartGracefully(t, s.Asked, "--archive", archive, "--archive-key-file", key)
		s.expectEnd()
		awaitRestorable(t, archive, "--backup-key", key)
	},
})

func loadText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	mustPrepare(t, err)
	return string(text)
}

// newArchiveKey returns the path of a file with a new key.
func newArchiveKey(t *testing.T) string {
	t.Helper()
	identity, err := age.GenerateHybridIdentity()
	mustPrepare(t, err)
	return saveText(t, filepath.Join(t.TempDir(), "key"), identity.String()+"\n")
}

// awaitRestorable waits until foxtail check accepts a backup or an archive.
func awaitRestorable(t *testing.T, destination string, flags ...string) {
	t.Helper()
	within(t, harness.WaitMax, "a restorable "+destination, func() error {
		if files, err := os.ReadDir(destination); len(files) == 0 {
			return errors.Join(errors.New("the destination is empty"), err)
		}
		args := append(append([]string{"check"}, flags...), destination)
		if out, err := child.Command(harness.Binary(t), args...).CombinedOutput(); err != nil {
			return errors.Join(err, errors.New(string(out)))
		}
		return nil
	})
}

// takeAdvisedBackup follows the step for a backup, which must be encrypted if key names a file. Without its variables,
// the command must fail and create nothing.
func (s *scene) takeAdvisedBackup(part, key string) {
	t := s.t
	t.Helper()
	step := s.step(health.Backup, part)
	careless := child.Command("bash", "-c", step.Command)
	careless.Dir = t.TempDir()
	if out, err := careless.CombinedOutput(); err == nil || !strings.Contains(string(out), "not set") {
		t.Errorf("%s must demand its variables: %v\n%s", step.Command, err, out)
	}

	backup := t.TempDir()
	s.Run(step, "BACKUP_DIR="+backup, "KEY_FILE="+key)
	if key == "" {
		awaitRestorable(t, backup)
		return
	}
	awaitRestorable(t, backup, "--backup-key", key)
	if child.Command(harness.Binary(t), "check", backup).Run() == nil {
		t.Error("the backup opens without the key")
	}
}

// addMissingArchive adds nodes without the archive's directives, and follows the advice to add them.
func addMissingArchive(t *testing.T, s *scene, nodes int, args ...string) {
	archive, key := t.TempDir(), newArchiveKey(t)
	directives := []string{"--archive", archive, "--archive-key-file", key}
	c := s.startCluster(1, directives...)
	for range nodes {
		c.Add(args...)
	}
	s.awaitNodesInFinding(nodes)
	s.Perform(s.step(health.FixConfig, archive), func() {
		for _, n := range c.Nodes[1:] {
			restartGracefully(t, n, directives...)
		}
	})
	s.expectEnd()
}

// overwriteArchiveKey starts a node with an encrypted archive, and then puts another key into the node's key file.
func (s *scene) overwriteArchiveKey() (archive, file, keyCopy string) {
	t := s.t
	archive, keyCopy = t.TempDir(), newArchiveKey(t)
	file = saveText(t, filepath.Join(t.TempDir(), "key"), loadText(t, keyCopy))
	s.startCluster(1, "--archive", archive, "--archive-key-file", file)
	awaitRestorable(t, archive, "--backup-key", keyCopy)
	mustPrepare(t, os.Rename(newArchiveKey(t), file))
	return archive, file, keyCopy
}

// hangMountPoint makes every access below dir wait until release is called, like an NFS mount whose server is down. It
// mounts a FUSE file system that nobody serves.
func hangMountPoint(t *testing.T, dir string) (release func()) {
	t.Helper()
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("a hanging directory needs /dev/fuse: %v", err)
	}
	mount := exec.Command("mount", "--internal-only", "--no-canonicalize", "-t", "fuse", "-o",
		"fd=3,rootmode=40000,user_id=0,group_id=0", "down", dir)
	mount.ExtraFiles = []*os.File{device}
	if out, err := mount.CombinedOutput(); err != nil {
		t.Skipf("a hanging directory needs Linux and root: %v %s", errors.Join(err, device.Close()), out)
	}

	release = sync.OnceFunc(func() {
		mustPrepare(t, device.Close())
		unmountLazily(t, dir)
	})
	t.Cleanup(release)
	return release
}
