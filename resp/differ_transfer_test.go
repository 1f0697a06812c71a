package resp

import (
	"fmt"
	"math/rand/v2"
	"os"
	osexec "os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	nodes "github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// Random databases are copied from a redis-server through Foxtail to another redis-server, both as RDB files and by
// replication, and must arrive unchanged. A soak run uses 1,000 databases, starting at -differ-seed.
func TestRandomDatabasesRoundTripThroughRedis(t *testing.T) {
	tier.Medium(t)
	count := tier.Size(3, 20, 1000)
	// The node starts first, because its build can outlast the deadline of a connection to Redis.
	node := nodes.Start(t, 1, "--appendonly", "no").Nodes[0]
	first, last := newDataServer(t), newDataServer(t)
	here, err := nodes.Dial(node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	through := &dataServer{t: t, Conn: here}
	through.replicateFrom(first.Conn)
	last.replicateFrom(here)
	loaded := newDataServer(t)
	keys := 0
	for seed := *differSeed; seed < *differSeed+uint64(count); seed++ {
		first.fill(seed)
		mark := strconv.FormatUint(seed, 10)
		first.ask("SET", "mark", mark)
		last.waitFor("the end of the stream", "GET", "mark", mark)
		want := first.contents()
		keys += len(want)
		diff := differenceOf(last.contents(), want)
		if diff == "" {
			loaded.load(first)
			if diff = differenceOf(loaded.contents(), want); diff != "" {
				diff = "from a file, " + diff
			}
		}
		if diff != "" {
			t.Errorf("database %d: %s", seed, diff)
		}
	}
	if keys < 5*count {
		t.Errorf("%d databases had only %d keys", count, keys)
	}
}

// dataServer is a connection to a server that is the source or the destination of a transfer.
type dataServer struct {
	t *testing.T
	*nodes.Conn
	dir     string
	product *product
}

func newDataServer(t *testing.T) *dataServer {
	t.Helper()
	redis := startOracle(t, "--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0")
	c, err := nodes.Dial(redis.conn.RemoteAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	s := &dataServer{t: t, Conn: c, product: redis.product}
	s.dir = s.ask("CONFIG", "GET", "dir").Elems[1].Str
	return s
}

func (s *dataServer) ask(args ...string) client.Value {
	s.t.Helper()
	v, err := s.Do(args...)
	if err != nil || v.IsError() {
		s.t.Fatal(args, v, err)
	}
	return v
}

// waitFor repeats a command until its reply contains the text.
func (s *dataServer) waitFor(what, command, arg, text string) {
	s.t.Helper()
	nodes.Within(s.t, nodes.WaitMax, what, func() error {
		v, err := s.Do(command, arg)
		if err == nil && !strings.Contains(v.Str, text) {
			err = fmt.Errorf("%v", v)
		}
		return err
	})
}

func (s *dataServer) replicateFrom(source *nodes.Conn) {
	s.t.Helper()
	host, port, _ := strings.Cut(source.RemoteAddr().String(), ":")
	s.ask("REPLICAOF", host, port)
	s.waitFor("the copy", "INFO", "replication", "master_link_status:up")
}

// fill replaces the server's data with the result of random commands.
func (s *dataServer) fill(seed uint64) {
	s.t.Helper()
	db := 0
	multi := false
	s.ask("SELECT", "0")
	s.ask("FLUSHALL")
	g := newCommandGenerator(rand.New(rand.NewPCG(seed, 2)), s.product)
	g.blocked = func(int) bool { return false }
	g.dbOf = func(int) int { return db }
	g.typeOf = func(_ int, key string) string {
		if multi {
			return "none"
		}
		return s.ask("TYPE", key).Str
	}
	for range 300 {
		m := g.next()
		name := strings.ToLower(m.words[0])
		cmd := engine.Lookup([]byte(name))
		if cmd != nil && cmd.Flags&engine.Blocking != 0 || strings.Contains(name, "subscribe") || name == "client" {
			continue
		}
		// A BITFIELD that fails can still extend the string, and Redis does not replicate that change.
		text := strings.ToLower(strings.Join(m.words, " "))
		if strings.Contains(text, "bitfield") && strings.Contains(text, "fail") {
			continue
		}
		v, err := s.Do(m.words...)
		if err != nil {
			s.t.Fatalf("%q: %v", m.words, err)
		}
		switch {
		case strings.HasPrefix(v.Str, "EXECABORT"):
			multi = false
		case v.IsError():
		case name == "multi":
			multi = true
		case name == "exec" || name == "discard":
			multi = false
		case name == "select" && !multi:
			db, _ = strconv.Atoi(m.words[1]) // SELECT succeeded, so the argument is a number.
		}
	}
	if _, err := s.Do("DISCARD"); err != nil { // An error reply is fine, because there may be no open transaction.
		s.t.Fatal(err)
	}
	s.ask("SELECT", "0")
}

// load copies the data of the server from to s through RDB files: a Foxtail node loads the source's file, and exports
// another one for s.
func (s *dataServer) load(from *dataServer) {
	s.t.Helper()
	from.ask("SAVE")
	n := nodes.NewNode(s.t, "files", "--appendonly", "no")
	n.Dir = from.dir
	n.Start()
	n.WaitReady()
	out, err := osexec.Command(nodes.Binary(s.t), "export", filepath.Join(s.dir, "dump.rdb"), "--from",
		n.Addr()).CombinedOutput()
	n.Kill()
	if err != nil {
		s.t.Fatalf("export: %v\n%s", err, out)
	}
	s.ask("DEBUG", "RELOAD", "NOSAVE")
}

// contents returns one line for each key, with the digest of its value and its expiry time.
func (s *dataServer) contents() (lines []string) {
	s.t.Helper()
	for db := range differDBs {
		s.ask("SELECT", strconv.Itoa(db))
		for _, k := range s.ask("KEYS", "*").Elems {
			digest := ""
			// A HyperLogLog is compared by its count, because its header may or may not cache that count.
			if v, err := s.Do("PFCOUNT", k.Str); err == nil && !v.IsError() {
				digest = fmt.Sprint(v.Int)
			} else {
				digest = s.ask("DEBUG", "DIGEST-VALUE", k.Str).Elems[0].Str
			}
			// Skip keys that may expire during the comparison.
			if ms := s.ask("PTTL", k.Str).Int; ms == -1 || ms > 60_000 {
				lines = append(lines,
					fmt.Sprintf("%d %q %s until %d", db, k.Str, digest, s.ask("PEXPIRETIME", k.Str).Int))
			}
		}
	}
	s.ask("SELECT", "0")
	slices.Sort(lines)
	return lines
}

func differenceOf(got, want []string) string {
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			return fmt.Sprintf("line %d of %d and %d:\ngot  %s\nwant %s", i, len(got), len(want),
				strings.Join(got[min(i, len(got)):min(i+1, len(got))], ""),
				strings.Join(want[min(i, len(want)):min(i+1, len(want))], ""))
		}
	}
	return ""
}
