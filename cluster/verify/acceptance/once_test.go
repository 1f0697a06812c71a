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

// notNow lists the error codes after which a client retries its command.
var notNow = map[string]bool{"UNCERTAIN": true, "MASTERDOWN": true, "LOADING": true}

// retrier is a client that retries each INCR with ONCE until it gets a reply, and switches to another node for each
// retry.
type retrier struct {
	addrs   []string
	session string
	number  int
	conn    *harness.Conn // nil if no connection is open
	node    int           // the index in addrs of the current node
}

// incr increments key under the session's next sequence number. It returns the reply and the number of attempts.
func (r *retrier) incr(key string, last time.Time) (reply int64, sent int, err error) {
	for r.number++; ; sent++ {
		switch v, failed := r.ask(key); {
		case failed == nil && !v.IsError():
			return v.Int, sent + 1, nil
		case failed == nil && !notNow[client.ReplyError(v.Str).Code()]:
			return 0, sent + 1, fmt.Errorf("%s, number %d: %s", key, r.number, v.Str)
		case time.Now().After(last):
			return 0, sent + 1, fmt.Errorf("%s, number %d: no reply, last %v %v", key, r.number, v, failed)
		}
		r.leave()
	}
}

func (r *retrier) ask(key string) (v client.Value, err error) {
	if r.conn == nil {
		if r.conn, err = harness.Dial(r.addrs[r.node]); err != nil {
			return v, err
		}
	}
	command := []string{"ONCE", r.session, strconv.Itoa(r.number), "INCR", key}
	// Simulate a lost reply by closing the connection after sending. The command usually commits nevertheless.
	if rand.IntN(10) == 0 {
		if err := r.conn.Send(command...); err != nil {
			return v, err
		}
		r.leave()
		return r.ask(key)
	}
	return r.conn.Do(command...)
}

// leave closes the connection, and selects another node at random.
func (r *retrier) leave() {
	if r.conn != nil {
		r.conn.Close()
	}
	r.conn, r.node = nil, (r.node+1+rand.IntN(len(r.addrs)-1))%len(r.addrs)
}

// The test kills leaders while clients increment new keys with ONCE. A client that gets no reply retries at another
// node. Every reply must be 1, which proves that no command ran twice.
func TestRetriesWithOnceExecuteExactlyOnce(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	var wg sync.WaitGroup
	var done atomic.Bool
	var calls, again atomic.Int64
	for worker := range 8 {
		r := &retrier{addrs: c.Addrs(), session: do(t, c.Nodes[0], "ONCE", "NEW"), node: worker % 3}
		wg.Go(func() {
			for i := 0; !done.Load(); i++ {
				key := fmt.Sprint("count:", worker, ":", i)
				reply, sent, err := r.incr(key, time.Now().Add(harness.WaitMax))
				if err == nil && reply != 1 {
					err = fmt.Errorf("%s: the reply is %d after %d attempts", key, reply, sent)
				}
				if err != nil {
					t.Error(err)
					return
				}
				calls.Add(1)
				if sent > 1 {
					again.Add(1)
				}
				if i%8 > 0 {
					continue
				}
				r.leave()
				r.number-- // Repeat the command although it has succeeded. The reply must be the same.
				if reply, _, err = r.incr(key, time.Now().Add(harness.WaitMax)); err != nil || reply != 1 {
					t.Errorf("%s: asked again, the reply is %d, %v", key, reply, err)
					return
				}
			}
			r.leave()
		})
	}
	progress := func(n int64) {
		for from := calls.Load(); !t.Failed() && calls.Load() < from+n; time.Sleep(time.Millisecond) {
		}
	}
	// A kill may interrupt no command, so continue until a client has had to retry.
	for i := 0; i < rounds(1, 3, 30) || again.Load() == 0 && i < 10; i++ {
		progress(200)
		leader := c.Leader()
		leader.Kill()
		progress(50)
		leader.Start()
		c.WaitReady()
	}
	done.Store(true)
	wg.Wait()
	if got := do(t, c.Nodes[1], "EVAL", `local wrong = 0
		for _, key in ipairs(redis.call("KEYS", "count:*")) do if redis.call("GET", key) ~= "1" then wrong = wrong + 1 end end
		return wrong .. " of " .. redis.call("DBSIZE")`, "0"); got != fmt.Sprint("0 of ", calls.Load()) {
		t.Errorf("%s counters are not 1, after %d calls", got, calls.Load())
	}
	t.Logf("%d calls, %d of them sent again", calls.Load(), again.Load())
	if again.Load() == 0 {
		t.Error("no call was sent again")
	}
}
