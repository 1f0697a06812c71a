//go:build integration

package acceptance

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// By default, rueidis caches the values that it reads (client-side caching in OPTIN mode). It relies on the server to
// invalidate them after every write, including writes through other nodes.
func testRueidisCaches(t *testing.T, c *harness.Cluster) {
	ctx := t.Context()
	for _, n := range c.Nodes {
		client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{n.Addr()}})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		get := func(key string) (string, bool) {
			t.Helper()
			r := client.DoCache(ctx, client.B().Get().Key(key).Cache(), time.Minute)
			v, err := r.ToString()
			if err != nil && !rueidis.IsRedisNil(err) {
				t.Fatal(err)
			}
			return v, r.IsCacheHit()
		}
		for i, w := range c.Nodes {
			key := fmt.Sprint(n.Name, ":", i)
			do(t, w, "SET", key, "first")
			if v, hit := get(key); v != "first" || hit {
				t.Fatalf("%s: %q, hit %v", key, v, hit)
			}
			if v, hit := get(key); v != "first" || !hit {
				t.Errorf("%s again: %q, hit %v, want a hit", key, v, hit)
			}
			for _, change := range [][]string{{"SET", key, "second"}, {"PEXPIRE", key, "1"}, {"SET", key, "third"}, {"FLUSHALL"}} {
				do(t, w, change...)
				want := change[len(change)-1]
				if len(change) < 3 || change[0] == "PEXPIRE" {
					want = ""
				}
				until(t, ctx, fmt.Sprintf("%s at %s, read at %s", change, w.Name, n.Name), func() bool { v, _ := get(key); return v == want })
			}
		}
	}
}

// until polls ok until it returns true, and fails the test after a timeout.
func until(t *testing.T, ctx context.Context, what string, ok func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, harness.WaitMax)
	defer cancel()
	for !ok() {
		select {
		case <-ctx.Done():
			t.Fatalf("waited in vain: %s", what)
		case <-time.After(time.Millisecond):
		}
	}
}
