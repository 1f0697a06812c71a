package copies

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// pointInTime returns a timestamp for --at that separates all earlier writes from all later writes at the given
// leaders.
func pointInTime(t *testing.T, leaders ...*harness.Node) string {
	t.Helper()
	now := time.Now()
	// Wait for the next millisecond, so that later log entries have a later timestamp.
	for time.Now().UnixMilli() <= now.UnixMilli() {
	}
	for _, n := range leaders {
		do(t, n, "PING") // End the leader's current loop iteration, which may have read the clock earlier.
	}
	return now.Format(time.RFC3339Nano)
}

func doAll(t *testing.T, n *harness.Node, lines ...string) {
	t.Helper()
	for _, line := range lines {
		do(t, n, strings.Fields(line)...)
	}
}

func wantTexts(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			t.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
}

// compact makes a node drop its earlier log entries, by writing 20 MB and then taking a snapshot.
func compact(t *testing.T, n *harness.Node) {
	t.Helper()
	for range 20 {
		do(t, n, "SET", "filler", strings.Repeat("x", 1_000_000))
	}
	doAll(t, n, "DEL filler", "RAFT SNAPSHOT NOW")
}

func TestFlushallIsUndoneWithoutABackup(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := startOne(t)
	doAll(t, n, "HSET user:1 n 1", "HSET user:2 n 2", "SET other old",
		"FT.CREATE people PREFIX 1 user: SCHEMA n NUMERIC", "FT.ALIASADD staff people",
		"FT.SYNUPDATE people g fox vixen")
	do(t, n, "FUNCTION", "LOAD", "#!lua name=tools\nredis.register_function('f', function() end)")
	want, before := contents(t, n), pointInTime(t, n)
	doAll(t, n, "FLUSHALL", "FUNCTION FLUSH", "SET other new")
	restore := func(args ...string) string {
		common := []string{"restore", "--from", n.Addr(), "--at", before, "--to", n.Addr(), "--replace"}
		return foxtail(t, 0, append(common, args...)...)
	}
	wantTexts(t, restore("--keys", "*", "--dry-run"), "database 0: 3 keys, of which 1 overwrite",
		`"people" in database 0 is missing, and is created`, "LACKS tools")
	if got := do(t, n, "EVAL", "return redis.call('dbsize') .. redis.call('get', 'other')", "0"); got != "1new" {
		t.Errorf("after the dry run, the number of keys and the value are %q, want 1new", got)
	}
	wantTexts(t, restore("--keys", "user:1"), "is NOT created", "FT.CREATE people PREFIX 1 user: SCHEMA n NUMERIC")
	wantTexts(t, restore("--keys", "*"), "3 keys and 1 indexes")
	wantKeys(t, n, "staff", "*", "user:1 user:2")
	wantTexts(t, texts(mustAsk(t, n.Addr(), "FT.SYNDUMP", "people").Elems), "fox", "vixen")
	if got := contents(t, n); got != want {
		t.Errorf("the node has\n%s\nwant\n%s", got, want)
	}
	wantTexts(t, restore("--keys", "*"), "exists, and is not changed")
}

// Two of three nodes take a snapshot after a FLUSHALL, so only the third can still provide the earlier state. foxtail
// restore must find that node, even after the cluster has lost its quorum.
func TestRestoreFindsTheNodeWithTheHistory(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	leader, keeper, asked := c.Leader(), c.Followers()[0], c.Followers()[1]
	doAll(t, keeper, "SET balance 100")
	want, before := contents(t, keeper), pointInTime(t, leader)
	doAll(t, keeper, "FLUSHALL")
	compact(t, asked)
	doAll(t, leader, "RAFT SNAPSHOT NOW")
	expectRestored := func(from *harness.Node) {
		t.Helper()
		restored := harness.NewNode(t, "restored")
		foxtail(t, 0, "restore", "--from", from.Addr(), "--at", before, "--dir", restored.Dir)
		startRestored(t, restored)
		if got := contents(t, restored); got != want {
			t.Errorf("the restored node has\n%s\nwant\n%s", got, want)
		}
	}
	expectRestored(asked)
	wantTexts(t, foxtail(t, 1, "restore", "--from", asked.Addr(), "--at", "1h", "--dir", t.TempDir()),
		"no reachable node has the state of", asked.Addr()+" covers the period", keeper.Addr()+" covers the period")
	leader.Kill()
	asked.Kill()
	keeper.WaitFor("the loss of the leader", func() error {
		if role := field(do(t, keeper, "INFO", "raft"), "raft_leader"); role != "" {
			return fmt.Errorf("the leader is %q", role)
		}
		return nil
	})
	expectRestored(keeper)
}

