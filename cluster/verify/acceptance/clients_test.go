//go:build integration

package acceptance

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// The subtests of the client libraries share one cluster, because none of them injects a fault.
func TestClientLibraries(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	c.Run(t, "GoRedis", testGoRedis)
	c.Run(t, "Rueidis", testRueidis)
	c.Run(t, "RueidisCaches", testRueidisCaches)
}

func TestGoRedisOverTLS(t *testing.T) {
	t.Parallel()
	ca, port := newAuthority(t), strconv.Itoa(harness.FreePort(t))
	cert, key := ca.issue("server")
	harness.Start(t, 1, "--tls-port", port, "--tls-ca-cert-file", ca.file, "--tls-cert-file", cert,
		"--tls-key-file", key)
	db := redis.NewClient(&redis.Options{
		Addr: "127.0.0.1:" + port, TLSConfig: ca.client("fox"), ReadTimeout: harness.WaitMax,
	})
	defer db.Close()
	big := strings.Repeat("fox\r\n\x00", 1<<18)
	if err := db.Set(t.Context(), "big", big, 0).Err(); err != nil {
		t.Fatal(err)
	}
	if got, err := db.Get(t.Context(), "big").Result(); err != nil || got != big {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

// eachNode runs the smoke test of a client library against the leader and against a follower. The smoke tests for other
// languages are in bench/smoke.
func eachNode(t *testing.T, c *harness.Cluster, smoke func(t *testing.T, addr string)) {
	t.Helper()
	t.Run("leader", func(t *testing.T) { smoke(t, c.Leader().Addr()) })
	t.Run("follower", func(t *testing.T) { smoke(t, c.Followers()[0].Addr()) })
}

func testGoRedis(t *testing.T, c *harness.Cluster) {
	eachNode(t, c, func(t *testing.T, addr string) {
		rdb := redis.NewClient(&redis.Options{Addr: addr})
		defer rdb.Close()
		ctx := t.Context()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(rdb.FlushDB(ctx).Err())
		must(rdb.Set(ctx, "a", "1", time.Minute).Err())
		if v, err := rdb.Get(ctx, "a").Result(); v != "1" || err != nil {
			t.Errorf("GET: %q, %v", v, err)
		}
		if n, err := rdb.Del(ctx, "a", "b").Result(); n != 1 || err != nil {
			t.Errorf("DEL: %d, %v", n, err)
		}
		if _, err := rdb.Get(ctx, "a").Result(); !errors.Is(err, redis.Nil) {
			t.Errorf("GET of nothing: %v", err)
		}

		want := map[string]bool{}
		cmds, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i := range 500 {
				key := fmt.Sprint("key:", i)
				want[key] = true
				p.Set(ctx, key, i, 0)
			}
			return nil
		})
		if err != nil || len(cmds) != 500 {
			t.Fatalf("pipeline: %d, %v", len(cmds), err)
		}
		got := map[string]bool{}
		it := rdb.Scan(ctx, 0, "key:*", 50).Iterator()
		for key := range it.Vals(ctx) {
			got[key] = true
		}
		if err := it.Err(); err != nil || !maps.Equal(got, want) {
			t.Errorf("SCAN: %d keys, %v", len(got), err)
		}

		must(rdb.Watch(ctx, func(tx *redis.Tx) error {
			n, err := tx.Get(ctx, "n").Int()
			if err != nil && !errors.Is(err, redis.Nil) {
				return err
			}
			_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Set(ctx, "n", n+1, 0)
				p.Incr(ctx, "n")
				return nil
			})
			return err
		}, "n"))
		if n, err := rdb.Get(ctx, "n").Int(); n != 2 || err != nil {
			t.Errorf("after WATCH and MULTI: %d, %v", n, err)
		}
		err = rdb.Watch(ctx, func(tx *redis.Tx) error {
			if err := rdb.Set(ctx, "n", 9, 0).Err(); err != nil {
				return err
			}
			_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Incr(ctx, "n").Err() })
			return err
		}, "n")
		if !errors.Is(err, redis.TxFailedErr) {
			t.Errorf("a watched key that changed: %v", err)
		}
	})
}

