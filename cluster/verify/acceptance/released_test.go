package acceptance

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

var remake = flag.Bool("remake", false, "build the last released version, and write its testdata/released")

// release is a released version. Every later version must be able to open its data, as long as the release has users.
type release struct {
	commit  string
	level   int
	patch   int  // the patch number of the version
	backups bool // whether the release has foxtail backup
}

var releases = []release{
	{"b18dea2", 1, 0, false}, {"08f79b5", 2, 0, true}, {"7a3d945", 3, 0, true}, {"e6fd0aa3", 4, 0, true},
	{"3224819a", 5, 0, true}, {"3f2646fb", 6, 0, true}, {"a4afa512", 7, 0, true}, {"9b1f3eca", 7, 1, true},
	{"c4e8fe56", 8, 0, true}, {"d3ba2f8b", 9, 0, true}, {"933555aa", 9, 1, true}, {"4d78152a", 10, 0, true},
	{"00f8392a", 11, 0, true}, {"368ef175", 11, 1, true}, {"4532140f", 12, 0, true}, {"63dd30bf", 13, 0, true},
	{"1bc3e8bb", 14, 0, true}, {"0fcdb6377", 15, 0, true},
}

func (r release) version() string { return fmt.Sprintf("0.%d.%d", r.level, r.patch) }

// encrypts reports whether the release can encrypt a backup.
func (r release) encrypts() bool { return r.level >= 15 }

// releasedKeyFile has the key of the encrypted backups in testdata/released.
const releasedKeyFile = "testdata/released/backup-key.txt"

// For each release, testdata/released has the data directory of a node that was killed, and a plain and an encrypted
// backup of that node. The release had run the scripts writeN.txt for all levels up to its own. The current version
// must open the data, and give the replies that the release gave after a restart, which are in readN.txt.
func TestReleasedData(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if *remake && r == releases[len(releases)-1] {
			r.make(t)
		}
		isOldestOrNewest := r == releases[0] || r == releases[len(releases)-1]
		if tier.IsDefault() && !isOldestOrNewest {
			continue
		}
		t.Run("a directory of "+r.version(), func(t *testing.T) {
			n := harness.NewNode(t, "today's version")
			unpack(t, r.file("data", "tar.gz"), n.Dir)
			r.check(t, n)
		})
		if r.backups {
			t.Run("a backup of "+r.version(), func(t *testing.T) { r.checkBackup(t, "backup") })
		}
		if r.encrypts() {
			t.Run("an encrypted backup of "+r.version(), func(t *testing.T) {
				r.checkBackup(t, "encrypted", "--backup-key", releasedKeyFile)
			})
		}
	}
}

// checkBackup restores the release's backup with the given name and flags, and checks the restored data.
func (r release) checkBackup(t *testing.T, name string, flags ...string) {
	t.Helper()
	n, backup := harness.NewNode(t, "today's version"), t.TempDir()
	unpack(t, r.file(name, "tar.gz"), backup)
	command(t, n.Exe, append([]string{"restore", backup, "--dir", n.Dir}, flags...)...)
	r.check(t, n)
}

// check starts a node on the data of the release, and compares its replies with the recorded ones. It does so twice,
// the second time from a snapshot that the current version has written.
func (r release) check(t *testing.T, n *harness.Node) {
	t.Helper()
	for _, when := range []string{"at first", "written anew"} {
		n.Start()
		n.WaitReady()
		n.WaitFor("the newest level", func() error { return uses(n, engine.Level) })
		for _, m := range play(t, n, r.script(t, "read"), nil) {
			t.Errorf("%s: %v", when, m)
		}
		if r.level >= 2 { // The release has already run this ONCE write, so a repeat must return the stored reply.
			if got := do(t, n, "ONCE", do(t, n, "GET", "session"), "1", "INCRBYFLOAT", "once", "1.5"); got != "1.5" {
				t.Errorf("%s: a write ran again: %q", when, got)
			}
		}
		do(t, n, "RAFT", "SNAPSHOT", "NOW")
		n.Kill()
	}
}

func (r release) file(what, kind string) string {
	name := fmt.Sprint(what, r.level)
	if r.patch > 0 {
		name += fmt.Sprint(".", r.patch)
	}
	return filepath.Join("testdata", "released", name+"."+kind)
}