// An in-memory node has a log but no snapshot, and the backup ends before the requested time. The restore therefore
// needs both the backup and the log of the running node.
func TestRestoreCombinesBackupWithLogOfRunningCluster(t *testing.T) {
	t.Parallel()
	n, dest := harness.Start(t, 1, "--appendonly", "no").Nodes[0], filepath.Join(t.TempDir(), "backup")
	doAll(t, n, "SET balance night", "RAFT SNAPSHOT NOW")
	foxtail(t, 0, "backup", "--from", n.Addr(), dest)
	files, err := os.ReadDir(dest)
	doAll(t, n, "SET balance noon")
	args := []string{"restore", "--at", pointInTime(t, n), "--keys", "*", "--to", n.Addr()}
	doAll(t, n, "FLUSHALL")
	wantTexts(t, foxtail(t, 1, append(args, dest)...), "the backup ends before", "add --from")
	wantTexts(t, foxtail(t, 1, append(args, "--from", n.Addr())...), "has no snapshot before its log")
	foxtail(t, 0, append(args, dest, "--from", n.Addr())...)
	if got := do(t, n, "GET", "balance"); got != "noon" {
		t.Errorf("the restored value is %q, want noon", got)
	}
	after, errAfter := os.ReadDir(dest)
	if err := errors.Join(err, errAfter); err != nil || fmt.Sprint(after) != fmt.Sprint(files) {
		t.Errorf("the restore has changed the backup from %v to %v, %v", files, after, err)
	}
}

func TestAllShardsOfARunningClusterAreRestored(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	first := c.Nodes[0]
	inDatabase(t, first, 2, "return redis.call('set', 'k', 'early')")
	beforeShard := pointInTime(t, first)
	second := c.Add("--shard", "2")
	do(t, first, "FOXTAIL", "MOVE", "DB", "2", "TO", "2")
	within(t, harness.WaitMax, "the move", func() error { return hasDatabase(first, 2, 2) })
	inDatabase(t, first, 2, "return redis.call('set', 'k', 'moved')")
	// Shard 1 gets no write after this time, so no later entry proves that its log is complete up to that time.
	afterMove := pointInTime(t, first, second)
	inDatabase(t, first, 2, "return redis.call('del', 'k')")
	for _, tc := range [][2]string{{beforeShard, "early"}, {afterMove, "moved"}} {
		foxtail(t, 0, "restore", "--from", first.Addr(), "--at", tc[0], "--keys", "*", "--to", second.Addr(),
			"--replace")
		if got := inDatabase(t, first, 2, "return redis.call('get', 'k')"); got != tc[1] {
			t.Errorf("the restored value is %q, want %q", got, tc[1])
		}
	}
}

func TestRestoreChangesOnlyTheSelectedKeys(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := startOne(t)
	url := "redis://" + n.Addr()
	inDatabase := func(db, script string) string {
		return do(t, n, "EVAL", "redis.call('select', "+db+") "+script, "0")
	}
	setAll := func(value string) {
		for _, db := range []string{"0", "3"} {
			inDatabase(db, "for _, k in ipairs{'a', 'b', 'c'} do redis.call('set', k, '"+value+"') end return 'ok'")
		}
	}
	setAll("o")
	doAll(t, n, "FT.CREATE people SCHEMA n NUMERIC")
	before := pointInTime(t, n)
	doAll(t, n, "FT.DROPINDEX people")
	for _, c := range []struct {
		flags string
		code  int
		want  string // one letter for each key in databases 0 and 3: o for the old value, n for the new value
	}{
		{"--from URL --to URL --keys * --db 3", 0, "nnn ooo"},
		{"--from URL --to URL/3 --keys a", 0, "nnn onn"},
		{"--from URL/3 --to URL --keys a --keys c", 0, "nnn ono"},
		{"--from URL --to URL/0 --keys b", 0, "non nnn"},
		{"--from URL --to URL --keys a --keys b", 0, "oon oon"},
		{"--from URL --to URL --keys a --db 3 --to-db 0", 0, "onn nnn"},
		{"--from URL/0 --to URL/3 --keys b --to-db 3", 0, "nnn non"},
		{"--from URL --to URL --keys * --to-db 3", 64, "nnn nnn"},
		{"--from URL --to URL/0 --keys * --db 3 --to-db 2", 64, "nnn nnn"},
		{"--from URL --to URL --keys * --db 3 --to-db 99", 1, "nnn nnn"},
		{"--from URL --to URL --keys * --db 2", 1, "nnn nnn"},
		{"--from URL/0 --to URL/3 --keys *", 64, "nnn nnn"},
		{"--from URL --to URL/0 --keys * --db 3", 64, "nnn nnn"},
		{"--from URL --to URL --keys * --key a", 64, "nnn nnn"},
		{"--from URL --db 3 --dir " + t.TempDir(), 64, "nnn nnn"},
	} {
		setAll("n")
		line := "restore --replace --at " + before + " " + strings.ReplaceAll(c.flags, "URL", url)
		foxtail(t, c.code, strings.Fields(line)...)
		const values = "return table.concat(redis.call('mget', 'a', 'b', 'c'))"
		if got := inDatabase("0", values) + " " + inDatabase("3", values); got != c.want {
			t.Errorf("%s: got %s, want %s", c.flags, got, c.want)
		}
	}
	if indexes := mustAsk(t, n.Addr(), "FT._LIST").Elems; len(indexes) > 0 {
		t.Errorf("the restore of database 3 has created %v in database 0", indexes)
	}
	wantTexts(t, foxtail(t, 0, "log", "--from", url+"/3", "--keys", "x", "--keys", "y"), "only database 3 is listed")
}

