package client

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// patient has timeouts that are long enough even for a busy machine.
var patient = Options{Timeout: time.Minute, DialTimeout: time.Minute}

func eventually(t *testing.T, what string, isTrue func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !isTrue(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// startHolding starts a node that never answers one command, and counts the arrivals of that command.
func startHolding(t *testing.T, command string) (*peerNode, *atomic.Int32) {
	var held atomic.Int32
	return startPeer(t, newPeerStore(), func(name string) string {
		if name == command {
			held.Add(1)
			<-t.Context().Done()
		}
		return ""
	}), &held
}

// startPausable starts a node that answers nothing once the flag is set.
func startPausable(t *testing.T, store *peerStore) (*peerNode, *atomic.Bool) {
	var isPaused atomic.Bool
	return startPeer(t, store, func(string) string {
		if isPaused.Load() {
			<-t.Context().Done()
		}
		return ""
	}), &isPaused
}

// settledNode waits until the client's health check of its current node has ended, and returns the index of the node
// that the client then uses.
func settledNode(t *testing.T, c *Client) (node int) {
	eventually(t, "the check has ended", func() bool {
		c.pool.mu.Lock()
		defer c.pool.mu.Unlock()
		node = c.pool.mu.node
		return !c.pool.mu.isChecking
	})
	return node
}

func isUncertain(err error) bool { return errors.As(err, new(*UncertainError)) }

func TestBlockedCallsCountOnlyTowardAChosenLimit(t *testing.T) {
	const waiters = 40
	for _, connsMax := range []int{0, waiters} {
		peer, held := startHolding(t, "BLPOP")
		c := dialPeers(t, Options{ConnsMax: connsMax}, peer)
		var calls sync.WaitGroup
		for range waiters {
			calls.Go(func() {
				if _, err := c.Do(t.Context(), "BLPOP", "jobs", 0); !isUncertain(err) {
					t.Errorf("BLPOP ends with %v, want an unknown outcome", err)
				}
			})
		}
		eventually(t, "all calls block", func() bool { return held.Load() == waiters })

		var want error
		if connsMax > 0 {
			want = context.DeadlineExceeded
			c.opt.Timeout = 20 * time.Millisecond
		}
		if err := c.Put(t.Context(), "k", nil); !errors.Is(err, want) || isUncertain(err) {
			t.Errorf("ConnsMax %d: got %v, want %v", connsMax, err, want)
		}
		c.Close()
		calls.Wait()
	}
}

func TestSurplusConnectionsAreClosed(t *testing.T) {
	c := dialPeers(t, patient, startPeer(t, newPeerStore(), nil))
	for range 2 * ordinaryCallsMax {
		conn, err := c.pool.connect(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		c.pool.put(conn)
	}
	for _, conn := range c.pool.mu.idle {
		conn.lastUsed = time.Now().Add(-2 * surplusIdleMax)
	}

	for range 2 * ordinaryCallsMax {
		if _, err := c.Get(t.Context(), "k"); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(c.pool.mu.idle); n != ordinaryCallsMax {
		t.Errorf("%d connections are idle, want %d", n, ordinaryCallsMax)
	}
}

func TestEndedContextKeepsAHealthyNode(t *testing.T) {
	t.Parallel()
	peer, held := startHolding(t, "BLPOP")
	c := dialPeers(t, patient, peer, peer, peer)

	expiring, cancel := context.WithTimeout(t.Context(), overdueMax+checkDelay)
	defer cancel()
	if _, err := c.Do(expiring, "BLPOP", "jobs", 0); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the missed deadline", err)
	}

	cancelled, cancel := context.WithCancel(t.Context())
	before := held.Load()
	result := make(chan error, 1)
	go func() {
		_, err := c.Do(cancelled, "BLPOP", "jobs", 0)
		result <- err
	}()
	eventually(t, "the call blocks", func() bool { return held.Load() > before })
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the cancellation", err)
	}

	if node := settledNode(t, c); node != 0 {
		t.Errorf("the client has moved to node %d", node)
	}
}

// cancellingConn cancels a context when a reply arrives.
type cancellingConn struct {
	net.Conn
	cancel context.CancelFunc
}

func (c cancellingConn) Read(b []byte) (int, error) {
	defer c.cancel()
	return c.Conn.Read(b)
}

func TestCancellationDoesNotAffectTheNextWrite(t *testing.T) {
	for _, idle := range []time.Duration{0, 2 * idleTrusted} {
		c := dialPeers(t, patient, startPeer(t, newPeerStore(), nil))
		ctx, cancel := context.WithCancel(t.Context())
		conn := c.pool.mu.idle[0]
		conn.Conn = cancellingConn{conn.Conn, cancel}
		conn.lastUsed = time.Now().Add(-idle)

		if err := c.Put(ctx, "k", nil); isUncertain(err) || len(c.pool.mu.idle) != 0 {
			t.Errorf("a cancellation with the reply: %v, and %d idle connections", err, len(c.pool.mu.idle))
		}
		if err := c.Put(t.Context(), "k", nil); err != nil {
			t.Errorf("the next write: %v", err)
		}

		err := c.Put(ctx, "k", nil)
		if !errors.Is(err, context.Canceled) || isUncertain(err) || len(c.pool.mu.idle) != 1 {
			t.Errorf("an ended context: %v, and %d idle connections", err, len(c.pool.mu.idle))
		}
	}
}

func TestCallsWithShortDeadlinesLeaveAPausedNode(t *testing.T) {
	t.Parallel()
	store := newPeerStore()
	first, isPaused := startPausable(t, store)
	c := dialPeers(t, Options{DialTimeout: testQuiet}, first, startPeer(t, store, nil))
	isPaused.Store(true)

	eventually(t, "a call succeeds", func() bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer time.AfterFunc(50*time.Millisecond, cancel).Stop()
		_, err := c.Get(ctx, "k")
		return err == nil
	})
}

func TestUnsentWriteLeavesAPausedNode(t *testing.T) {
	t.Parallel()
	for _, hasIdle := range []bool{false, true} {
		store := newPeerStore()
		first, isPaused := startPausable(t, store)
		c := dialPeers(t, patient, first, startPeer(t, store, nil))
		c.quiet = testQuiet
		c.pool.mu.idle[0].lastUsed = time.Now().Add(-2 * idleTrusted)
		if !hasIdle {
			c.pool.leave(0)
			c.pool.leave(1)
		}
		isPaused.Store(true)

		if err := c.Put(t.Context(), "k", nil); err != nil || store.sets != 1 {
			t.Errorf("idle connection %v: got %v and %d writes, want one write", hasIdle, err, store.sets)
		}
	}
}

func TestWritesStuckAtAHungNodeDoNotBlockLaterCalls(t *testing.T) {
	t.Parallel()
	first, held := startHolding(t, "INCR")
	c := dialPeers(t, patient, first, first)
	c.quiet = testQuiet

	var writes sync.WaitGroup
	for range ordinaryCallsMax {
		writes.Go(func() {
			if _, err := c.Do(t.Context(), "INCR", "n"); !isUncertain(err) {
				t.Errorf("INCR ends with %v, want an unknown outcome", err)
			}
		})
	}
	eventually(t, "all writes are sent", func() bool { return held.Load() == ordinaryCallsMax })

	ctx, cancel := context.WithTimeout(t.Context(), patient.Timeout/2)
	defer cancel()
	if err := c.Put(ctx, "k", nil); err != nil {
		t.Errorf("the next write: %v", err)
	}

	c.Close()
	writes.Wait()
	if sent, taken := held.Load(), len(c.pool.ordinary); sent != ordinaryCallsMax || taken != 0 {
		t.Errorf("%d writes were sent, and %d slots are still taken", sent, taken)
	}
}

func TestUnsentWriteLeavesAFullNode(t *testing.T) {
	store := newPeerStore()
	full := startPeer(t, store, func(name string) string {
		if name == "CLIENT" {
			return "-ERR max number of clients reached\r\n"
		}
		return "close"
	})
	c := newClient([]string{full.addr(), startPeer(t, store, nil).addr()}, patient)
	defer c.Close()

	if err := c.Put(t.Context(), "k", nil); err != nil {
		t.Error(err)
	}
}

func TestCallTimesOutWhileWaitingForAnotherCallsOnceSession(t *testing.T) {
	peer, held := startHolding(t, "ONCE")
	c := dialPeers(t, Options{Once: true, Timeout: time.Minute}, peer)
	first := make(chan error, 1)
	go func() { first <- c.Put(t.Context(), "k", nil) }()
	eventually(t, "ONCE NEW has arrived", func() bool { return held.Load() == 1 })

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := c.Put(ctx, "k", nil); !errors.Is(err, context.DeadlineExceeded) || isUncertain(err) {
		t.Errorf("the second write: got %v, want a certain timeout", err)
	}

	c.Close()
	if err := <-first; !errors.Is(err, ErrClosed) {
		t.Errorf("the first write: got %v, want it to wait until Close", err)
	}
}

func TestDurationErrorSuggestsAUnit(t *testing.T) {
	err := new(call).parse([]any{"PEXPIRE", "k", time.Second}, nil)
	if err == nil || !strings.Contains(err.Error(), "Milliseconds()") {
		t.Errorf("got %v", err)
	}
}

func TestLockAndChangesOutlastTheTimeout(t *testing.T) {
	for _, refusal := range []string{"MASTERDOWN", "BUSY", "UNBLOCKED force unblock"} {
		t.Run(refusal, func(t *testing.T) { testLockAndChangesOutlast(t, refusal) })
	}
}

func testLockAndChangesOutlast(t *testing.T, refusal string) {
	var refusals atomic.Int32
	peer := startPeer(t, newPeerStore(), func(name string) string {
		reply := map[string]string{"LOCK": ":7\r\n", "FOXTAIL": "*0\r\n"}[name]
		if reply != "" && refusals.Add(-1) >= 0 {
			return "-" + refusal + "\r\n"
		}
		return reply
	})
	c := dialPeers(t, patient, peer)
	c.opt.Timeout = 4 * retryPauseMin

	refusals.Store(8)
	if lock, err := c.Lock(t.Context(), "lock", time.Second); err != nil || lock.Token() != 7 {
		t.Errorf("Lock: got %v, %v", lock, err)
	}
	refusals.Store(8)
	for _, err := range c.Changes(t.Context(), "changes", "1-1") {
		if !errors.Is(err, ErrNoChangeStream) {
			t.Errorf("Changes: got %v", err)
		}
	}
}
