package acceptance

import (
	"fmt"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// When memory is full, all nodes must evict the same unused keys. Keys that a client keeps reading at only one node
// must not be evicted.
func TestEvictionKeepsKeysReadOnAnyNode(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const limit, hot = 8 << 20, 20
	c := harness.Start(t, 3, "--maxmemory", fmt.Sprint(limit), "--maxmemory-policy", "allkeys-lru", "--state-check-period", "1")
	gone := subscribe(t, c.Nodes[1], "SUBSCRIBE", "__keyevent@0__:evicted")
	if got := do(t, c.Nodes[0], "CONFIG", "SET", "notify-keyspace-events", "Ee"); got != "OK" {
		t.Fatal(got)
	}
	reads := []string{"TOUCH"}
	for i := range hot {
		reads = append(reads, fmt.Sprint("hot:", i))
		do(t, c.Nodes[0], "SET", reads[i+1], "x")
	}
	reader, err := harness.Dial(c.Nodes[2].Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	fills := "for i=1,200 do redis.call('SET', 'key:'..ARGV[1]..':'..i, string.rep('x', 250)) end"
	for round := 0; ; round++ {
		do(t, c.Nodes[round%3], "EVAL", fills, "0", fmt.Sprint(round))
		if v, err := reader.Do(reads...); err != nil || v.Int != hot {
			t.Fatalf("round %d: of %d keys that are read all the time, %d are left: %v", round, hot, v.Int, err)
		}
		evicted, err := infoNumber(c.Nodes[0], "evicted_keys")
		if err != nil {
			t.Fatal(err)
		}
		if evicted > 6_000 {
			break
		}
	}
	if key := gone.next(); key == "" {
		t.Error("an event without a key")
	}
	for _, n := range c.Nodes {
		if data, err := infoNumber(n, "used_memory_dataset"); err != nil || data > 2*limit {
			t.Errorf("%s holds %d bytes of data: %v", n.Name, data, err)
		}
	}
	before := stateChecks(t, c.Nodes[0])
	// Between consistency checks, a node waits 100 times as long as its last hash took, which is long on a busy
	// machine.
	harness.Within(t, 8*harness.WaitMax, "a comparison of the states", func() error {
		do(t, c.Nodes[1], "INCR", "entries")
		if got := stateChecks(t, c.Nodes[0]); got <= before {
			return fmt.Errorf("%d", got)
		}
		return nil
	})
}
