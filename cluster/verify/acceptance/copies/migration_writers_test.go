package copies

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	applicationClients = 3
	applicationKeys    = 600 // Most writes are then the last one to their key, so that no later write repairs a loss.
	applicationPace    = time.Millisecond

	// briefPrefix starts the keys that expire within milliseconds, which a comparison must leave out.
	briefPrefix = "brief:"
)

// application is a group of clients that write to a deployment until stop is called, whether or not the deployment
// accepts the writes. Their connections have no faults, so the outcome of every write is known.
type application struct {
	stop    func()
	writing sync.RWMutex // Each write holds the read lock until its outcome is recorded.

	mu                    sync.Mutex
	values                map[string]string // what the acknowledged writes have left in each string key
	acknowledged, refused int
}

// startApplication gives each string key a value, and then starts the clients.
func startApplication(t *testing.T, source deployment) *application {
	a := &application{values: map[string]string{}}
	var clients []redirectedClient
	for range applicationClients {
		clients = append(clients, dialPrimaries(t, source))
	}
	for n := range applicationKeys {
		if err := a.write(clients[0], "SET", stringKey(n), "initial"); err != nil {
			t.Fatal(err)
		}
	}

	a.stop = repeat(t, applicationClients, func(i int, r *rand.Rand) error {
		time.Sleep(applicationPace)
		// Each key belongs to one client, so that the order of its writes is known.
		n := r.IntN(applicationKeys/applicationClients)*applicationClients + i
		return a.write(clients[i], applicationWrite(r, n)...)
	})
	return a
}

func stringKey(n int) string { return fmt.Sprint("string:", n) }

// applicationWrite returns a random write to a key with the number n.
func applicationWrite(r *rand.Rand, n int) []string {
	value, few := strconv.Itoa(r.Int()), strconv.Itoa(n%20)
	writes := [][]string{
		{"SET", stringKey(n), value},
		{"SET", stringKey(n), value, "EX", "10000"},
		{"APPEND", stringKey(n), value},
		{"DEL", stringKey(n)},
		{"SET", briefPrefix + few, value, "PX", "30"},
		{"HINCRBY", "hash:" + few, "count", "1"},
		{"RPUSH", "list:" + few, value},
		{"LPOP", "list:" + few},
		{"ZADD", "sorted:" + few, few, value},
		{"EVAL", streamWorker, "1", "stream:" + few, value},
	}
	return writes[r.IntN(len(writes))]
}

// streamWorker adds an entry to a stream, and leaves the entry pending. Like XREADGROUP, XCLAIM changes the consumer
// group without an invalidation, but --cutover does not refuse to run beside it.
const streamWorker = `if redis.call('EXISTS', KEYS[1]) == 0 then
	redis.call('XGROUP', 'CREATE', KEYS[1], 'workers', '0', 'MKSTREAM')
end
local id = redis.call('XADD', KEYS[1], '*', 'job', ARGV[1])
return redis.call('XCLAIM', KEYS[1], 'workers', 'worker', 0, id, 'FORCE', 'LASTID', id)`

// write sends a command, and records its outcome. A refusal by the fence is no error.
func (a *application) write(c redirectedClient, command ...string) error {
	a.writing.RLock()
	defer a.writing.RUnlock()
	reply, err := c.do(command...)
	if err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case reply.IsError() && client.ReplyError(reply.Str).Code() == "NOREPLICAS":
		a.refused++
	case reply.IsError():
		return fmt.Errorf("%q: %s", command, reply.Str)
	default:
		a.acknowledged++
		a.record(command)
	}
	return nil
}

// record applies an acknowledged write to a.values. REQUIRES: a.mu is held.
func (a *application) record(command []string) {
	key := command[1]
	switch name := command[0]; {
	case strings.HasPrefix(key, briefPrefix):
	case name == "SET":
		a.values[key] = command[2]
	case name == "APPEND":
		a.values[key] += command[2]
	case name == "DEL":
		a.values[key] = ""
	}
}

// counts returns the outcomes of all writes that have been sent.
func (a *application) counts() (acknowledged, refused int) {
	a.writing.Lock()
	defer a.writing.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.acknowledged, a.refused
}

// awaitOutcomes waits for enough further replies to reach every primary, and returns how many were of each kind.
func (a *application) awaitOutcomes(t *testing.T) (acknowledged, refused int) {
	t.Helper()
	const repliesMin = 60
	acknowledgedBefore, refusedBefore := a.counts()
	within(t, harness.WaitMax, "further writes", func() error {
		acknowledgedNow, refusedNow := a.counts()
		acknowledged, refused = acknowledgedNow-acknowledgedBefore, refusedNow-refusedBefore
		if acknowledged+refused < repliesMin {
			return fmt.Errorf("only %d replies", acknowledged+refused)
		}
		return nil
	})
	return acknowledged, refused
}

// wantWritesIn fails the test unless the selected database of target has every acknowledged write to a string key.
func (a *application) wantWritesIn(t *testing.T, target *harness.Conn) {
	t.Helper()
	a.mu.Lock()
	values := maps.Clone(a.values)
	a.mu.Unlock()
	for key, want := range values {
		if got := ask(t, target, "GET", key); got != want {
			t.Errorf("%s is %q, but the acknowledged writes have left %q", key, got, want)
		}
	}
}

// redirectedClient has a connection to each primary, and follows the redirections of a Redis Cluster.
type redirectedClient struct {
	first  *harness.Conn
	byAddr map[string]*harness.Conn
}

func dialPrimaries(t *testing.T, source deployment) redirectedClient {
	c := redirectedClient{byAddr: map[string]*harness.Conn{}}
	for _, addr := range source.primaries {
		c.byAddr[addr] = dial(t, addr)
	}
	c.first = c.byAddr[source.primaries[0]]
	return c
}

func (c redirectedClient) do(command ...string) (client.Value, error) {
	reply, err := c.first.Do(command...)
	if err != nil || !reply.IsError() || client.ReplyError(reply.Str).Code() != "MOVED" {
		return reply, err
	}
	owner := strings.Fields(reply.Str)[2] // The reply is "MOVED SLOT HOST:PORT".
	return c.byAddr[owner].Do(command...)
}