func TestURLInThePlaceOfAPathIsNotPrinted(t *testing.T) {
	t.Parallel()
	byExitCode := map[int][]string{
		1:  {"backup", "log", "restore --dir " + t.TempDir()},
		2:  {"check"},
		64: {"export --from " + startOne(t).Addr()},
	}
	for code, commands := range byExitCode {
		for _, command := range commands {
			out := foxtail(t, code, append(strings.Fields(command), "redis://:hunter2@127.0.0.1:1")...)
			wantTexts(t, out, "--from")
			if strings.Contains(out, "hunter2") {
				t.Errorf("foxtail %s prints the password: %s", command, out)
			}
		}
	}
}

// A cluster that was restored to an early entry reuses log indexes that also exist in the backup of its predecessor.
// With --from, an index in --at must refer to the log of the running cluster.
func TestRestoreAtIndexUsesLogOfRunningCluster(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	applied := func(n *harness.Node) string { return field(do(t, n, "INFO", "raft"), "raft_applied_index") }
	old, dest := startOne(t), filepath.Join(t.TempDir(), "backup")
	doAll(t, old, "SET k first")
	first := applied(old)
	for range 30 {
		doAll(t, old, "SET k discarded")
	}
	foxtail(t, 0, "backup", "--from", old.Addr(), dest)
	n := harness.NewNode(t, "restored")
	foxtail(t, 0, "restore", dest, "--at", first, "--dir", n.Dir)
	startRestored(t, n)
	doAll(t, n, "SET k wanted")
	args := []string{"restore", dest, "--from", n.Addr(), "--at", applied(n), "--keys", "*", "--to", n.Addr()}
	doAll(t, n, "FLUSHALL")
	foxtail(t, 0, args...)
	if got := do(t, n, "GET", "k"); got != "wanted" {
		t.Errorf("the restored value is %q, want wanted", got)
	}
}

// The backup covers the requested time, but is not from the cluster that --from names. The restore must refuse to guess
// which cluster is meant.
func TestBackupOfAnotherClusterDoesNotReplaceTheRunningOne(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	other, n, dest := startOne(t), startOne(t), filepath.Join(t.TempDir(), "backup")
	doAll(t, other, "SET k other")
	doAll(t, n, "SET k own")
	before := pointInTime(t, other, n)
	foxtail(t, 0, "backup", "--from", other.Addr(), dest)
	out := foxtail(t, 1, "restore", dest, "--from", n.Addr(), "--at", before, "--keys", "*", "--to", n.Addr())
	wantTexts(t, out, "choose one with --cluster")
	if do(t, n, "GET", "k") != "own" {
		t.Error("the refused restore has changed the key")
	}
}

func TestLogOfARunningClusterListsEveryShard(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := harness.Start(t, 1)
	first := c.Nodes[0]
	do(t, first, "SET", "user:1", "ann")
	if said := foxtail(t, 0, "log", "--from", first.Addr()); strings.Contains(said, "shard") {
		t.Errorf("the log of a single shard has a heading:\n%s", said)
	}

	second := c.Add("--shard", "2")
	inDatabase(t, first, 2, "redis.call('set', 'user:2', 'bob')")
	do(t, first, "FOXTAIL", "MOVE", "DB", "2", "TO", "2")
	within(t, harness.WaitMax, "the move", func() error { return hasDatabase(first, 2, 2) })
	inDatabase(t, first, 2, "redis.call('del', 'user:2')")
	do(t, first, "FLUSHALL")

	for _, n := range []*harness.Node{first, second} {
		one, two, _ := strings.Cut(foxtail(t, 0, "log", "--from", n.Addr()), "-- shard 2 --")
		wantTexts(t, one, "-- shard 1 --", `SET "user:1"`, "FLUSHALL")
		wantTexts(t, two, "[db 2] EVAL", "FLUSHALL")
	}

	do(t, first, "ACL", "SETUSER", "reader", "on", ">word", "~*", "+ping", "+raft|info", "+raft|backup")
	wantTexts(t, foxtail(t, 1, "log", "--from", "redis://reader:word@"+first.Addr()), "FLUSHALL", "only the shard of")

	second.Kill()
	wantTexts(t, foxtail(t, 1, "log", "--from", first.Addr()), "FLUSHALL", "lacks writes of shard 2")
}
