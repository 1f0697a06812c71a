package copies

import (
	"crypto/sha1"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// keptFiles is a directory with RDB and AOF files that several versions of Redis and Valkey have written in
// TestAllRedisEncodingsAreCopiedUnchanged. Its listing.txt has a line for each value that one of those servers held.
const keptFiles = "testdata/files"

var keep = flag.String("keep", "",
	"where TestAllRedisEncodingsAreCopiedUnchanged leaves the server's files, for "+keptFiles)

func keptListing(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(keptFiles + "/listing.txt")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// short abbreviates each long line of a listing to its beginning and its hash.
func short(listing []string) (lines []string) {
	for _, line := range listing {
		if len(line) > 200 {
			line = fmt.Sprintf("%.50s... %x", line, sha1.Sum([]byte(line)))
		}
		lines = append(lines, line)
	}
	return lines
}

// Foxtail loads files that several versions of Redis and Valkey have written. Every loaded value must appear in the
// listing that was recorded from those servers.
func TestFilesFromOtherServersMatchRecordedContents(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	want := keptListing(t)
	for dir, keys := range map[string]int{
		"redis-5.0/rdb": 40, "redis-5.0/rewritten": 39, "redis-6.2/rdb": 40, "redis-7.0/rdb": 41,
		"redis-7.4/rdb": 41, "redis-8.0/rdb": 41,
		"valkey-8.0/rdb": 41, "valkey-9.1/rdb": 41, "valkey-9.1/rewritten": 40,
	} {
		t.Run(dir, func(t *testing.T) {
			got := short(listing(t, dial(t, startIn(t, filepath.Join(keptFiles, dir)).Addr())))
			if filepath.Base(dir) == "rewritten" {
				got = without(got, lostByRewriting)
			}
			for _, line := range got {
				if !slices.Contains(want, line) {
					t.Errorf("no server had %s", line)
				}
			}
			if len(got) != keys {
				t.Errorf("%d lines, want %d", len(got), keys)
			}
		})
	}
}

// forms returns the commands of testdata/forms.txt, which create a value of each type in each internal encoding.
func forms(t *testing.T) (lines []string) {
	t.Helper()
	text, err := os.ReadFile("testdata/forms.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// fill runs commands on a server, and returns the commands that the server supports.
func fill(t *testing.T, c *harness.Conn, lines []string) (known []string) {
	t.Helper()
	for _, line := range lines {
		args, ok := wire.SplitArgs([]byte(line), nil)
		if !ok {
			t.Fatal(line)
		}
		v, err := c.Do(words(args)...)
		switch {
		case err != nil:
			t.Fatal(line, err)
		case !v.IsError():
			known = append(known, line)
		// Skip unsupported commands. Only Valkey accepts the very late expiry time of hash:timesLast.
		case strings.Contains(v.Str, "unknown command"), strings.Contains(line, "hash:timesLast"):
		default:
			t.Fatal(line, v)
		}
	}
	return known
}

func dial(t *testing.T, addr string) *harness.Conn {
	t.Helper()
	c, err := harness.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// ask runs a command, which must succeed.
func ask(t *testing.T, c *harness.Conn, args ...string) string {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil || v.IsError() {
		t.Fatal(args, v, err)
	}
	return v.Str
}

// replyOrError returns the reply to a command, which may be an error reply.
func replyOrError(t *testing.T, c *harness.Conn, args ...string) client.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%.80q: %v", args, err)
	}
	return v
}

// waitForInfo waits until the reply to INFO contains all of the texts.
func waitForInfo(t *testing.T, c *harness.Conn, texts ...string) {
	t.Helper()
	within(t, harness.WaitMax, fmt.Sprint(texts), func() error {
		v, err := c.Do("INFO")
		for _, text := range texts {
			if err == nil && !strings.Contains(v.Str, text) {
				err = errors.New(v.Str)
			}
		}
		return err
	})
}

// smallForms are Redis settings under which a few elements are enough to reach each internal encoding. They use the
// names of Redis 5, which later versions also accept.
var smallForms = strings.Fields(`--hash-max-ziplist-entries 8 --zset-max-ziplist-entries 8 --set-max-intset-entries 8
	--list-max-ziplist-size 8
	--stream-node-max-entries 8 --hll-sparse-max-bytes 100 --aof-use-rdb-preamble no --appendfsync always`)

// A Redis server holds a value of each type in each internal encoding. The data must reach Foxtail unchanged through an
// AOF, an RDB file and replication, and must replicate back to Redis.
func TestAllRedisEncodingsAreCopiedUnchanged(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	addr, dir := redisServer(t, smallForms...)
	aof := aofIn(dir)
	redis := dial(t, addr)
	known := fill(t, redis, forms(t))
	want, files := listing(t, redis), t.TempDir()
	if *keep != "" {
		files = *keep
		all := slices.Concat(keptListing(t), short(want))
		slices.Sort(all)
		err := os.WriteFile(keptFiles+"/listing.txt", []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	save := func(as, name string) {
		t.Helper()
		if err := copyAll(filepath.Join(files, as), dir, name); err != nil {
			t.Fatal(err)
		}
	}
	rewrite := func() {
		t.Helper()
		ask(t, redis, "BGREWRITEAOF")
		waitForInfo(t, redis, "aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0", "aof_last_bgrewrite_status:ok")
	}
	save("commands", aof)
	rewrite()
	save("rewritten", aof)
	ask(t, redis, "CONFIG", "SET", "aof-use-rdb-preamble", "yes")
	rewrite()
	save("preamble", aof)
	// With this policy, the RDB file also contains the access frequency of each key.
	ask(t, redis, "CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
	ask(t, redis, "SAVE")
	save("rdb", "dump.rdb")
	for _, form := range []string{"commands", "rewritten", "preamble", "rdb"} {
		t.Run(form, func(t *testing.T) {
			got, want := listing(t, dial(t, startIn(t, filepath.Join(files, form)).Addr())), want
			if form == "rewritten" {
				got, want = without(got, lostByRewriting), without(want, lostByRewriting)
			}
			sameListing(t, got, want)
		})
	}
	t.Run("follow", func(t *testing.T) { followBothWays(t, redis, known, want) })
}

// lostByRewriting is the key of a stream whose pending list refers to deleted entries. Redis loses those references
// when it rewrites an AOF without an RDB preamble.
const lostByRewriting = "stream:gone"

// without returns a listing without the line for a key of database 0.
func without(listing []string, key string) []string {
	return slices.DeleteFunc(slices.Clone(listing), func(line string) bool {
		return strings.HasPrefix(line, fmt.Sprintf("0 %q ", key))
	})
}

// copyAll copies a file or a directory.
func copyAll(to, from, name string) error {
	info, err := os.Stat(filepath.Join(from, name))
	if err != nil {
		return err
	}
	if info.IsDir() {
		return os.CopyFS(filepath.Join(to, name), os.DirFS(filepath.Join(from, name)))
	}
	data, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(to, 0o755), os.WriteFile(filepath.Join(to, name), data, 0o644))
}

// startIn starts a node on a copy of dir, which contains the data files of a Redis server.
func startIn(t *testing.T, dir string) *harness.Node {
	t.Helper()
	n := harness.NewNode(t, filepath.Base(dir))
	if err := os.CopyFS(n.Dir, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	n.Start()
	n.WaitReady()
	return n
}

// canFollow reports whether the server is Redis 7.0 or newer, and can therefore replicate from Foxtail.
func canFollow(t *testing.T, redis *harness.Conn) bool {
	t.Helper()
	major, _, _ := strings.Cut(field(ask(t, redis, "INFO", "server"), "redis_version"), ".")
	n, err := strconv.Atoi(major)
	if err != nil {
		t.Fatal(err)
	}
	return n >= 7
}

// followBothWays makes Foxtail a replica of redis, and then makes a new Redis server a replica of Foxtail. Each replica
// must match the listing want after the full synchronization, and must match its primary after commands have run there.
func followBothWays(t *testing.T, redis *harness.Conn, commands, want []string) {
	n := harness.Start(t, 1, "--appendonly", "no").Nodes[0]
	here := dial(t, n.Addr())
	follow := func(replica, source *harness.Conn) {
		t.Helper()
		host, port, _ := strings.Cut(source.RemoteAddr().String(), ":")
		ask(t, replica, "REPLICAOF", host, port)
		waitForInfo(t, replica, "master_link_status:up")
		sameListing(t, listing(t, replica), want)
		ask(t, source, "FLUSHALL")
		fill(t, source, commands)
		ask(t, source, "SET", "last", "1")
		within(t, harness.WaitMax, "the last command", func() error {
			if v, err := replica.Do("GET", "last"); err != nil || v.Str != "1" {
				return fmt.Errorf("%v %v", v, err)
			}
			return nil
		})
		ask(t, source, "DEL", "last")
		want = listing(t, source)
		sameListing(t, without(listing(t, replica), "last"), want)
	}
	follow(here, redis)
	ask(t, here, "REPLICAOF", "NO", "ONE")

	if !canFollow(t, redis) {
		return
	}
	addr, dir := redisServer(t)
	again := dial(t, addr)
	follow(again, here)
	file := filepath.Join(dir, "export.rdb")
	args := []string{"export", file, "--from", n.Addr()}
	if field(ask(t, redis, "INFO", "server"), "valkey_version") != "" {
		args = append(args, "--for", "valkey")
	}
	foxtail(t, 0, args...)
	addr, _ = redisServer(t, "--appendonly", "no", "--dir", dir, "--dbfilename", "export.rdb")
	sameListing(t, listing(t, dial(t, addr)), want)
}