func testRueidis(t *testing.T, c *harness.Cluster) {
	eachNode(t, c, func(t *testing.T, addr string) {
		c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx := t.Context()
		if err := c.Do(ctx, c.B().Flushdb().Build()).Error(); err != nil {
			t.Fatal(err)
		}
		if err := c.Do(ctx, c.B().Set().Key("a").Value("1").Build()).Error(); err != nil {
			t.Fatal(err)
		}
		if v, err := c.Do(ctx, c.B().Get().Key("a").Build()).ToString(); v != "1" || err != nil {
			t.Errorf("GET: %q, %v", v, err)
		}
		if n, err := c.Do(ctx, c.B().Del().Key("a", "b").Build()).AsInt64(); n != 1 || err != nil {
			t.Errorf("DEL: %d, %v", n, err)
		}
		if err := c.Do(ctx, c.B().Get().Key("a").Build()).Error(); !rueidis.IsRedisNil(err) {
			t.Errorf("GET of nothing: %v", err)
		}
		var sets rueidis.Commands
		var want []string
		for i := range 500 {
			key := fmt.Sprintf("key:%03d", i)
			want = append(want, key)
			sets = append(sets, c.B().Set().Key(key).Value("x").Build())
		}
		for _, r := range c.DoMulti(ctx, sets...) {
			if err := r.Error(); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		for cursor := uint64(0); ; {
			e, err := c.Do(ctx, c.B().Scan().Cursor(cursor).Match("key:*").Count(50).Build()).AsScanEntry()
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, e.Elements...)
			if cursor = e.Cursor; cursor == 0 {
				break
			}
		}
		slices.Sort(got)
		if got = slices.Compact(got); !slices.Equal(got, want) {
			t.Errorf("SCAN: %d keys", len(got))
		}
		err = c.Dedicated(func(d rueidis.DedicatedClient) error {
			if err := d.Do(ctx, d.B().Watch().Key("n").Build()).Error(); err != nil {
				return err
			}
			r := d.DoMulti(ctx, d.B().Multi().Build(), d.B().Incr().Key("n").Build(), d.B().Incr().Key("n").Build(), d.B().Exec().Build())
			n, err := r[3].AsIntSlice()
			if err == nil && !slices.Equal(n, []int64{1, 2}) {
				err = fmt.Errorf("EXEC answers %v", n)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// Cluster-mode clients and Sentinel clients must find the leader, and then the new leader after the old one is killed.
// No acknowledged write may be lost.
func TestClusterAndSentinelClientsFollowFailover(t *testing.T) {
	t.Parallel()
	c, addr := harness.Start(t, 0), ""
	var sentinels []string
	for range 3 {
		port, sentinel := fmt.Sprint(harness.FreePort(t)), fmt.Sprint(harness.FreePort(t))
		c.Add("--cluster-client-port", port, "--sentinel-port", sentinel)
		addr, sentinels = "127.0.0.1:"+port, append(sentinels, "127.0.0.1:"+sentinel)
	}
	c.WaitVoters(3)
	goRedis := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
	defer goRedis.Close()
	ru, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
	if err != nil {
		t.Fatal(err)
	}
	defer ru.Close()
	failover := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels})
	defer failover.Close()
	ctx := t.Context()
	clients := map[string]func(key string) error{
		"sentinel": func(key string) error { return failover.Set(ctx, key, "1", 0).Err() },
		"go-redis": func(key string) error {
			err := goRedis.Set(ctx, key, "1", 0).Err()
			if err != nil {
				goRedis.ReloadState(ctx) // Otherwise go-redis would reload the slot map only every ten seconds.
			}
			return err
		},
		"rueidis": func(key string) error { return ru.Do(ctx, ru.B().Set().Key(key).Value("1").Build()).Error() },
	}
	const keys = 300
	var half, all sync.WaitGroup
	for name, set := range clients {
		half.Add(1)
		all.Go(func() {
			for i := range keys {
				if i == keys/2 {
					half.Done()
				}
				// The cluster-mode clients leave retries to the application, so the test retries here.
				for key, err := fmt.Sprint(name, i), errors.New(""); err != nil && ctx.Err() == nil; {
					err = set(key)
					if err != nil && !errors.As(err, new(*net.OpError)) && !errors.Is(err, io.EOF) && !strings.HasPrefix(err.Error(), "UNCERTAIN") {
						t.Errorf("%s: %v", key, err)
					}
				}
			}
		})
	}
	half.Wait()
	c.Leader().Kill()
	all.Wait()
	if n, err := goRedis.DBSize(ctx).Result(); n != int64(keys*len(clients)) || err != nil {
		t.Errorf("%d keys, %v", n, err)
	}
}

// The cluster-mode client is given only the address of a node in shard 2. It must discover shard 1, which has database
// 0.
func TestClusterClientDiscoversShardOfDatabase0(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 0)
	var addrs []string
	for i := range 4 {
		port := strconv.Itoa(harness.FreePort(t))
		c.Add("--shard", strconv.Itoa(1+i/3), "--cluster-client-port", port)
		addrs = append(addrs, "127.0.0.1:"+port)
	}
	db := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs[3:]})
	defer db.Close()
	for i := range 50 {
		key := fmt.Sprint("key", i)
		if err := db.Set(t.Context(), key, i, 0).Err(); err != nil {
			t.Fatal(err)
		}
		if got, err := db.Get(t.Context(), key).Int(); got != i || err != nil {
			t.Fatalf("%s: %d, %v", key, got, err)
		}
	}
	first, err := db.MasterForKey(t.Context(), "key")
	if err != nil || first.Options().Addr == addrs[3] {
		t.Errorf("it went to %v, %v", first, err)
	}
}
