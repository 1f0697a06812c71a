//go:build integration

package acceptance

import (
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// Keys that BLESS protects from eviction keep that mark when their slots move to another shard. Both a plain client and
// the clients of each shard's Redis Cluster port must find the marked keys.
func TestBlessMarksSurviveSlotMigration(t *testing.T) {
	t.Parallel()
	c, ctx := harness.Start(t, 0), t.Context()
	var ofShards []*redis.Client
	for _, shard := range []string{"1", "2"} {
		port := strconv.Itoa(harness.FreePort(t))
		c.Add("--shard", shard, "--cluster-client-port", port)
		ofShards = append(ofShards, redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port}))
		defer ofShards[len(ofShards)-1].Close()
	}
	ofAll := redis.NewClient(&redis.Options{Addr: c.Nodes[1].Addr()})
	defer ofAll.Close()
	const blessed = 100
	for i := range 2 * blessed {
		key := "k" + strconv.Itoa(i)
		do(t, c.Nodes[0], "SET", key, "v")
		if i < blessed {
			do(t, c.Nodes[0], "BLESS", "SET", key, "NO-EVICT")
		}
	}
	do(t, c.Nodes[0], "FOXTAIL", "BALANCE", "CUT")
	moveSlots(t, c.Nodes[0], "0-1023", 2)
	waitMoved(t, c.Nodes[0])
	count := func(db *redis.Client) (n int) {
		keys := db.BlessScan(ctx, 0, redis.BlessNoEvict, 5).Iterator()
		for range keys.Vals(ctx) {
			n++
		}
		if err := keys.Err(); err != nil {
			t.Fatal(err)
		}
		return n
	}
	all, first, second := count(ofAll), count(ofShards[0]), count(ofShards[1])
	if all != blessed || first+second != blessed || second == 0 {
		t.Errorf("of %d keys, a scan of all shards finds %d, and those of each %d and %d", blessed, all, first, second)
	}
}
