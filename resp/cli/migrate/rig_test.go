package migrate

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/foxtailtest"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
	"github.com/laurocaetano/foxtail/resp/cli/progress"
	"github.com/laurocaetano/foxtail/resp/client"
)

// waitTimeout only ends a test that hangs. The largest copy can take a minute with the race detector on a busy machine.
const waitTimeout = 3 * time.Minute

// peer is the address of a Redis or a node.
type peer struct {
	t    *testing.T
	addr string
}

// in runs a command in a database, and returns its reply, which may be an error.
func (p peer) in(db int, command ...string) client.Value {
	p.t.Helper()
	commands := [][]string{command}
	if db != 0 {
		commands = [][]string{selectCommand(db), command}
	}
	reply, err := client.Ask(context.Background(), p.addr, nil, commands...)
	if err != nil && !reply.IsError() {
		p.t.Errorf("%s: %q: %v", p.addr, command, err)
	}
	return reply
}

// do runs commands that must succeed. Their words are separated by spaces, and "@N" at the start selects database N.
func (p peer) do(lines ...string) (last client.Value) {
	p.t.Helper()
	for _, line := range lines {
		words, db := strings.Fields(line), 0
		if number, ok := strings.CutPrefix(words[0], "@"); ok {
			words, db = words[1:], transfer.Number(number)
		}
		if last = p.in(db, words...); last.IsError() {
			p.t.Errorf("%s: %s: %s", p.addr, line, last.Str)
		}
	}
	return last
}

// want checks the reply to a command, which is a string or an integer.
func (p peer) want(line, want string) {
	p.t.Helper()
	reply := p.do(line)
	got := reply.Str
	if reply.Kind == client.Integer {
		got = fmt.Sprint(reply.Int)
	}
	if got != want {
		p.t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

func (p peer) info(field string) string { return transfer.Info(p.do("INFO").Str).Field(field) }

// wantKeyspace checks the number of keys in every database.
func (p peer) wantKeyspace(want map[int]int) {
	p.t.Helper()
	got := map[int]int{}
	for db, size := range transfer.Info(p.do("INFO keyspace").Str).Keyspace() {
		got[db] = size.Keys
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		p.t.Errorf("the databases have %v keys, want %v", got, want)
	}
}

func (p peer) fence() string { return p.do("CONFIG GET " + fenceDirective).Field(fenceDirective).Str }

func (p peer) wantFence(want string) {
	p.t.Helper()
	if got := p.fence(); got != want {
		p.t.Errorf("%s is %s at %s, want %s", fenceDirective, got, p.addr, want)
	}
}

func (p peer) loadLibrary(library, function string, result int) {
	p.t.Helper()
	code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function() return %d end)",
		library, function, result)
	if reply := p.in(0, "FUNCTION", "LOAD", "REPLACE", code); reply.IsError() {
		p.t.Error(reply.Str)
	}
}

// redis is a redis-server that ends with the test.
type redis struct {
	peer
	configFile string
	stop       func()
}

// startRedis starts a server with the given lines in its configuration. A line that begins with -- is a flag instead.
func startRedis(t *testing.T, lines ...string) *redis {
	t.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("no redis-server in PATH")
	}
	dir, port := t.TempDir(), harness.FreePort(t)
	r := &redis{peer: peer{t, fmt.Sprint("127.0.0.1:", port)}, configFile: filepath.Join(dir, "redis.conf")}

	args := []string{r.configFile}
	config := fmt.Sprintf("bind 127.0.0.1\nport %d\ndir %q\n", port, dir)
	for _, line := range lines {
		if strings.HasPrefix(line, "--") {
			args = append(args, line)
		} else {
			config += line + "\n"
		}
	}
	if err := os.WriteFile(r.configFile, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}

	process := child.Command(path, args...)
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	r.stop = sync.OnceFunc(func() {
		_ = process.Process.Kill() // The server may have ended by itself.
		_ = process.Wait()         // The error only reports the signal.
	})
	t.Cleanup(r.stop)
	await(t, "Redis to start", func() bool {
		reply, _ := client.Ask(t.Context(), r.addr, nil, []string{"PING"}) // Any reply shows that Redis runs.
		return reply.Str != ""
	})
	return r
}

// startReplica starts a replica, and waits until it has the primary's data.
func (r *redis) startReplica(lines ...string) *redis {
	r.t.Helper()
	r.do("CONFIG SET repl-diskless-sync-delay 0")
	replica := startRedis(r.t, append(lines, "replicaof "+strings.Replace(r.addr, ":", " ", 1))...)
	await(r.t, "the replica", func() bool { return replica.info("master_link_status") == "up" })
	return replica
}

// startClusterNode starts a node of a Redis Cluster that has the slots from 0 to lastSlot.
func startClusterNode(t *testing.T, lastSlot int) *redis {
	t.Helper()
	r := startRedis(t, "cluster-enabled yes", fmt.Sprint("cluster-port ", harness.FreePort(t)),
		"cluster-require-full-coverage no")
	r.do(fmt.Sprint("CLUSTER ADDSLOTSRANGE 0 ", lastSlot))
	await(t, "the Redis Cluster", func() bool { return strings.Contains(r.do("CLUSTER INFO").Str, "cluster_state:ok") })
	return r
}

