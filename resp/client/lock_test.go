package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// lockPeer is a node whose replies to the commands of a lock come from the test, one at a time.
type lockPeer struct {
	*peerNode
	t        *testing.T
	requests map[string]chan chan<- string // by command: each request arrives as a channel for its reply
}

func startLockPeer(t *testing.T, store *peerStore) *lockPeer {
	p := &lockPeer{t: t, requests: map[string]chan chan<- string{}}
	for name := range set(`LOCK SET DELIFEQ`) {
		p.requests[name] = make(chan chan<- string, 4*abandonedMin)
	}

	p.peerNode = startPeer(t, store, func(name string) string {
		if p.requests[name] == nil {
			return ""
		}
		reply := make(chan string, 1)
		p.requests[name] <- reply
		select {
		case text := <-reply:
			return text
		case <-t.Context().Done():
			return "close"
		}
	})
	return p
}

// next waits for a command, and returns the channel for its reply.
func (p *lockPeer) next(name string) chan<- string {
	p.t.Helper()
	select {
	case reply := <-p.requests[name]:
		return reply
	case <-time.After(time.Minute):
		p.t.Fatalf("no %s arrives", name)
		return nil
	}
}

// abandon starts a Lock call and cancels it. It returns the channel on which the test can still reply to the LOCK.
func (p *lockPeer) abandon(c *Client) chan<- string {
	p.t.Helper()
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	result := start(func() error {
		_, err := c.Lock(ctx, "lock", time.Hour)
		return err
	})
	reply := p.next("LOCK")

	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) || !isUncertain(err) {
		p.t.Fatalf("the cancelled Lock returns %v", err)
	}
	return reply
}

const (
	granted  = ":7\r\n"
	extended = "+OK\r\n"
	released = ":1\r\n"
	notHeld  = "$-1\r\n"
)

func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

func awaitNoAbandoned(t *testing.T, c *Client) {
	t.Helper()
	eventually(t, "the background work has ended", func() bool { return len(c.pool.abandoned) == 0 })
}

// forEachPool runs a test with the default pool and with one connection, each with and without Options.Once.
func forEachPool(t *testing.T, test func(*testing.T, Options)) {
	for _, connsMax := range []int{0, 1} {
		for _, once := range []bool{false, true} {
			opt := patient
			opt.ConnsMax = connsMax
			opt.Once = once
			t.Run(fmt.Sprintf("ConnsMax=%d,Once=%v", connsMax, once), func(t *testing.T) { test(t, opt) })
		}
	}
}

func TestLockGrantedLateIsReleasedWhileOtherCallsRun(t *testing.T) {
	forEachPool(t, func(t *testing.T, opt Options) {
		peer := startLockPeer(t, newPeerStore())
		c := dialPeers(t, opt, peer.peerNode)
		late := peer.abandon(c)
		empty := peer.abandon(c)

		// With a pool of one connection, this write occupies the pool while the client releases the late lock.
		write := start(func() error { return c.Put(t.Context(), "k", nil) })
		written := peer.next("SET")
		empty <- notHeld
		late <- granted
		peer.next("DELIFEQ") <- "-BUSY a script is running\r\n"
		release := peer.next("DELIFEQ")

		written <- extended
		if _, err := c.Get(t.Context(), "k"); errors.Join(err, <-write) != nil {
			t.Errorf("a call fails beside the release: %v", err)
		}
		release <- released
		awaitNoAbandoned(t, c)
		if n := len(peer.requests["DELIFEQ"]) + len(peer.requests["LOCK"]); n != 0 {
			t.Errorf("the client has sent %d further commands", n)
		}
	})
}

func TestLockGrantedAfterTheDeadlineIsReleased(t *testing.T) {
	t.Parallel()
	peer := startLockPeer(t, newPeerStore())
	c := dialPeers(t, patient, peer.peerNode)

	// On a busy machine, a deadline can pass before anything is sent.
	var err error
	for limit := 20 * time.Millisecond; !isUncertain(err); limit *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		_, err = c.Lock(ctx, "lock", time.Hour)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want the missed deadline", err)
		}
	}

	peer.next("LOCK") <- granted
	peer.next("DELIFEQ") <- released
	awaitNoAbandoned(t, c)
}

func TestLockGrantedDuringCancellationIsReturnedOrReleased(t *testing.T) {
	var cancel atomic.Value
	var grants, releases atomic.Int32
	peer := startPeer(t, newPeerStore(), func(name string) string {
		switch name {
		case "LOCK":
			grants.Add(1)
			go cancel.Load().(context.CancelFunc)()
			return granted
		case "DELIFEQ":
			releases.Add(1)
			return released
		}
		return ""
	})
	c := dialPeers(t, patient, peer)

	var returned int32
	for range 200 {
		ctx, stop := context.WithCancel(t.Context())
		cancel.Store(stop)
		if _, err := c.Lock(ctx, "lock", time.Hour); err == nil {
			returned++
		}
	}
	awaitNoAbandoned(t, c)
	if grants.Load() != 200 || returned+releases.Load() != 200 {
		t.Errorf("of %d tokens, %d were returned and %d released", grants.Load(), returned, releases.Load())
	}
}

