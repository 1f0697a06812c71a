package copies

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A user without permission for RAFT STATUS can back up a cluster with one shard. With two shards, the backup must fail
// and name the missing permission.
func TestBackupThatLacksAShardFails(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c, password := harness.Start(t, 1), filepath.Join(t.TempDir(), "password")
	n := c.Nodes[0]
	if err := os.WriteFile(password, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	do(t, n, strings.Fields("ACL SETUSER backup on >secret +dbsize +ping +raft|info +raft|backup")...)
	backup := []string{"backup", "--from", n.Addr(), "--user", "backup", "--password-file", password, t.TempDir()}
	if out := foxtail(t, 0, backup...); strings.Contains(out, "only the shard") {
		t.Errorf("with one shard:\n%s", out)
	}
	c.Add("--shard", "2")
	if out := foxtail(t, 1, backup...); !strings.Contains(out, "needs +raft|status") {
		t.Errorf("with two shards:\n%s", out)
	}
}

// An incremental backup depends on the files of earlier runs, so it must fail if one of those files is corrupted.
func TestBackupOnCorruptedFilesFails(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := harness.Start(t, 1).Nodes[0]
	for _, prefix := range []string{"snapshot-", "log-"} {
		dest := t.TempDir()
		backup := func(code int) string {
			do(t, n, "INCR", "n")
			return foxtail(t, code, "backup", "--from", n.Addr(), dest)
		}
		backup(0)
		backup(0)
		files, err := filepath.Glob(filepath.Join(dest, prefix+"*"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%q, %v", files, err)
		}
		data, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		data[len(data)-3] ^= 1
		if err := os.WriteFile(files[0], data, 0o600); err != nil {
			t.Fatal(err)
		}
		if out := backup(1); !strings.Contains(out, filepath.Base(files[0])) {
			t.Errorf("the error does not name the corrupted file:\n%s", out)
		}
		foxtail(t, 0, "restore", dest, "--dir", filepath.Join(t.TempDir(), "data"))
		backup(0)
	}
}

func TestArchiveLagSurvivesARestart(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dest := filepath.Join(t.TempDir(), "archive")
	n := harness.Start(t, 1, "--archive", dest).Nodes[0]
	lag := func() int {
		seconds, err := strconv.Atoi(field(do(t, n, "INFO", "persistence"), "archive_lag_seconds"))
		if err != nil {
			return -1 // The field is missing until the node is the leader.
		}
		return seconds
	}
	await := func(what string, ok func() bool) {
		n.WaitFor(what, func() error {
			if !ok() {
				return fmt.Errorf("the lag is %d", lag())
			}
			return nil
		})
	}
	await("a complete archive", func() bool { marks, _ := filepath.Glob(dest + "/whole-*"); return len(marks) > 0 })
	isFailing := func() string { return field(do(t, n, "INFO", "persistence"), "archive_failing") }
	await("an archive without an error", func() bool { return isFailing() == "0" })
	if err := os.Rename(dest, dest+".away"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dest, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	do(t, n, "SET", "k", "1")
	await("an archive with an error", func() bool { return isFailing() == "1" })
	await("a lag that is saved", func() bool { return lag() >= 7 })
	n.Kill()
	n.Start()
	n.WaitReady()
	first := 0
	await("a lag after the restart", func() bool { first = lag(); return first > 0 })
	if first < 7 {
		t.Errorf("the lag was 7 s, and is %d s after a restart", first)
	}
}

func TestAgeOfTheLastBackupReachesAllNodesAndSurvivesARestart(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	age := func(n *harness.Node) string { return field(do(t, n, "INFO", "persistence"), "backup_age_seconds") }
	if got := age(c.Nodes[0]); got != "" {
		t.Errorf("before the first backup, the age is %q", got)
	}
	do(t, c.Nodes[1], "RAFT", "BACKUP", "DONE", "7200000")
	waitForAge := func(n *harness.Node, least, most int) {
		t.Helper()
		n.WaitFor("the age of the backup", func() error {
			if seconds, err := strconv.Atoi(age(n)); err != nil || seconds < least || seconds > most {
				return fmt.Errorf("the age is %q, want %d to %d", age(n), least, most)
			}
			return nil
		})
	}
	for _, n := range c.Nodes {
		waitForAge(n, 7200, 8000)
	}
	foxtail(t, 0, "backup", "--from", c.Nodes[0].Addr(), t.TempDir())
	for _, n := range c.Nodes {
		waitForAge(n, 0, 800)
	}
	// The time of the last backup reaches the disk with the next write to the log.
	do(t, c.Nodes[0], "SET", "flushes", "the log")
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	c.Nodes[2].WaitReady()
	waitForAge(c.Nodes[2], 0, 800)
}