func await(t *testing.T, what string, isDone func() bool) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); !isDone(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// rig is a Redis with one key, and an empty Foxtail.
type rig struct {
	t       *testing.T
	redis   *redis
	cluster *foxtailtest.Server
	fox     peer

	from, to string // the addresses that the command gets
}

// newRig marks a test as parallel and as one of the medium tier.
func newRig(t *testing.T, redisConfig ...string) *rig {
	t.Helper()
	tier.Medium(t)
	t.Parallel()
	return newRigOf(t, foxtailtest.Start(t), redisConfig...)
}

func newRigOf(t *testing.T, cluster *foxtailtest.Server, redisConfig ...string) *rig {
	t.Helper()
	r := &rig{t: t, cluster: cluster, fox: peer{t, cluster.Addr()}, to: cluster.Addr()}
	r.useSource(startRedis(t, redisConfig...))
	r.redis.do("SET greeting hello")
	return r
}

func (r *rig) useSource(source *redis) {
	r.redis = source
	r.from = source.addr
}

func (r *rig) intoDatabase(db int) { r.to = fmt.Sprintf("redis://%s/%d", r.to, db) }

// wantUntouched checks the state after exit code 1.
func (r *rig) wantUntouched() {
	r.t.Helper()
	r.redis.wantFence("0")
	r.fox.wantKeyspace(nil)
}

// output collects both output streams of a run.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// execution is one run of the command, with a terminal for its input.
type execution struct {
	t         *testing.T
	output    output
	keyboard  *io.PipeWriter
	interrupt context.CancelFunc
	console   *console
	start     func()

	ended chan struct{}
	code  int
}

// prepare returns a run that has not started yet.
func (r *rig) prepare(flags ...string) *execution {
	ctx, interrupt := context.WithCancel(r.t.Context())
	in, keyboard := io.Pipe()
	e := &execution{t: r.t, keyboard: keyboard, interrupt: interrupt, ended: make(chan struct{})}
	e.console = &console{in: in, out: &e.output, errOut: &e.output, progress: &progress.Line{}, isInteractive: true}
	e.start = func() {
		args := slices.Concat([]string{r.from, "--to", r.to, "--timeout", "1m", "--max-pause", "1m"}, flags)
		go func() {
			defer close(e.ended)
			e.code = run(ctx, args, e.console)
		}()
		r.t.Cleanup(func() {
			keyboard.Close()
			<-e.ended
		})
	}
	return e
}

func (r *rig) start(flags ...string) *execution {
	e := r.prepare(flags...)
	e.start()
	return e
}

// startFollowing starts a run, and waits for its prompt.
func (r *rig) startFollowing(flags ...string) *execution {
	r.t.Helper()
	e := r.start(flags...)
	e.awaitOutput("Type yes")
	return e
}

func (e *execution) awaitOutput(text string) {
	e.t.Helper()
	await(e.t, text, func() bool {
		select {
		case <-e.ended:
			if !strings.Contains(e.output.String(), text) {
				e.t.Fatalf("the run has ended without printing %q:\n%s", text, e.output.String())
			}
		default:
		}
		return strings.Contains(e.output.String(), text)
	})
}

// confirm types yes. The run may have ended already.
func (e *execution) confirm() *execution {
	go io.WriteString(e.keyboard, "yes\n")
	return e
}

// lastSentences has a text of the last line for each exit code, which says what Redis does with writes.
var lastSentences = map[int]string{
	exitDone: " writes", exitUnpublished: "Redis still accepts writes", exitUnsettled: " writes",
}

// wantExit waits for the end, and checks the exit code, the last sentence and texts of the output.
func (e *execution) wantExit(code int, texts ...string) string {
	e.t.Helper()
	select {
	case <-e.ended:
	case <-time.After(waitTimeout):
		e.t.Fatalf("the run does not end:\n%s", e.output.String())
	}

	printed := e.output.String()
	if e.code != code {
		e.t.Fatalf("the exit code is %d, want %d:\n%s", e.code, code, printed)
	}
	lines := strings.Split(strings.TrimSpace(printed), "\n")
	if !strings.Contains(lines[len(lines)-1], lastSentences[code]) {
		e.t.Errorf("the last line does not say which side accepts writes:\n%s", printed)
	}
	for _, text := range texts {
		if !strings.Contains(printed, text) {
			e.t.Errorf("the output lacks %q:\n%s", text, printed)
		}
	}
	return printed
}

func (p peer) port() string {
	_, port, _ := net.SplitHostPort(p.addr) // The tests' addresses have ports.
	return port
}

// connect opens a connection that stays in a database until the test ends.
func (p peer) connect(db int) net.Conn {
	p.t.Helper()
	conn, _, _, err := client.Open(p.t.Context(), p.addr, nil, selectCommand(db))
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { conn.Close() })
	return conn
}
