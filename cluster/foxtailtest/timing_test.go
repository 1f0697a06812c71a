//go:build integration

package foxtailtest_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/laurocaetano/foxtail/cluster/foxtailtest"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// This test measures how long a test server takes to start, fast-forward and stop. To see the times, run:
//
// TEST_LONG=1 go test -tags integration ./cluster/foxtailtest -run TestStartAndStopAreFast -v
//
//ci:quiet
func TestStartAndStopAreFast(t *testing.T) {
	tier.Slow(t)
	for _, nodes := range []int{1, 3} {
		for _, durable := range []string{"no", "yes"} {
			var starts, turns, ends []time.Duration
			for range 50 {
				var began time.Time
				var rdb *redis.Client
				said, _ := fake(func(f *fakeTest) {
					began = time.Now()
					srv := foxtailtest.StartCluster(f, nodes, "--appendonly", durable)
					rdb = redis.NewClient(&redis.Options{Addr: srv.Addr(), MaxRetries: -1})
					if err := rdb.Set(t.Context(), "a", "1", time.Hour).Err(); err != nil {
						f.Fatalf("%v", err)
					}
					starts, began = append(starts, time.Since(began)), time.Now()
					srv.FastForward(time.Hour)
					turns, began = append(turns, time.Since(began)), time.Now()
				})
				ends = append(ends, time.Since(began))
				if said != "" {
					t.Fatal(said)
				}
				rdb.Close()
			}
			median := func(all []time.Duration) time.Duration {
				return slices.Sorted(slices.Values(all))[len(all)/2].Round(10 * time.Microsecond)
			}
			t.Logf("%d nodes, appendonly %-3s  start and first write %v (at most %v), FastForward %v, end %v", nodes,
				durable, median(starts), slices.Max(starts).Round(time.Millisecond), median(turns), median(ends))
			isSlow := median(starts) > 25*time.Millisecond || median(ends) > 5*time.Millisecond
			if nodes == 1 && durable == "no" && isSlow {
				t.Error("want a start in 25 ms, and an end in 5 ms")
			}
		}
	}
}
