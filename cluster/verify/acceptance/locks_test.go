package acceptance

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

const lockMs = 500

// guarded simulates a resource that is protected by fencing tokens. It refuses a token below the highest that it has
// seen.
type guarded struct {
	mu      sync.Mutex
	highest int64
	refused int
}

func (g *guarded) write(token int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if token < g.highest {
		g.refused++
	}
	g.highest = max(g.highest, token)
}

func (g *guarded) refusals() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.refused
}

// locker is a client that repeatedly acquires the same lock.
type locker struct {
	t     *testing.T
	addrs []string
	conn  *harness.Conn // nil if no connection is open
	node  int
	told  *atomic.Int64 // the highest fencing token that any locker has received
	given *atomic.Int64 // the number of times that any locker has acquired the lock
	store *guarded
}

// do sends a command. After a connection failure or an error reply, it switches to the next node and returns false. An
// error reply that does not call for a retry fails the test.
func (l *locker) do(args ...string) (v client.Value, ok bool) {
	var err error
	if l.conn == nil {
		if l.conn, err = harness.Dial(l.addrs[l.node]); err != nil {
			l.leave()
			return v, false
		}
	}
	v, err = l.conn.Do(args...)
	switch {
	case err == nil && !v.IsError():
		return v, true
	case err == nil && !notNow[client.ReplyError(v.Str).Code()] && client.ReplyError(v.Str).Code() != "UNBLOCKED":
		l.t.Errorf("%v: %s", args, v.Str)
	}
	l.leave()
	return v, false
}

// leave closes the connection, selects the next node, and pauses briefly.
func (l *locker) leave() {
	if l.conn != nil {
		l.conn.Close()
	}
	l.conn, l.node = nil, (l.node+1)%len(l.addrs)
	time.Sleep(10 * time.Millisecond)
}

// once acquires the lock and writes to the store. At random, it first sleeps until the lock has expired, or abandons
// the lock like a crashed client.
func (l *locker) once() {
	before := l.told.Load()
	v, ok := l.do("LOCK", "lock", strconv.Itoa(lockMs), "BLOCK", "2000")
	if !ok || v.Null {
		return
	}
	if v.Int <= before {
		l.t.Errorf("token %d after %d", v.Int, before)
	}
	for now := l.told.Load(); now < v.Int && !l.told.CompareAndSwap(now, v.Int); now = l.told.Load() {
	}
	l.given.Add(1)
	token := strconv.FormatInt(v.Int, 10)
	switch rand.IntN(50) {
	case 0: // Simulate a client that crashes while it holds the lock.
		return
	case 1: // Simulate a client that is paused until after its lock has expired.
		time.Sleep(2 * lockMs * time.Millisecond)
	case 2, 3, 4:
		l.do("SET", "lock", token, "IFEQ", token, "PX", strconv.Itoa(lockMs))
	}
	l.store.write(v.Int)
	l.do("DELIFEQ", "lock", token)
}

// The test kills and pauses leaders while 50 clients compete for one lock. The change stream must show that two clients
// never held the lock at the same time, and that the fencing tokens increased.
func TestLocksStayExclusiveDuringFailover(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	do(t, c.Nodes[0], "FOXTAIL", "CHANGES", "changes", "MATCH", "lock", "MAXLEN", "10000000")
	var wg sync.WaitGroup
	var done atomic.Bool
	var told, given atomic.Int64
	store := &guarded{}
	for i := range 50 {
		l := &locker{t: t, addrs: c.Addrs(), node: i % 3, told: &told, given: &given, store: store}
		wg.Go(func() {
			for !done.Load() {
				l.once()
			}
			l.leave()
		})
	}
	progress := func(n int64) {
		for from, until := given.Load(), time.Now().Add(harness.ManyCommitsMax); !t.Failed() && given.Load() < from+n; time.Sleep(time.Millisecond) {
			if time.Now().After(until) {
				t.Errorf("%d locks were given in %v", given.Load()-from, harness.ManyCommitsMax)
			}
		}
	}
	for i := range rounds(2, 2, 20) {
		progress(int64(rounds(30, 100, 100)))
		leader := c.Leader()
		if i%2 == 0 {
			leader.Kill()
			progress(20)
			leader.Start()
		} else {
			leader.Pause()
			progress(20)
			if err := leader.Resume(); err != nil {
				t.Fatal(err)
			}
		}
		c.WaitReady()
	}
	// Holders pause at random, so continue until the store has refused a stale token.
	for tries := 0; store.refusals() == 0 && tries < 100; tries++ {
		progress(20)
	}
	done.Store(true)
	wg.Wait()
	holders := checkHolders(t, c)
	t.Logf("%d locks were given, %d are in the log; the store has refused %d writes", given.Load(), holders, store.refused)
	if int64(holders) < given.Load() || store.refused == 0 {
		t.Error("nothing was tested")
	}
}

// checkHolders checks the sequence of the lock's holders in the change stream, and returns their number.
func checkHolders(t *testing.T, c *harness.Cluster) (holders int) {
	conn, err := harness.Dial(c.Leader().Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	after, held, last := "-", int64(0), int64(0)
	for {
		v, err := conn.Do("XRANGE", "changes", after, "+", "COUNT", "1000")
		if err != nil || v.IsError() {
			t.Fatal(v.Str, err)
		}
		if len(v.Elems) == 0 {
			return holders
		}
		for _, entry := range v.Elems {
			after = "(" + entry.Elems[0].Str
			fields := map[string]string{}
			for i := 0; i+1 < len(entry.Elems[1].Elems); i += 2 {
				fields[entry.Elems[1].Elems[i].Str] = entry.Elems[1].Elems[i+1].Str
			}
			switch event := fields["event"]; event {
			case "del", "expired":
				held = 0
			case "set", "expire":
				token, err := strconv.ParseInt(fields["value"], 10, 64)
				if err != nil || token != held && (held != 0 || token <= last) {
					t.Fatal(fmt.Sprintf("%s: the lock is given to %d while %d has it, after %d", after, token, held, last), err)
				}
				if token != held {
					holders++
				}
				held, last = token, token
			default:
				t.Fatalf("%s: %v", after, fields)
			}
		}
	}
}
