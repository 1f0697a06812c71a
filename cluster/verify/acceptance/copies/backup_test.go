package copies

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// foxtail runs the foxtail binary and returns its output. It fails the test unless the exit code is code.
func foxtail(t *testing.T, code int, args ...string) string {
	t.Helper()
	cmd := child.Command(harness.Binary(t), args...)
	out, _ := cmd.CombinedOutput() // The exit code is checked below.
	if got := cmd.ProcessState.ExitCode(); got != code {
		t.Fatalf("foxtail %q: exit code %d, want %d:\n%s", args, got, code, out)
	}
	return string(out)
}

// observed is a group of writing clients, with the states of the data that the test has recorded between their writes.
type observed struct {
	t    *testing.T
	mu   sync.RWMutex // Writers hold the read lock during each write, so the write lock pauses them.
	stop func()
	seen []seen
}

type seen struct {
	at    time.Time
	state string
}

// startWriters starts clients that send random writes to the given nodes until stop is called.
func startWriters(t *testing.T, nodes []*harness.Node) *observed {
	l := &observed{t: t}
	var conns []*harness.Conn
	for _, n := range nodes {
		conn, err := harness.Dial(n.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conns = append(conns, conn)
	}
	l.stop = repeat(t, len(nodes), func(i int, r *rand.Rand) error {
		l.mu.RLock()
		defer l.mu.RUnlock()
		words := randomWrite(r)
		v, err := conns[i].Do(words...)
		if err == nil && v.IsError() {
			err = errors.New(v.Str)
		}
		if err != nil {
			err = fmt.Errorf("%q: %w", words[0], err)
		}
		return err
	})
	return l
}

// repeat calls write in a loop from n concurrent goroutines, until stop is called or the test ends.
func repeat(t *testing.T, n int, write func(client int, r *rand.Rand) error) (stop func()) {
	done, wg := make(chan struct{}), sync.WaitGroup{}
	for i := range n {
		wg.Go(func() {
			for r := rand.New(rand.NewPCG(1, uint64(i))); ; {
				select {
				case <-done:
					return
				default:
				}
				if err := write(i, r); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(done)
		wg.Wait()
	})
	t.Cleanup(stop)
	return stop
}

func randomWrite(r *rand.Rand) []string {
	key := fmt.Sprint(r.IntN(50))
	if r.IntN(300) == 0 { // This value is so large that it is split into several log entries.
		return []string{"SET", "large", strings.Repeat(key, 1<<20)}
	}
	return [][]string{
		{"INCR", "n" + key}, {"RPUSH", "l" + key, key, "x"}, {"LPOP", "l" + key}, {"DEL", "l" + key},
		{"SADD", "s" + key, fmt.Sprint(r.IntN(99))},
		{"SETEX", "t" + key, "100000", fmt.Sprint(r.IntN(99))},
		{"EVAL", "redis.call('incr', KEYS[1]) redis.call('append', KEYS[2], 'y')", "2", "n" + key, "a" + key},
	}[r.IntN(7)]
}

// look pauses the writers, and records the current time and the data at the node at.
func (l *observed) look(at, leader *harness.Node) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	do(l.t, at, "INCR", "looks")
	s := seen{time.Now(), contents(l.t, at)}
	// Wait for the next millisecond, so that later log entries have a later timestamp.
	for time.Now().UnixMilli() <= s.at.UnixMilli() {
	}
	do(l.t, leader, "PING") // End the leader's current loop iteration, which may have read the clock earlier.
	l.seen = append(l.seen, s)
}

// contents returns all keys with their values and expiry times.
func contents(t *testing.T, n *harness.Node) string {
	t.Helper()
	return do(t, n, "EVAL", contentsScript, "0")
}

const contentsScript = `local all = {}
	for _, k in ipairs(redis.call('keys', '*')) do
		all[#all + 1] = k .. ' ' .. redis.sha1hex(redis.call('dump', k)) .. ' ' .. redis.call('pexpiretime', k)
	end
	return table.concat(all, '\n')`

// checkRestored restores the backup to the time of each recorded state, and compares the restored data with that state.
func (l *observed) checkRestored(backup string) {
	l.t.Helper()
	for i, s := range l.seen {
		n := harness.NewNode(l.t, fmt.Sprint("restored ", i))
		said := foxtail(l.t, 0, "restore", backup, "--dir", n.Dir, "--at", s.at.Format(time.RFC3339Nano))
		n.Start()
		n.WaitReady()
		if got := contents(l.t, n); got != s.state {
			l.t.Errorf("state %d of %d differs from what was seen:\n%s", i, len(l.seen), said)
		}
		n.Kill()
	}
}

// A three-node cluster is backed up repeatedly while clients write. A point-in-time restore must reproduce every state
// that the test has recorded since the first backup.
func TestBackupUnderLoad(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	l := startWriters(t, c.Nodes)
	dest, leader := filepath.Join(t.TempDir(), "backup"), c.Leader()
	for i := range 4 {
		foxtail(t, 0, "backup", "--from", c.Nodes[i%3].Addr(), dest)
		l.look(c.Nodes[i%3], leader)
		for range 25 {
			do(t, c.Nodes[0], "INCR", "count")
		}
	}
	l.stop()
	l.look(leader, leader)
	foxtail(t, 0, "backup", "--from", c.Nodes[0].Addr(), dest)
	if out := foxtail(t, 0, "check", dest); !strings.HasSuffix(out, "good\n") || strings.Contains(out, "missing") {
		t.Errorf("foxtail check:\n%s", out)
	}
	l.checkRestored(dest)
}

//ci:race
func TestInMemoryClusterBackupRestoresToDisk(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for _, size := range []int{1, 3} {
		c, dest := harness.Start(t, size, "--appendonly", "no"), filepath.Join(t.TempDir(), "backup")
		for i := range 3 {
			do(t, c.Nodes[0], "SET", fmt.Sprint(i), "1")
			foxtail(t, 0, "backup", "--from", c.Nodes[i%size].Addr(), dest)
		}
		n := harness.NewNode(t, "restored")
		foxtail(t, 0, "restore", dest, "--dir", n.Dir)
		n.Start()
		n.WaitReady()
		if got, want := contents(t, n), contents(t, c.Nodes[0]); got != want {
			t.Errorf("%d nodes: restored\n%s\nwant\n%s", size, got, want)
		}
	}
}

// The ACL rules are those that the manual recommends for backups. The value is large enough that the backup needs
// several requests.
func TestDocumentedBackupUserHasSufficientPermissions(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := harness.Start(t, 1).Nodes[0]
	do(t, n, strings.Fields("ACL SETUSER backup on >secret +dbsize +ping +raft|info +raft|status +raft|backup")...)
	big := make([]byte, 3<<20)
	r := rand.New(rand.NewPCG(4, 4))
	for i := range big {
		big[i] = byte(r.Uint32())
	}
	do(t, n, "SET", "big", string(big))
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	foxtail(t, 0, "backup", "--from", n.Addr(), "--user", "backup", "--password-file", password,
		filepath.Join(t.TempDir(), "backup"))
}

// foxtail restore --keys writes the selected keys of a backup into a running cluster, and leaves other keys unchanged.
//
//ci:race
func TestKeysAreRestored(t *testing.T) {
	t.Parallel()
	n := harness.Start(t, 1).Nodes[0]
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	on := func(words ...string) {
		t.Helper()
		if v, err := conn.Do(words...); err != nil || v.IsError() {
			t.Fatalf("%q: %v %v", words, v, err)
		}
	}
	on("SET", "user:1", "old", "EX", "1000")
	on("BLESS", "SET", "user:1", "NO-EVICT")
	on("SET", "user:gone", "old", "PX", "1")
	on("SELECT", "3")
	on("RPUSH", "user:2", strings.Repeat("x", 2<<20), "y")
	on("SET", "other", "old")
	dest := filepath.Join(t.TempDir(), "backup")
	foxtail(t, 0, "backup", "--from", n.Addr(), dest)
	want := contents(t, n)
	on("SET", "other", "new")
	on("SET", "user:3", "new")
	on("DEL", "user:2")
	on("SELECT", "0")
	on("BLESS", "CLEAR", "user:1", "NO-EVICT")
	on("SET", "user:1", "new")
	foxtail(t, 0, "restore", dest, "--keys", "user:*", "--to", n.Addr(), "--replace")
	if got := do(t, n, "EVAL", "return redis.call('bless', 'get', 'user:1')[1]", "0"); got != "NO-EVICT" {
		t.Errorf("the flag of BLESS is %q", got)
	}
	if got := contents(t, n); got != want {
		t.Errorf("database 0 has\n%s\nwant\n%s", got, want)
	}
	for _, tc := range [][2]string{{"other", "new"}, {"user:3", "new"}} {
		got := do(t, n, "EVAL", "redis.call('select', 3) return redis.call('get', KEYS[1])", "1", tc[0])
		if got != tc[1] {
			t.Errorf("%s is %q, want %q", tc[0], got, tc[1])
		}
	}
	if got := do(t, n, "EVAL", "redis.call('select', 3) return redis.call('lindex', 'user:2', 1)", "0"); got != "y" {
		t.Errorf("the list in database 3 ends with %q", got)
	}
	afterBackup := time.Now().Format(time.RFC3339Nano)
	said := foxtail(t, 1, "restore", dest, "--at", afterBackup, "--keys", "*", "--to", n.Addr())
	if !strings.Contains(said, "it covers the period from") {
		t.Errorf("the refusal of a time after the backup does not name the period:\n%s", said)
	}
	foxtail(t, 1, "restore", dest, "--keys", "nosuch", "--to", n.Addr())
	foxtail(t, 64, "restore", dest, "--keys", "user:*")
	foxtail(t, 64, "restore", dest, "--keys", "user:*", "--to", n.Addr(), "--dir", t.TempDir())
}

// The leader is killed while it archives the log. The new leader must continue the archive, so that points in time
// before and after the failover can be restored.
//
//ci:race
func TestArchivingContinuesAfterFailover(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	dest := filepath.Join(t.TempDir(), "archive")
	c := harness.Start(t, 3, "--archive", dest, "--archive-keep", "7d")
	leader, others := c.Leader(), c.Followers()
	l := startWriters(t, others)
	archived := func(mark string) {
		t.Helper()
		within(t, harness.WaitMax, "the archive", func() error {
			// Repeat the write, because early ones may end up in the archive's snapshot instead of its log.
			do(t, others[0], "SET", "mark", mark)
			out, err := child.Command(harness.Binary(t), "log", dest, "--keys", "mark").CombinedOutput()
			if !strings.Contains(string(out), mark) {
				return fmt.Errorf("it lacks a write: %v\n%s", err, out)
			}
			return nil
		})
	}
	archived("first")
	l.look(others[0], leader)
	archived("second")
	l.look(others[1], leader)
	l.mu.Lock()
	leader.Kill()
	do(t, others[0], "SET", "a", "new leader")
	l.mu.Unlock()
	leader = c.Leader()
	l.look(others[0], leader)
	l.stop()
	l.look(others[0], leader)
	archived("last")
	for _, n := range others {
		n.WaitFor("a lag of 0 at the leader, and none elsewhere", func() error {
			lag := field(do(t, n, "INFO", "persistence"), "archive_lag_seconds")
			if (lag == "0") != (n == c.Leader()) || lag != "0" && lag != "" {
				return fmt.Errorf("the archive's lag is %q", lag)
			}
			return nil
		})
	}
	if out := foxtail(t, 0, "check", dest); !strings.HasSuffix(out, "good\n") || strings.Contains(out, "missing") {
		t.Errorf("foxtail check:\n%s", out)
	}
	l.checkRestored(dest)
}
