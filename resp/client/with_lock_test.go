package client

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

var errWork = errors.New("the work has failed")

// failWhenStopped is a function for WithLock that runs until its context ends, and then returns errWork.
func failWhenStopped(ctx context.Context, _ int64) error {
	<-ctx.Done()
	return errWork
}

// dueRenewal returns a renewal that is due to extend its lock now. The lock has 30 minutes left, so it cannot expire on
// a busy machine.
func dueRenewal(c *Client) *renewal {
	lock := c.newLock("lock", 7)
	lock.slots = c.pool.renewing
	return &renewal{lock: lock, ttl: time.Hour, began: time.Now().Add(-30 * time.Minute)}
}

func TestWithLockReleasesHoweverWorkEnds(t *testing.T) {
	for name, test := range map[string]struct {
		end       func() error
		wantErr   error
		wantPanic any
	}{
		"success": {end: func() error { return nil }},
		"error":   {end: func() error { return errWork }, wantErr: errWork},
		"panic":   {end: func() error { panic(errWork) }, wantPanic: errWork},
		"Goexit":  {end: func() error { runtime.Goexit(); return errWork }},
	} {
		peer := startLockPeer(t, newPeerStore())
		c := dialPeers(t, patient, peer.peerNode)
		contexts := make(chan context.Context, 1)
		panicked := make(chan any)
		var err error
		go func() {
			defer func() { panicked <- recover() }()
			err = c.WithLock(t.Context(), "lock", time.Hour, func(ctx context.Context, token int64) error {
				if token != 7 || ctx.Err() != nil {
					t.Errorf("%s: work gets the token %d, and a context with the error %v", name, token, ctx.Err())
				}
				contexts <- ctx
				return test.end()
			})
		}()

		peer.next("LOCK") <- granted
		release := peer.next("DELIFEQ")
		if (<-contexts).Err() == nil {
			t.Errorf("%s: the context of work is live during the release", name)
		}
		release <- "-ERR the release fails\r\n"
		if got := <-panicked; got != test.wantPanic || err != test.wantErr {
			t.Errorf("%s: got the panic %v and the error %v", name, got, err)
		}
	}
}

func TestWithLockLimitsTheReleaseToTheTimeout(t *testing.T) {
	peer := startLockPeer(t, newPeerStore())
	c := dialPeers(t, patient, peer.peerNode)
	result := start(func() error {
		return c.WithLock(t.Context(), "lock", time.Hour, func(context.Context, int64) error {
			c.opt.Timeout = 20 * time.Millisecond
			return nil
		})
	})

	peer.next("LOCK") <- granted
	if err := <-result; err != nil {
		t.Error(err)
	}
}

func TestWithLockStartsNoWorkWithoutASafeLock(t *testing.T) {
	peer := startPeer(t, newPeerStore(), func(name string) string { return map[string]string{"LOCK": granted}[name] })
	c := dialPeers(t, patient, peer)
	for _, ttl := range []time.Duration{-time.Second, 0, time.Nanosecond, time.Millisecond} {
		err := c.WithLock(t.Context(), "lock", ttl, func(context.Context, int64) error { return errWork })
		if err == nil || errors.Is(err, errWork) || errors.Is(err, ErrLockLost) != (ttl > 0) {
			t.Errorf("the time to live %v gives %v", ttl, err)
		}
	}
}

func TestWithLockExtendsFirstAfterALongWait(t *testing.T) {
	t.Parallel()
	const ttl = 300 * time.Millisecond
	peer := startPeer(t, newPeerStore(), func(name string) string {
		if name == "LOCK" {
			time.Sleep(ttl / 2)
		}
		return map[string]string{"LOCK": granted, "SET": notHeld}[name]
	})

	err := dialPeers(t, patient, peer).WithLock(t.Context(), "lock", ttl, failWhenStopped)
	if !errors.Is(err, ErrLockLost) || errors.Is(err, errWork) {
		t.Errorf("got %v, want a lost lock and no work", err)
	}
}

