package hostnames

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// resolverTimeout is how long a resolver waits for one silent name server.
const resolverTimeout = 5 * time.Second

const (
	timedOut = "dial tcp: lookup fox: i/o timeout"
	unknown  = "dial tcp: lookup fox: no such host"
)

var (
	errSilent = &net.DNSError{Name: "fox", Err: "i/o timeout", IsTimeout: true}
	errDenied = &net.DNSError{Name: "fox", Err: "no such host", IsNotFound: true}
)

// world is a simulated resolver and network in virtual time. Its addresses are words that determine how a dial to them
// ends.
type world struct {
	t     *testing.T
	names *cache

	mu      sync.Mutex
	reply   func() ([]string, error)
	lookups int
}

func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t}
		w.names = newCache(func(string) ([]string, error) {
			w.mu.Lock()
			w.lookups++
			reply := w.reply
			w.mu.Unlock()
			return reply()
		})
		test(w)
		time.Sleep(time.Minute) // Let the last lookup finish.
	})
}

func (w *world) replyAfter(delay time.Duration, err error, ips ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reply = func() ([]string, error) {
		time.Sleep(delay)
		return ips, err
	}
}

type connTo struct {
	net.Conn
	addr string
}

func dialWord(ctx context.Context, _, addr string) (net.Conn, error) {
	switch {
	case strings.HasPrefix(addr, "silent"):
		<-ctx.Done()
		return nil, ctx.Err()
	case strings.HasPrefix(addr, "refused"):
		return nil, fmt.Errorf("%s%.0w", addr, syscall.ECONNREFUSED)
	case strings.HasPrefix(addr, "unrouted"):
		return nil, fmt.Errorf("%s%.0w", addr, syscall.ENETUNREACH)
	case strings.HasPrefix(addr, "down"):
		return nil, fmt.Errorf("%s%.0w", addr, syscall.EHOSTUNREACH)
	}
	return connTo{addr: addr}, nil
}

// expect dials with a timeout of one second, and checks the elapsed time and the address that was reached, or else the
// error.
func (w *world) expect(fallback Fallback, want string, wantTime time.Duration) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(Allow(w.t.Context(), fallback), time.Second)
	defer cancel()

	began := time.Now()
	var got string
	if conn, err := dialThrough(ctx, w.names, dialWord, "tcp", "fox:1"); err != nil {
		got = err.Error()
	} else {
		got = conn.(connTo).addr
	}
	if took := time.Since(began); got != want || took != wantTime {
		w.t.Errorf("got %q after %v, want %q after %v", got, took, want, wantTime)
	}
}

func TestSlowLookupOutlastsItsDial(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replyAfter(resolverTimeout, nil, "old")
		w.expect(WithoutAnswer, timedOut, time.Second)
		w.expect(WithoutAnswer, timedOut, time.Second)
		time.Sleep(resolverTimeout)

		w.replyAfter(resolverTimeout, nil, "new")
		w.expect(WithoutAnswer, "old:1", lookupPatience)
		w.expect(WithoutAnswer, "old:1", 0)
		time.Sleep(resolverTimeout)
		w.expect(WithoutAnswer, "new:1", lookupPatience)

		synctest.Wait()
		if w.lookups != 3 {
			w.t.Errorf("five dials have made %d lookups, want 3", w.lookups)
		}
	})
}

func TestLastKnownAddressOutlastsAllNameServers(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replyAfter(0, nil, "old")
		w.expect(WithoutAnswer, "old:1", 0)

		w.replyAfter(4*resolverTimeout, errSilent)
		for range 3 {
			w.expect(WithoutAnswer, "old:1", lookupPatience)
			time.Sleep(24 * time.Hour)
		}
		w.expect(never, "fox:1", 0)

		w.replyAfter(time.Millisecond, nil, "new")
		w.expect(WithoutAnswer, "new:1", time.Millisecond)
	})
}

func TestDeniedNameLeadsOnlyToAuthenticatedHosts(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replyAfter(0, errDenied)
		w.expect(WithoutAddress, unknown, 0)

		for ip, want := range map[string]string{"old": "old:1", "refused": unknown} {
			w.replyAfter(0, nil, ip)
			w.expect(WithoutAnswer, ip+":1", 0)
			w.replyAfter(0, errDenied)
			w.expect(WithoutAnswer, unknown, 0)
			w.expect(WithoutAddress, want, 0)
		}
	})
}

// DNS reports that the name does not exist, and a later lookup fails without an answer. The host may have returned
// meanwhile, so the caller must no longer be told that it is absent.
func TestFailedLookupSupersedesAnEarlierNotFound(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replyAfter(0, nil, "old")
		w.expect(WithoutAnswer, "old:1", 0)
		w.replyAfter(0, errDenied)
		w.expect(WithoutAnswer, unknown, 0)

		w.replyAfter(0, errSilent)
		w.expect(WithoutAnswer, asDialError(errSilent).Error(), 0)
		w.expect(WithoutAddress, "old:1", 0)
	})
}

func TestDialTriesEveryAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, test := range []struct {
			ips, want string
			time      time.Duration
		}{
			{"first second", "first:1", 0},
			{"refused second", "second:1", 0},
			{"silent second", "second:1", headStartMax},
			{"silent silent silent silent fifth", "fifth:1", 800 * time.Millisecond},
			{"refused-first refused-second", "refused-first:1", 0},
			{"silent refused", context.DeadlineExceeded.Error(), time.Second},
			{"refused silent", context.DeadlineExceeded.Error(), time.Second},
			{"refused down", "down:1", 0},
			{"refused unrouted", "refused:1", 0},
			{"unrouted refused", "refused:1", 0},
			{"unrouted", "unrouted:1", 0},
		} {
			w.replyAfter(0, nil, strings.Fields(test.ips)...)
			w.expect(WithoutAnswer, test.want, test.time)
		}
	})
}

func TestLostRouteToTheUsedAddressMayHideAServer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replyAfter(0, nil, "refused", "unrouted")
		withRoute := func(ctx context.Context, network, addr string) (net.Conn, error) {
			return dialWord(ctx, network, strings.TrimPrefix(addr, "un"))
		}
		if _, err := dialThrough(Allow(w.t.Context(), WithoutAnswer), w.names, withRoute, "tcp", "fox:1"); err != nil {
			w.t.Fatal(err)
		}
		w.expect(WithoutAnswer, "unrouted:1", 0)
	})
}

func TestRememberedHostsAreBounded(t *testing.T) {
	names := newCache(func(string) ([]string, error) { return []string{"any"}, nil })
	for i := range hostsMax + 1 {
		if err := names.run(strconv.Itoa(i)); err != nil || len(names.answers) > hostsMax {
			t.Fatalf("%d hosts are remembered, and the error is %v", len(names.answers), err)
		}
	}
}
