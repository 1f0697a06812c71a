//go:build integration

package acceptance

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
)

// All nodes are restarted, one after the other, while go-redis writes: with its defaults it sees no error, whether
// it listens for MOVING (RESP3) or not.
func TestRollingRestartCausesNoClientErrors(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	// Behind a name, each node is tried, the one asked for first.
	dial := func(ctx context.Context, network, addr string) (nc net.Conn, err error) {
		addrs := []string{addr}
		for _, n := range c.Nodes {
			addrs = append(addrs, n.Addr())
		}
		for _, addr := range addrs {
			var d net.Dialer
			if nc, err = d.DialContext(ctx, network, addr); err == nil {
				return nc, nil
			}
		}
		return nil, err
	}
	var writers, begun sync.WaitGroup
	var stop atomic.Bool
	var acked [2][4]int
	clients := map[int]*redis.Client{}
	for i, protocol := range []int{2, 3} {
		rdb := redis.NewClient(&redis.Options{Addr: c.Nodes[i].Addr(), Protocol: protocol, Dialer: dial, MaxRetries: -1})
		defer rdb.Close()
		clients[protocol] = rdb
		for w := range acked[i] {
			begun.Add(1)
			hasBegun := sync.OnceFunc(begun.Done)
			writers.Go(func() {
				defer hasBegun()
				key := fmt.Sprintf("resp%d:%d", protocol, w)
				for !stop.Load() {
					if err := rdb.Set(t.Context(), key, acked[i][w]+1, 0).Err(); err != nil {
						t.Errorf("%s: after %d writes: %v", key, acked[i][w], err)
						return
					}
					acked[i][w]++
					hasBegun()
				}
			})
		}
	}
	begun.Wait() // a connection that no request has come on yet can break
	for _, n := range c.Nodes {
		began := time.Now()
		if err := n.Stop(); err != nil {
			t.Errorf("SIGTERM: %v", err)
		}
		t.Logf("%s stopped in %v", n.Name, time.Since(began))
		n.Start()
		n.WaitReady()
	}
	stop.Store(true)
	writers.Wait()
	for i, protocol := range []int{2, 3} {
		for w, want := range acked[i] {
			key := fmt.Sprintf("resp%d:%d", protocol, w)
			if got, err := clients[protocol].Get(t.Context(), key).Result(); err != nil || got != strconv.Itoa(want) {
				t.Errorf("%s is %q, %v after %d writes", key, got, err, want)
			}
		}
	}
}