func (r release) script(t *testing.T, what string) *transcript.File {
	t.Helper()
	path := r.file(what, "txt")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := transcript.Parse(path, text)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// play runs a transcript against a node, and returns the replies that differ from it. If record is not nil, play stores
// the replies there instead of comparing them.
func play(t *testing.T, n *harness.Node, f *transcript.File, record map[int]string) []*transcript.Mismatch {
	t.Helper()
	b := transcript.NewRemote(transcript.Server{
		Proto: 2,
		Dial:  func(string) (transcript.Stream, error) { return harness.Dial(n.Addr()) },
		Snapshot: func() error {
			_, err := harness.Ask(n.Addr(), "RAFT", "SNAPSHOT", "NOW")
			return err
		},
	})
	defer b.Close()
	rep, err := f.Run(b, transcript.Options{Record: record})
	if err != nil || rep.Skipped > 0 {
		t.Fatalf("%s: %d steps left out, %v", f.Name, rep.Skipped, err)
	}
	return rep.Mismatches
}

// make builds the release, and uses it to regenerate its data directory, backups and replies in testdata/released.
func (r release) make(t *testing.T) {
	t.Helper()
	n := harness.NewNode(t, "released version")
	n.Exe = build(t, r.commit)
	n.Start()
	n.WaitReady()
	for level := 1; level <= r.level; level++ {
		replies := map[int]string{}
		play(t, n, release{level: level}.script(t, "write"), replies)
		for line, reply := range replies {
			if strings.HasPrefix(reply, "(error)") {
				t.Fatalf("write%d.txt:%d: %s", level, line, reply)
			}
		}
	}
	if r.level >= 4 {
		killScripts(t, n)
		evictSomeKeys(t, n)
	}
	// Depending on the version, this value is split into several log entries or stored in one large entry.
	do(t, n, "SET", "large", strings.Repeat("hello, fox. ", 100_000))
	if r.level >= 2 {
		session := do(t, n, "ONCE", "NEW")
		do(t, n, "ONCE", session, "1", "INCRBYFLOAT", "once", "1.5")
		do(t, n, "SET", "session", session)
	}
	if r.backups {
		r.makeBackup(t, n, "backup")
	}
	if r.encrypts() {
		r.makeBackup(t, n, "encrypted", "--backup-key", releasedKeyFile)
	}
	n.Kill()
	command(t, "tar", "-czf", r.file("data", "tar.gz"), "-C", n.Dir, ".")
	n.Start()
	n.WaitReady()
	f, replies := r.script(t, "read"), map[int]string{}
	play(t, n, f, replies)
	if err := os.WriteFile(f.Name, f.Rewrite(replies), 0o644); err != nil {
		t.Fatal(err)
	}
}

// makeBackup lets the release back up its node with the given flags, and stores the backup under the given name.
func (r release) makeBackup(t *testing.T, n *harness.Node, name string, flags ...string) {
	t.Helper()
	dir := t.TempDir()
	command(t, n.Exe, append([]string{"backup", "--from", n.Addr(), dir}, flags...)...)
	command(t, "tar", "-czf", r.file(name, "tar.gz"), "-C", dir, ".")
}

// killScripts leaves two killed scripts in the log. The first one is rolled back completely. The second one has
// completed within its execution budget 20 times before, so it keeps the writes that it made until the budget was
// spent. Its counter therefore detects any change in the budget costs of the commands in its loop.
func killScripts(t *testing.T, n *harness.Node) {
	t.Helper()
	const script = `for _ = 1, ARGV[1] do
		redis.call('INCR', KEYS[1])
		redis.call('FT.SEARCH', 'dens', 'red fox', 'INORDER')
		redis.call('JSON.NUMINCRBY', KEYS[2], '$..n', 1)
		redis.call('VSIM', KEYS[3], 'ELE', 'east', 'FILTER', '.n > 1')
	end`
	eval := func(counter, rounds string) []string {
		return []string{"EVAL", script, "3", counter, "doc:3", "points", rounds}
	}
	do(t, n, "CONFIG", "SET", "busy-reply-threshold", "100")
	for _, counter := range []string{"undone:all", "undone:rest"} {
		conn := talkTo(t, n.Addr()).conn
		if err := conn.Send(eval(counter, "1e18")...); err != nil {
			t.Fatal(err)
		}
		n.WaitFor("a script to kill", func() error {
			_, err := harness.Ask(n.Addr(), "SCRIPT", "KILL")
			if err != nil && strings.Contains(err.Error(), "UNKILLABLE") {
				_, err = harness.Ask(n.Addr(), "FOXTAIL", "KILL")
			}
			return err
		})
		if v, err := conn.Receive(); err != nil || !strings.Contains(v.Str, "killed by user") {
			t.Fatalf("the script's client gets %q, %v", v.Str, err)
		}
		for range 20 {
			do(t, n, eval("undone:rest", "1")...)
		}
	}
}

// evictSomeKeys leaves evictions in the log. Only the keys cache:* are evicted, because they expire before all other
// keys.
func evictSomeKeys(t *testing.T, n *harness.Node) {
	t.Helper()
	const fill = `for i = 1, 200 do
		redis.call('SET', 'cache:' .. i, string.rep('x', 10000), 'EXAT', 4000000000 + i)
	end`
	do(t, n, "EVAL", fill, "0")
	used, err := infoNumber(n, "used_memory_dataset")
	if err != nil {
		t.Fatal(err)
	}
	do(t, n, "CONFIG", "SET", "maxmemory-policy", "volatile-ttl", "maxmemory", fmt.Sprint(used-500_000))
	n.WaitFor("an eviction", func() error {
		if evicted, err := infoNumber(n, "evicted_keys"); err != nil || evicted == 0 {
			return fmt.Errorf("%d keys are evicted: %v", evicted, err)
		}
		return nil
	})
	do(t, n, "CONFIG", "SET", "maxmemory", "0")
}

func unpack(t *testing.T, file, dir string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	command(t, "tar", "-xzf", file, "-C", dir)
}

func command(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := child.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v: %s", name, args, err, out)
	}
}
