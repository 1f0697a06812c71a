package copies

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestRestoreOfKeysOverwritesNothingUnasked(t *testing.T) {
	t.Parallel()
	n := startOne(t)
	doAll(t, n, "RPUSH jobs old", "SET gone old", "SET session old", "HSET same a 1 b 2", "SADD reordered x y z")
	undo := []string{"restore", "--from", n.Addr(), "--at", pointInTime(t, n), "--keys", "*", "--to", n.Addr()}
	doAll(t, n, "DEL jobs gone reordered", "RPUSH jobs new", "EXPIRE session 10000", "SADD reordered z y x")
	values := func() string {
		const script = "return redis.call('lindex', 'jobs', 0) .. ' ' .. redis.call('exists', 'gone')"
		return do(t, n, "EVAL", script, "0")
	}

	for _, args := range [][]string{append(slices.Clone(undo), "--dry-run"), undo} {
		said := foxtail(t, 1, args...)
		wantTexts(t, said, "5 keys, of which 2 exist with another value", `"jobs" in database 0`,
			`"session" in database 0`, "--replace")
		if got := values(); got != "new 0" {
			t.Errorf("after the refusal, the values are %q, want new 0", got)
		}
	}

	doAll(t, n, "RENAME jobs newer", "PERSIST session")
	wantTexts(t, foxtail(t, 0, undo...), "3 more keys already had the restored value", "2 keys of")
	if got := values(); got != "old 1" {
		t.Errorf("the restored values are %q, want old 1", got)
	}
}

func TestRestoreIntoAnotherDatabaseNamesTheIndexesOfTheFlushedOne(t *testing.T) {
	t.Parallel()
	n := startOne(t)
	doAll(t, n, "FT.CREATE idx SCHEMA f TEXT", "HSET doc f v")
	before := pointInTime(t, n)
	doAll(t, n, "FLUSHDB")

	said := foxtail(t, 0, "restore", "--from", n.Addr(), "--at", before, "--keys", "*", "--db", "0", "--to-db", "9",
		"--to", n.Addr())
	wantTexts(t, said, `"idx" in database 0 is missing, and is NOT created`, "redis-cli -n 0 FT.CREATE idx", "1 keys of")
}

// The user may not run EXISTS, so the restore meets the key only when it writes, as if a client had just created it.
func TestRestoreSparesAKeyThatTheComparisonHasMissed(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := startOne(t)
	doAll(t, n, "ACL SETUSER blind on nopass ~* +@all -exists", "SET jobs old", "BLESS SET jobs NO-EVICT",
		"SET gone old")
	before := pointInTime(t, n)
	doAll(t, n, "FLUSHALL", "SET jobs new")

	said := foxtail(t, 1, "restore", "--user", "blind", "--from", n.Addr(), "--at", before, "--keys", "*", "--to",
		n.Addr())
	wantTexts(t, said, "1 keys were restored", `"jobs" in database 0`)
	const script = "return table.concat(redis.call('mget', 'jobs', 'gone'), ' ') .. #redis.call('bless', 'get', 'jobs')"
	if got := do(t, n, "EVAL", script, "0"); got != "new old0" {
		t.Errorf("the values and the number of flags are %q, want new old0", got)
	}
}

func TestRestoreRefusesAnEntryOfADiscardedHistory(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n, dest, disk := startOne(t), filepath.Join(t.TempDir(), "backup"), t.TempDir()
	applied := func() string { return field(do(t, n, "INFO", "raft"), "raft_applied_index") }
	restart := func(between func() error) {
		t.Helper()
		if err := errors.Join(n.Stop(), between()); err != nil {
			t.Fatal(err)
		}
		n.Start()
		n.WaitReady()
	}
	doAll(t, n, "SET k shared")
	shared := applied()
	restart(func() error { return os.CopyFS(disk, os.DirFS(n.Dir)) })
	for range 30 {
		doAll(t, n, "SET k discarded")
	}
	foxtail(t, 0, "backup", "--from", n.Addr(), dest)
	restart(func() error { return errors.Join(os.RemoveAll(n.Dir), os.CopyFS(n.Dir, os.DirFS(disk))) })
	doAll(t, n, "SET k wanted")
	wanted := applied()
	doAll(t, n, "DEL k")

	const refusal = "is not entry"
	wantTexts(t, foxtail(t, 1, "restore", dest, "--at", wanted, "--keys", "k", "--to", n.Addr()), refusal)
	wantTexts(t, foxtail(t, 1, "restore", dest, "--at", wanted, "--from", n.Addr(), "--dir", t.TempDir()), refusal)
	foxtail(t, 0, "restore", dest, "--at", shared, "--keys", "k", "--to", n.Addr())
	if got := do(t, n, "GET", "k"); got != "shared" {
		t.Errorf("the restored value is %q, want shared", got)
	}
}
