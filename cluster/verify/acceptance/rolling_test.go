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

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// The nodes restart one at a time while go-redis writes with retries disabled. The client must see no error, both with
// RESP3, where it receives MOVING notifications, and with RESP2.
func TestRollingRestartCausesNoClientErrors(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	// The dialer imitates a DNS name for all nodes. It tries the requested address first, and then every node.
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
	// Wait for every writer's first reply, because a shutdown may break a connection that has not yet carried a
	// request.
	begun.Wait()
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
