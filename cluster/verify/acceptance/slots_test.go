//go:build integration

package acceptance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
)

// cutWriter is a client that writes increasing numbers to its own keys, which are spread over all hash slots. It
// records the range of values that each key may have.
type cutWriter struct {
	db      redis.UniversalClient
	name    string
	least   map[string]int // the last acknowledged number for each key
	most    map[string]int // the last number that was sent for each key
	failed  int
	longest time.Duration
}

func (w *cutWriter) run(ctx context.Context, stop *atomic.Bool) {
	w.least, w.most = map[string]int{}, map[string]int{}
	for !stop.Load() {
		key := fmt.Sprint(w.name, rand.IntN(2000))
		w.most[key]++
		began := time.Now()
		if err := w.db.Set(ctx, key, w.most[key], 0).Err(); err != nil {
			w.failed++
			continue
		}
		w.least[key] = w.most[key]
		w.longest = max(w.longest, time.Since(began))
	}
}

// check reads all of the writer's keys through db, which is a different kind of client than the writer's, and checks
// their values.
func (w *cutWriter) check(t *testing.T, db redis.UniversalClient) {
	t.Helper()
	for key, least := range w.least {
		if got, err := db.Get(t.Context(), key).Int(); err != nil || got < least || got > w.most[key] {
			t.Errorf("%s has %d, %v: %d was acknowledged, and %d sent last", key, got, err, least, w.most[key])
		}
	}
	t.Logf("%s: %d keys, %d writes have failed, the longest took %v", w.name, len(w.least), w.failed, w.longest)
	if len(w.least) < 100 {
		t.Errorf("%s has only written %d keys", w.name, len(w.least))
	}
}

// Database 0 is partitioned, and slots move back and forth between two shards while a cluster-mode client and a plain
// client write. The leaders of both shards are killed meanwhile. No write may be lost, and no key may exist twice.
func TestSlotMigrationLosesNoWritesDuringFailover(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 0)
	var addrs []string
	for i := range 6 {
		port := strconv.Itoa(harness.FreePort(t))
		c.Add("--shard", strconv.Itoa(1+i/3), "--cluster-client-port", port)
		addrs = append(addrs, "127.0.0.1:"+port)
	}
	ofCluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})
	defer ofCluster.Close()
	ofAny := redis.NewClient(&redis.Options{Dialer: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", c.Nodes[rand.IntN(len(c.Nodes))].Addr())
	}})
	defer ofAny.Close()
	writers := []*cutWriter{{db: ofCluster, name: "cluster"}, {db: ofAny, name: "plain"}}
	var stop atomic.Bool
	var all sync.WaitGroup
	for _, w := range writers {
		all.Go(func() { w.run(t.Context(), &stop) })
	}
	do(t, c.Nodes[4], "FOXTAIL", "BALANCE", "CUT")
	ranges := []string{"0-1023", "0-511"}
	if testmain.IsLong() {
		ranges = []string{"0-8191", "0-4095", "8192-16383", "0-16383"}
	}
	for i, slots := range ranges {
		moveSlots(t, c.Nodes[0], slots, 2-i%2)
		if n := leaderOf(c.Nodes, 1+i%2); n != nil {
			n.Kill()
			n.Start()
		}
		waitMoved(t, c.Nodes[0])
	}
	stop.Store(true)
	all.Wait()
	writers[0].check(t, ofAny)
	writers[1].check(t, ofCluster)
	checkScan(t, ofAny, writers)
}

func moveSlots(t *testing.T, n *harness.Node, slots string, to int) {
	t.Helper()
	isRetry := false
	for moving := true; moving; {
		harness.Within(t, harness.WaitMax, "FOXTAIL MOVE SLOTS", func() error {
			_, err := harness.Ask(n.Addr(), "FOXTAIL", "MOVE", "SLOTS", slots, "TO", strconv.Itoa(to))
			// On a slow disk, an attempt can time out and still move the slots.
			if isRetry && err != nil && strings.HasSuffix(err.Error(), "are on shard "+strconv.Itoa(to)) {
				err = nil
			}
			isRetry = true

			// An earlier move is still running, which the node did not yet know about when the test waited for it.
			if moving = err != nil && strings.Contains(err.Error(), "is moving"); moving {
				return nil
			}
			return err
		})
		if moving {
			waitMoved(t, n)
		}
	}
}

// checkScan checks that SCAN returns each key exactly once.
func checkScan(t *testing.T, db *redis.Client, writers []*cutWriter) {
	t.Helper()
	times := map[string]int{}
	keys := db.Scan(t.Context(), 0, "", 1000).Iterator()
	for key := range keys.Vals(t.Context()) {
		times[key]++
	}
	if err := keys.Err(); err != nil {
		t.Fatal(err)
	}
	for _, w := range writers {
		for key := range w.most {
			if times[key] != 1 && (times[key] != 0 || w.least[key] > 0) {
				t.Errorf("SCAN returns %s %d times", key, times[key])
			}
			delete(times, key)
		}
	}
	if len(times) > 0 {
		t.Errorf("SCAN returns %d keys that there are not", len(times))
	}
}
