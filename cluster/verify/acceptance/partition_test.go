//go:build integration

package acceptance

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// Database 0 is partitioned by hash slot, and half of the slots move to another shard, while clients read and write.
// Both a plain client and a cluster-mode client must find all keys.
func TestPartitioningKeepsAllKeysReachable(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 0)
	var ports []string
	for i := range 2 {
		ports = append(ports, "127.0.0.1:"+strconv.Itoa(harness.FreePort(t)))
		c.Add("--shard", strconv.Itoa(1+i), "--cluster-client-port", strings.TrimPrefix(ports[i], "127.0.0.1:"))
	}
	plain := redis.NewClient(&redis.Options{Addr: c.Nodes[1].Addr()})
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: ports})
	defer plain.Close()
	defer cluster.Close()
	var writers sync.WaitGroup
	counts, ctx := make([]int, 2), t.Context()
	writing, stop := context.WithCancel(ctx)
	for i, db := range []redis.Cmdable{plain, cluster} {
		writers.Go(func() {
			for ; writing.Err() == nil; counts[i]++ {
				key := fmt.Sprint("key:", i, ":", counts[i])
				if err := db.Set(ctx, key, key, 0).Err(); err != nil {
					t.Errorf("%s: %v", key, err)
					return
				}
				if got, err := db.Get(ctx, key).Result(); got != key {
					t.Errorf("%s: %q, %v", key, got, err)
					return
				}
			}
		})
	}
	if got := do(t, c.Nodes[1], "FOXTAIL", "BALANCE", "CUT"); strings.HasPrefix(got, "ERR") {
		t.Fatal(got)
	}
	within(t, harness.ManyCommitsMax, "the parts have moved", func() error {
		v, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "SHARDS")
		for _, shard := range v.Elems {
			if len(shard.Field("moves").Elems) > 0 {
				err = errors.New(shard.Field("moves").Elems[0].Str)
			}
		}
		return err
	})
	stop()
	writers.Wait()
	all, sum, found := int64(counts[0]+counts[1]), int64(0), int64(0)
	for _, addr := range ports {
		n, err := harness.Ask(addr, "DBSIZE")
		if err != nil || n.Int == 0 {
			t.Errorf("%s has %v keys, %v", addr, n, err)
		}
		sum += n.Int
	}
	for range plain.Scan(ctx, 0, "", 0).Iterator().Vals(ctx) {
		found++
	}
	if whole := plain.DBSize(ctx).Val(); sum != all || whole != all || found != all {
		t.Errorf("%d keys were written: the shards have %d, DBSIZE says %d, and SCAN finds %d", all, sum, whole, found)
	}
	scanned := int64(0) // CLUSTERSCAN at one node must find all keys, although that node has only half of the slots.
	for cursor, isFirst := "0", true; isFirst || cursor != "0"; isFirst = false {
		v, err := harness.Ask(ports[0], "CLUSTERSCAN", cursor, "COUNT", "1000")
		if err != nil || len(v.Elems) != 2 {
			t.Fatalf("CLUSTERSCAN %s: %v, %v", cursor, v, err)
		}
		cursor, scanned = v.Elems[0].Str, scanned+int64(len(v.Elems[1].Elems))
	}
	if scanned != all {
		t.Errorf("CLUSTERSCAN finds %d keys of %d", scanned, all)
	}
	if err := plain.MGet(ctx, "key:0:1", "key:0:2").Err(); err == nil || !strings.HasPrefix(err.Error(), "CROSSSLOT") {
		t.Errorf("keys of several slots: %v", err)
	}
}
