package acceptance

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// A cluster replicates from a Redis with a password through an upgrade, a rollback, a second upgrade and the rise of
// the feature level. Each version must be able to log in with the password that the other version has stored.
func TestUpgradeAndRollbackKeepReplicatingFromRedis(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	source := startProtectedRedis(t)
	older, newer := build(t, previousRelease().commit), harness.Binary(t)
	h := &heldCluster{t: t, level: previousRelease().level}
	for range 3 {
		h.add(older, 1)
	}
	harness.Start(t, 0).Of(h.nodes).WaitVoters(3)
	first := h.nodes[0]
	do(t, first, "CONFIG", "SET", "masterauth", source.password)
	do(t, first, "REPLICAOF", "127.0.0.1", source.port)
	source.awaitNewWrite(h.nodes...)

	// Every node restarts, so each round replaces the leader, which must log in again.
	restartAll := func(exe string) {
		for _, n := range h.nodes {
			if err := n.Stop(); err != nil {
				t.Fatalf("%s: %v", n.Name, err)
			}
			source.write()
			n.Exe = exe
			n.Start()
			source.awaitNewWrite(h.nodes...)
		}
	}
	restartAll(newer)
	source.changePassword("set at the held level", first)
	restartAll(older)
	restartAll(newer)

	for _, n := range h.nodes {
		do(t, n, "CONFIG", "SET", "feature-level-max", "0")
	}
	for _, n := range h.nodes {
		n.WaitFor("the new level", func() error { return uses(n, engine.Level) })
	}
	source.disconnectReplica()
	source.awaitNewWrite(h.nodes...)
	source.changePassword("set at the new level", first)
	restartAll(newer)

	do(t, first, "REPLICAOF", "NO", "ONE")
	do(t, first, "INCR", "writes")
	if got, want := do(t, first, "GET", "writes"), strconv.Itoa(source.writes+1); got != want {
		t.Errorf("the counter is %s after the cutover, want %s", got, want)
	}
	if info := source.do("INFO", "stats").Str; !strings.Contains(info, "sync_full:1\r\n") {
		t.Errorf("a second full synchronization could have hidden a lost write:\n%s", info)
	}
}

// protectedRedis is a redis-server with a password, which counts the test's writes in the key "writes".
type protectedRedis struct {
	t              *testing.T
	conn           *harness.Conn
	port, password string
	writes         int
}

func startProtectedRedis(t *testing.T) *protectedRedis {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed")
	}
	r := &protectedRedis{t: t, port: strconv.Itoa(harness.FreePort(t)), password: "set before the upgrade"}
	server := child.Command("redis-server", "--bind", "127.0.0.1", "--port", r.port, "--dir", t.TempDir(),
		"--save", "", "--repl-diskless-sync-delay", "0", "--requirepass", r.password)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})

	harness.Within(t, harness.WaitMax, "redis-server", func() (err error) {
		r.conn, err = harness.Dial("127.0.0.1:" + r.port)
		return err
	})
	t.Cleanup(func() { r.conn.Close() })
	r.conn.Timeout = harness.WaitMax
	r.do("AUTH", r.password)
	return r
}

func (r *protectedRedis) do(args ...string) client.Value {
	r.t.Helper()
	v, err := r.conn.Do(args...)
	if err != nil || v.IsError() {
		r.t.Fatalf("%q at Redis: %v, %v", args, v, err)
	}
	return v
}

func (r *protectedRedis) write() { r.writes = int(r.do("INCR", "writes").Int) }

func (r *protectedRedis) disconnectReplica() { r.do("CLIENT", "KILL", "TYPE", "replica") }

// awaitNewWrite writes once more, and waits until the nodes have applied each write exactly once.
func (r *protectedRedis) awaitNewWrite(nodes ...*harness.Node) {
	r.t.Helper()
	r.write()
	for _, n := range nodes {
		n.WaitFor("the writes of Redis", func() error {
			v, err := harness.Ask(n.Addr(), "GET", "writes")
			if err == nil && v.Str != strconv.Itoa(r.writes) {
				err = fmt.Errorf("the counter is %q, want %d", v.Str, r.writes)
			}
			return err
		})
	}
}

// changePassword gives a new password to Redis and to the cluster of n, and makes the cluster log in again.
func (r *protectedRedis) changePassword(password string, n *harness.Node) {
	r.t.Helper()
	r.password = password
	r.do("CONFIG", "SET", "requirepass", password)
	do(r.t, n, "CONFIG", "SET", "masterauth", password)
	r.disconnectReplica()
	r.awaitNewWrite(n)
}