func TestAbandonedAttemptsAreBounded(t *testing.T) {
	opt := patient
	opt.ConnsMax = 1
	peer := startLockPeer(t, newPeerStore())
	c := dialPeers(t, opt, peer.peerNode)
	connections := func() int {
		settledNode(t, c)
		c.pool.mu.Lock()
		defer c.pool.mu.Unlock()
		return len(c.pool.mu.inUse) + len(c.pool.mu.idle)
	}

	var replies []chan<- string
	for range abandonedMin + 20 {
		replies = append(replies, peer.abandon(c))
	}
	if n := connections(); n != abandonedMin {
		t.Errorf("%d connections are open, want %d", n, abandonedMin)
	}

	for _, reply := range replies {
		reply <- notHeld
	}
	awaitNoAbandoned(t, c)
	if n := connections(); n > opt.ConnsMax {
		t.Errorf("%d connections stay open", n)
	}
}

func TestNewCallersBlockBrieflyBehindAbandonedAttempts(t *testing.T) {
	peer := startLockPeer(t, newPeerStore())
	c := dialPeers(t, patient, peer.peerNode)
	if slice := c.lockSlice(0); slice != 2*time.Second {
		t.Fatalf("without abandoned attempts, a caller blocks for %v", slice)
	}

	peer.abandon(c)
	if fresh, old := c.lockSlice(0), c.lockSlice(sliceMax); fresh != 50*time.Millisecond || old != 2*time.Second {
		t.Errorf("a new caller blocks for %v, and a patient one for %v", fresh, old)
	}
}

func TestCloseEndsAbandonedAttempts(t *testing.T) {
	peer := startLockPeer(t, newPeerStore())
	c := dialPeers(t, Options{Timeout: time.Hour, DialTimeout: time.Hour}, peer.peerNode)
	peer.abandon(c)
	peer.abandon(c) <- granted
	peer.next("DELIFEQ")

	c.Close()
	awaitNoAbandoned(t, c)
}

func TestLockCallsWithShortDeadlinesLeaveAPausedNode(t *testing.T) {
	t.Parallel()
	first, isPaused := startPausable(t, newPeerStore())
	c := dialPeers(t, Options{Timeout: time.Hour, DialTimeout: testQuiet}, first, first)
	c.quiet = time.Hour
	c.pool.mu.idle[0].lastUsed = time.Now().Add(time.Hour) // Skip the health check of the idle connection.
	isPaused.Store(true)

	ctx, cancel := context.WithCancel(t.Context())
	result := start(func() error {
		_, err := c.Lock(ctx, "lock", time.Hour)
		return err
	})
	eventually(t, "the attempt has a connection", func() bool {
		c.pool.mu.Lock()
		defer c.pool.mu.Unlock()
		return len(c.pool.mu.inUse) == 1
	})
	cancel()

	if wasSent := isUncertain(<-result); wasSent && settledNode(t, c) != 1 {
		t.Error("the client stays at the paused node")
	}
}

func TestExtendAndReleaseLeaveAPausedNode(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(*Lock) error{
		"SET":     func(l *Lock) error { return l.Extend(t.Context(), time.Hour) },
		"DELIFEQ": func(l *Lock) error { return l.Release(t.Context()) },
	} {
		first, _ := startHolding(t, name)
		second := startPeer(t, newPeerStore(), func(name string) string {
			return map[string]string{"DELIFEQ": released}[name]
		})
		c := dialPeers(t, patient, first, second)
		c.quiet = testQuiet

		if err := call(c.newLock("lock", 7)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLongerExtensionAfterAnUnansweredOneIsUncertain(t *testing.T) {
	forEachPool(t, func(t *testing.T, opt Options) {
		peer := startLockPeer(t, newPeerStore())
		lock := dialPeers(t, opt, peer.peerNode).newLock("lock", 7)
		extend := func(ttl time.Duration, replies ...string) error {
			result := start(func() error { return lock.Extend(t.Context(), ttl) })
			for _, reply := range replies {
				peer.next("SET") <- reply
			}
			return <-result
		}
		want := func(wantsUncertain bool, ttl time.Duration, replies ...string) {
			t.Helper()
			if err := extend(ttl, replies...); isUncertain(err) != wantsUncertain || !wantsUncertain && err != nil {
				t.Errorf("an extension by %v returns %v", ttl, err)
			}
		}

		// A refused extension can never be applied later. With ONCE, an earlier attempt of an answered call cannot be
		// applied later either.
		if err := extend(time.Second, "-OOM full\r\n"); !hasCode(err, "OOM") {
			t.Errorf("got %v, want OOM", err)
		}
		want(false, time.Hour, "close", extended)
		want(!opt.Once, 2*time.Hour, extended)

		ctx, cancel := context.WithCancel(t.Context())
		cancelled := start(func() error { return lock.Extend(ctx, time.Minute) })
		peer.next("SET")
		concurrent := start(func() error { return lock.Extend(t.Context(), time.Hour) })
		cancel()
		peer.next("SET") <- extended
		if first, second := <-cancelled, <-concurrent; !isUncertain(first) || !isUncertain(second) {
			t.Errorf("concurrent extensions return %v and %v", first, second)
		}

		want(false, time.Minute, extended)
		want(false, time.Second, extended)
		want(true, time.Minute+time.Millisecond, extended)
		if err := extend(time.Hour, notHeld); err != ErrLockLost {
			t.Errorf("got %v, want the lost lock", err)
		}
	})
}

func TestConcurrentExtensionsSucceed(t *testing.T) {
	forEachPool(t, func(t *testing.T, opt Options) {
		lock := dialPeers(t, opt, startPeer(t, newPeerStore(), nil)).newLock("lock", 7)
		var calls sync.WaitGroup
		for i := range time.Duration(20) {
			calls.Go(func() {
				if err := lock.Extend(t.Context(), (i+1)*time.Minute); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
	})
}