func TestRenewalOutlastsFailuresAndItsCaller(t *testing.T) {
	t.Parallel()
	forEachPool(t, func(t *testing.T, opt Options) {
		peer := startLockPeer(t, newPeerStore())
		c := dialPeers(t, opt, peer.peerNode)
		r := dueRenewal(c)
		for range cap(c.pool.ordinary) { // Occupy the whole pool, as the lock holder's own calls could.
			c.pool.ordinary <- struct{}{}
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		finish := make(chan struct{})
		result := start(func() error {
			return r.during(ctx, func(ctx context.Context, _ int64) error {
				<-finish
				return context.Cause(ctx)
			})
		})

		peer.next("SET") <- "-OOM full\r\n"
		last := peer.next("SET")
		arrived := time.Now()
		last <- extended
		eventually(t, "the extension has ended", func() bool { return len(r.lock.extending) == 0 })
		close(finish)
		if err := <-result; err != context.Canceled {
			t.Errorf("got %v, want only the result of the work", err)
		}
		if early := arrived.Sub(r.began); early < 0 || early > 10*time.Minute {
			t.Errorf("the time to live counts from %v before the extension arrived", early)
		}
	})
}

// If the extensions of many locks ran one at a time, they could take longer than the locks' TTL.
func TestRenewalsRunConcurrentlyDespiteConnsMax(t *testing.T) {
	peer := startLockPeer(t, newPeerStore())
	opt := patient
	opt.ConnsMax = 1
	c := dialPeers(t, opt, peer.peerNode)

	var results []<-chan error
	var replies []chan<- string
	for range ordinaryCallsMax {
		results = append(results, start(func() error { return dueRenewal(c).try(t.Context()) }))
		replies = append(replies, peer.next("SET"))
	}

	for i, reply := range replies {
		reply <- extended
		if err := <-results[i]; err != nil {
			t.Error(err)
		}
	}
}

func TestLostLockAndCloseEndTheWorkAtOnce(t *testing.T) {
	for name, lose := range map[string]func(*Client, chan<- string){
		"deleted":          func(_ *Client, reply chan<- string) { reply <- notHeld },
		"replaced":         func(_ *Client, reply chan<- string) { reply <- "-WRONGTYPE no string\r\n" },
		"closed in a call": func(c *Client, _ chan<- string) { c.Close() },
		"closed in a pause": func(c *Client, reply chan<- string) {
			reply <- extended
			time.AfterFunc(100*time.Millisecond, c.Close)
		},
	} {
		peer := startLockPeer(t, newPeerStore())
		c := dialPeers(t, patient, peer.peerNode)
		result := start(func() error {
			return dueRenewal(c).during(t.Context(), func(ctx context.Context, _ int64) error {
				<-ctx.Done()
				if cause := context.Cause(ctx); !errors.Is(cause, ErrLockLost) {
					t.Errorf("%s: the context ends with %v", name, cause)
				}
				return errWork
			})
		})

		lose(c, peer.next("SET"))
		if err := <-result; !errors.Is(err, ErrLockLost) || !errors.Is(err, errWork) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestWorkEndsWhenNoNodeReplies(t *testing.T) {
	peer := startLockPeer(t, newPeerStore())
	r := dueRenewal(dialPeers(t, patient, peer.peerNode))
	r.began = time.Now().Add(-54*time.Minute + 50*time.Millisecond)

	if err := r.during(t.Context(), failWhenStopped); !errors.Is(err, ErrLockLost) || !errors.Is(err, errWork) {
		t.Errorf("got %v", err)
	}
}

//ci:quiet
func TestWorkEndsBeforeTheLockExpires(t *testing.T) {
	tier.Slow(t)
	const ttl = 4 * time.Second
	peer := startLockPeer(t, newPeerStore())
	c := dialPeers(t, Options{Timeout: time.Second}, peer.peerNode)
	ended := make(chan time.Time, 1)
	result := start(func() error {
		return c.WithLock(t.Context(), "lock", ttl, func(ctx context.Context, _ int64) error {
			<-ctx.Done()
			ended <- time.Now()
			return nil
		})
	})

	// The first extension gets no reply. The second is applied, but its reply is slow, and no later extension is
	// answered.
	peer.next("LOCK") <- granted
	peer.next("SET")
	reply := peer.next("SET")
	expiry := time.Now().Add(ttl)
	time.Sleep(ttl / 8)
	reply <- extended

	if left := expiry.Sub(<-ended); left < ttl/20 || left > ttl/5 {
		t.Errorf("the work ends %v before the lock expires", left)
	}
	if err := <-result; !errors.Is(err, ErrLockLost) {
		t.Errorf("got %v", err)
	}
}
