package copies

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// flakyBucket is a fake S3 server for s3://bucket that fails one request in twenty.
type flakyBucket struct {
	url             string
	requests, fails atomic.Int64
}

func startFlakyBucket(t *testing.T) *flakyBucket {
	backend, b := s3mem.New(), &flakyBucket{}
	if err := backend.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(backend).Server()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if b.requests.Add(1)%20 != 3 {
			s3.ServeHTTP(w, r)
			return
		}
		switch b.fails.Add(1) % 3 {
		case 0:
			http.Error(w, "<Error><Code>InternalError</Code></Error>", http.StatusInternalServerError)
		case 1:
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
		default: // Execute the request, but lose the reply.
			s3.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
	}))
	t.Cleanup(s.Close)
	b.url = s.URL
	return b
}

// withBucket makes a command use the S3 server at url.
func withBucket(url string, cmd *exec.Cmd) *exec.Cmd {
	cmd.Env = append(os.Environ(), "AWS_ENDPOINT_URL="+url, "AWS_ENDPOINT_URL_S3="+url, "AWS_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret")
	return cmd
}

// foxtail runs the foxtail binary with this bucket as its S3 server, and fails the test if the command fails.
func (b *flakyBucket) foxtail(t *testing.T, args ...string) string {
	t.Helper()
	cmd := withBucket(b.url, child.Command(harness.Binary(t), args...))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("foxtail %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// inDatabase runs a Lua script in database db, on a new connection.
func inDatabase(t *testing.T, n *harness.Node, db int, script string) string {
	t.Helper()
	conn := dialDatabase(t, n, db)
	defer conn.Close()
	v, err := conn.Do("EVAL", script, "0")
	if err != nil || v.IsError() {
		t.Fatalf("database %d: %v %v", db, v, err)
	}
	return v.Str
}

func dialDatabase(t *testing.T, n *harness.Node, db int) *harness.Conn {
	t.Helper()
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Do("SELECT", fmt.Sprint(db)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// hasDatabase returns an error unless FOXTAIL SHARDS shows database db on the given shard, and no move in progress.
func hasDatabase(n *harness.Node, shard, db int) error {
	v, err := harness.Ask(n.Addr(), "FOXTAIL", "SHARDS")
	if err != nil || len(v.Elems) < shard {
		return fmt.Errorf("%v, %v", v, err)
	}
	has := false
	for i, s := range v.Elems {
		for k := 0; k+1 < len(s.Elems); k += 2 {
			for _, e := range s.Elems[k+1].Elems {
				if s.Elems[k].Str == "moves" {
					return errors.New("something moves")
				}
				has = has || i+1 == shard && s.Elems[k].Str == "databases" && int(e.Int) == db
			}
		}
	}
	if !has {
		return errors.New("it is elsewhere")
	}
	return nil
}

func startRestored(t *testing.T, n *harness.Node) {
	n.Start()
	n.WaitReady()
}

// Two shards are backed up to an unreliable S3 server while a database moves back and forth between them and a client
// writes to that database. Each backup must contain all writes that were acknowledged before it, and the last backup
// must equal the cluster.
func TestBackupWhileDatabaseMoves(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const moving, queue = 3, 20
	c, bucket := harness.Start(t, 1), startFlakyBucket(t)
	nodes := []*harness.Node{c.Nodes[0], c.Add("--shard", "2")}
	for db := range moving + 1 {
		inDatabase(t, nodes[0], db, fmt.Sprintf(`for i = 1, 300 do
			redis.call('set', 's' .. i, string.rep('%d', i), 'pxat', 4e12 + i) redis.call('zadd', 'z', i, 'm' .. i)
		end`, db))
	}
	do(t, nodes[0], "FOXTAIL", "MOVE", "DB", "2", "TO", "2")
	within(t, harness.WaitMax, "the first move", func() error { return hasDatabase(nodes[0], 2, 2) })
	// The writer keeps a sliding window of the 20 newest keys, so a lost write or a lost deletion is visible in a
	// restore.
	writer, acknowledged := dialDatabase(t, nodes[0], moving), atomic.Int64{}
	t.Cleanup(func() { writer.Close() })
	stop := repeat(t, 1, func(int, *rand.Rand) error {
		v, err := writer.Do("EVAL", fmt.Sprintf(`local n = redis.call('incr', 'n')
			redis.call('set', 'q' .. n, 1) redis.call('del', 'q' .. (n - %d)) return n`, queue), "0")
		if err == nil && v.IsError() {
			err = errors.New(v.Str)
		}
		acknowledged.Store(v.Int)
		return err
	})
	within(t, harness.WaitMax, "the writer", func() error {
		if acknowledged.Load() < queue {
			return errors.New("it has just begun")
		}
		return nil
	})
	for round := range amount(2, 20) {
		to, before := 2-round%2, acknowledged.Load()
		// Every third round uses a new location, so both full and incremental backups occur.
		dest := fmt.Sprint("s3://bucket/", round/3)
		do(t, nodes[0], "FOXTAIL", "MOVE", "DB", fmt.Sprint(moving), "TO", fmt.Sprint(to))
		bucket.foxtail(t, "backup", "--from", nodes[round/2%2].Addr(), dest)
		n := harness.NewNode(t, fmt.Sprint("restored ", round))
		said := bucket.foxtail(t, "restore", dest, "--dir", n.Dir)
		startRestored(t, n)
		last, err := strconv.ParseInt(inDatabase(t, n, moving, fmt.Sprintf(`local n = redis.call('get', 'n')
			for i = n - %d + 1, n do assert(redis.call('get', 'q' .. i), 'a key is lost') end
			assert(redis.call('dbsize') == 302 + %[1]d, 'there are other keys') return n`, queue)), 10, 64)
		if err != nil || last < before {
			t.Errorf("write %d was acknowledged, and %d are restored, %v\n%s", before, last, err, said)
		}
		n.Kill()
		within(t, harness.WaitMax, "the move", func() error { return hasDatabase(nodes[0], to, moving) })
	}
	stop()
	do(t, nodes[0], "FOXTAIL", "MOVE", "DB", fmt.Sprint(moving), "TO", "2")
	bucket.foxtail(t, "backup", "--from", nodes[1].Addr(), "s3://bucket/0")
	bucket.foxtail(t, "check", "--max-age", "1h", "s3://bucket/0")
	n := harness.NewNode(t, "restored")
	said := bucket.foxtail(t, "restore", "s3://bucket/0", "--dir", n.Dir)
	startRestored(t, n)
	for db := range moving + 2 {
		if inDatabase(t, n, db, contentsScript) != inDatabase(t, nodes[0], db, contentsScript) {
			t.Errorf("database %d differs:\n%s", db, said)
		}
	}
	if bucket.fails.Load() < 2 {
		t.Errorf("only %d of %d requests have failed", bucket.fails.Load(), bucket.requests.Load())
	}

	// If a shard is down, the backup copies the other shard, and fails with the name of the missing one.
	nodes[1].Kill()
	out := foxtail(t, 1, "backup", "--from", nodes[0].Addr(), filepath.Join(t.TempDir(), "backup"))
	if !strings.Contains(out, "shard 2 is not copied") || !strings.Contains(out, "has shard 1 of cluster") {
		t.Errorf("without shard 2:\n%s", out)
	}
}

// foxtail check must not report a missing directory, or one without data files, as good. It must not create files there
// either.
func TestCheckRejectsLocationsWithoutData(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"", "LOCK", "letter.txt", "snapshot-1.unfinished"} {
		dir, want := t.TempDir(), 0
		if file != "" {
			want++
			if os.WriteFile(filepath.Join(dir, file), nil, 0o600) != nil {
				t.Fatal("no file can be written")
			}
		}
		out := foxtail(t, 2, "check", dir) + foxtail(t, 2, "check", filepath.Join(dir, "not mounted"))
		if left, err := os.ReadDir(dir); len(left) != want || err != nil || strings.Contains(out, "good") {
			t.Errorf("with %q: %v are there, %v\n%s", file, left, err, out)
		}
	}
}

// awaitFirstEntry waits until a restored node has applied the log entry that marks the restore. A backup from before
// that entry does not record when the new cluster began, so foxtail restore would ask the user to choose a cluster.
func awaitFirstEntry(t *testing.T, n *harness.Node) {
	t.Helper()
	n.WaitFor("the entry that marks the restore", func() error {
		if !strings.Contains(n.Log(), "may have returned to an earlier state") {
			return fmt.Errorf("%s has not proposed the entry", n.Name)
		}
		return nil
	})
	do(t, n, "DEL", "absent") // The reply to a write proves that the node has applied all earlier entries.
}

// A cluster that was restored from a backup, and later recovered, can continue to use the same backup location without
// any flag. The backups of an unrelated cluster in that location must be kept separate.
func TestBackupLocationSeparatesUnrelatedClusters(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dest, first := filepath.Join(t.TempDir(), "backup"), harness.Start(t, 1).Nodes[0]
	do(t, first, "SET", "first", "1")
	foxtail(t, 0, "backup", "--from", first.Addr(), dest)
	foxtail(t, 0, "check", "--max-age", "1h", dest)
	foxtail(t, 1, "check", "--max-age", "1ms", dest)

	second, lost := harness.NewNode(t, "restored"), harness.NewNode(t, "lost")
	foxtail(t, 0, "restore", dest, "--dir", second.Dir)
	startRestored(t, second)
	awaitFirstEntry(t, second)
	foxtail(t, 0, "backup", "--from", second.Addr(), dest) // This backup precedes any write to the restored cluster.
	foxtail(t, 0, "restore", dest, "--dir", t.TempDir())
	lost.Join = second.Addr()
	startRestored(t, lost)
	lost.Kill()
	second.Kill()
	foxtail(t, 0, "recover", "--yes", second.Dir)
	startRestored(t, second)
	do(t, second, "SET", "recovered", "1")
	foxtail(t, 0, "backup", "--keep", "1ms", "--from", second.Addr(), dest)
	if out := foxtail(t, 0, "restore", dest, "--dir", t.TempDir()); !strings.Contains(out, "has 2 keys of cluster ") {
		t.Errorf("after a recovery:\n%s", out)
	}

	stranger := harness.Start(t, 1).Nodes[0]
	do(t, stranger, "SET", "stranger", "1")
	foxtail(t, 0, "backup", "--keep", "1ms", "--from", stranger.Addr(), dest)
	out := foxtail(t, 1, "restore", dest, "--dir", t.TempDir())
	before, _, _ := strings.Cut(out, " ("+second.Addr())
	out = foxtail(t, 0, "restore", dest, "--dir", t.TempDir(), "--cluster", before[strings.LastIndex(before, " ")+1:])
	if !strings.Contains(out, "has 2 keys of cluster ") {
		t.Errorf("beside a stranger:\n%s", out)
	}
}

func TestExportOfOneShardNeedsTheFlag(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := harness.Start(t, 1)
	first := c.Nodes[0]
	file := filepath.Join(t.TempDir(), "dump.rdb")
	expect := func(code int, want string, args ...string) {
		t.Helper()
		if said := foxtail(t, code, append([]string{"export", file}, args...)...); !strings.Contains(said, want) {
			t.Errorf("%q: got %q, want %q", args, said, want)
		}
	}

	const withoutInfo = "redis://replica:word@"
	do(t, first, "ACL", "SETUSER", "replica", "on", ">word", "~*", "+ping", "+psync", "+replconf")
	do(t, first, "MSET", "a", "1", "b", "2")
	inDatabase(t, first, 2, "redis.call('set', 'c', 3)")
	expect(0, "keys: 3", "--from", withoutInfo+first.Addr())

	second := c.Add("--shard", "2")
	do(t, first, "FOXTAIL", "MOVE", "DB", "2", "TO", "2")
	within(t, harness.WaitMax, "the move", func() error { return hasDatabase(first, 2, 2) })

	for _, login := range []string{"", withoutInfo} {
		expect(1, "--shard 1", "--from", login+first.Addr())
		expect(1, "--shard 2", "--from", login+second.Addr())
		expect(1, "belongs to shard 1", "--from", login+first.Addr(), "--shard", "2")
		expect(0, "keys: 2", "--from", login+first.Addr(), "--shard", "1")
		expect(0, "keys: 1", "--from", login+second.Addr(), "--shard", "2")
	}
}

func TestClientsCanStartWhileAShardIsDown(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for dead := range 2 {
		ports := []string{strconv.Itoa(harness.FreePort(t)), strconv.Itoa(harness.FreePort(t))}
		c := harness.Start(t, 1, "--cluster-client-port", ports[0])
		nodes := []*harness.Node{c.Nodes[0], c.Add("--shard", "2", "--cluster-client-port", ports[1])}
		moved := 1 - dead // Move database 0 or 1 to shard 2, so that database 0 is on the shard that will be killed.
		inDatabase(t, nodes[0], moved, "redis.call('set', 'k', 1)")
		do(t, nodes[0], "FOXTAIL", "MOVE", "DB", strconv.Itoa(moved), "TO", "2")
		within(t, harness.WaitMax, "the move", func() error { return hasDatabase(nodes[0], 2, moved) })
		sha := do(t, nodes[0], "SCRIPT", "LOAD", "return 1")

		nodes[dead].Kill()
		survivor := nodes[1-dead]
		clusterAddr := "127.0.0.1:" + ports[1-dead]
		within(t, harness.WaitMax, "the failure", func() error {
			if v, err := harness.Ask(clusterAddr, "CLUSTER", "NODES"); !strings.Contains(v.Str, "master,fail") {
				return fmt.Errorf("%q, %v", v.Str, err)
			}
			return nil
		})

		slots, err := harness.Ask(clusterAddr, "CLUSTER", "SLOTS")
		if len(slots.Elems) != 1 || len(slots.Elems[0].Elems) != 3 {
			t.Errorf("without shard %d, CLUSTER SLOTS names no master: %v, %v", dead+1, slots, err)
		}
		if got := do(t, survivor, "SCRIPT", "LOAD", "return 1"); got != sha {
			t.Errorf("without shard %d, a known script gets %s", dead+1, got)
		}
		if v, err := harness.Ask(survivor.Addr(), "SCRIPT", "LOAD", "return 2"); err == nil && !v.IsError() {
			t.Errorf("without shard %d, a new script gets %s", dead+1, v.Str)
		}
	}
}
