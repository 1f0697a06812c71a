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

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// keptFiles has files that servers of several versions have written in TestAllForms, and a line for each value that one
// of them had.
const keptFiles = "testdata/files"

var keep = flag.String("keep", "", "where TestAllForms leaves the server's files, for "+keptFiles)

func keptListing(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(keptFiles + "/listing.txt")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// short replaces what is long by its hash.
func short(listing []string) (lines []string) {
	for _, line := range listing {
		if len(line) > 200 {
			line = fmt.Sprintf("%.50s... %x", line, sha1.Sum([]byte(line)))
		}
		lines = append(lines, line)
	}
	return lines
}

// Files of other servers hold what these have said.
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

// forms returns the commands of testdata/forms.txt.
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

// fill runs commands at a server, and returns those that it knows.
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
		// Only Valkey has such a time.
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

// waitForInfo waits until INFO has all of these texts, and no AOF is being written.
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

// smallForms are settings by which a few elements are enough for each form. Their names are those of Redis 5.
var smallForms = strings.Fields(`--hash-max-ziplist-entries 8 --zset-max-ziplist-entries 8 --set-max-intset-entries 8
	--list-max-ziplist-size 8
	--stream-node-max-entries 8 --hll-sparse-max-bytes 100 --aof-use-rdb-preamble no --appendfsync always`)

// Each value in each form goes from a server into Foxtail by all ways, and back.
func TestAllForms(t *testing.T) {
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
	ask(t, redis, "CONFIG", "SET", "maxmemory-policy", "allkeys-lfu") // the file says how often keys are used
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

// lostByRewriting has pending entries that were deleted. An AOF that was rewritten without a preamble lacks them.
const lostByRewriting = "stream:gone"

// without leaves out a key of the first database.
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

// startIn starts a node where a server has left its files.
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

// canFollow reports whether a server reads what Foxtail writes.
func canFollow(t *testing.T, redis *harness.Conn) bool {
	t.Helper()
	major, _, _ := strings.Cut(field(ask(t, redis, "INFO", "server"), "redis_version"), ".")
	n, err := strconv.Atoi(major)
	if err != nil {
		t.Fatal(err)
	}
	return n >= 7
}

// followBothWays has Foxtail follow a server that has made the listed data by these commands, and then the server's
// successor follow Foxtail: first they get a copy, and then the commands.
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
