package acceptance

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

// partitionedKeys is more keys than a read may examine on the event loop, so that KEYS and RANGE run in the background.
const partitionedKeys = 3 * engine.ShortRead

// partition fills database 0, and spreads it over two shards.
func partition(t *testing.T, n *harness.Node) {
	t.Helper()
	do(t, n, "EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'key:' .. i, i) end", "0", strconv.Itoa(partitionedKeys))
	do(t, n, "FOXTAIL", "BALANCE", "CUT")
	waitMoved(t, n)
}

// seesAllKeys checks that commands that read the whole database, such as DBSIZE, see all keys that partition has
// written.
func seesAllKeys(t *testing.T, n *harness.Node) {
	t.Helper()
	if got := do(t, n, "RANDOMKEY"); !strings.HasPrefix(got, "key:") {
		t.Errorf("%s: RANDOMKEY replies %q", n.Name, got)
	}
	if v, err := harness.Ask(n.Addr(), "DBSIZE"); v.Int != partitionedKeys {
		t.Errorf("%s: DBSIZE replies %d, %v; want %d", n.Name, v.Int, err, partitionedKeys)
	}

	for _, args := range [][]string{{"KEYS", "*"}, {"RANGE", "-", "+"}} {
		v, err := harness.Ask(n.Addr(), args...)
		distinct := map[string]bool{}
		for _, key := range v.Elems {
			distinct[key.Str] = true
		}
		if len(v.Elems) != partitionedKeys || len(distinct) != partitionedKeys {
			t.Errorf("%s: %s replies %d keys, of which %d differ, %v; want %d",
				n.Name, args[0], len(v.Elems), len(distinct), err, partitionedKeys)
		}
	}
}

// During an import, slots move to the shard that the import reads first, so the import could miss their keys. An import
// through the Redis Cluster port may fail with -MOVED, but no import may succeed with a key missing.
func TestReadsAndImportsAreCompleteWhileSlotsMove(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	clusterPort := strconv.Itoa(harness.FreePort(t))
	c := harness.Start(t, 1, "--cluster-client-port", clusterPort)
	first := c.Nodes[0]
	c.Add("--shard", "2", "--cluster-client-port", strconv.Itoa(harness.FreePort(t)))
	target := harness.Start(t, 1, "--appendonly", "no").Nodes[0]
	partition(t, first)

	importFrom := func(source string, mayFail bool) {
		t.Helper()
		do(t, target, "FLUSHALL")
		said, err := child.Command(target.Exe, "import", source, "--to", target.Addr()).CombinedOutput()
		if err != nil && mayFail && strings.Contains(string(said), "MOVED") {
			return
		}
		if v, _ := harness.Ask(target.Addr(), "DBSIZE"); err != nil || v.Int != partitionedKeys {
			t.Errorf("the import from %s ends with %v, and has %d of %d keys:\n%s", source, err, v.Int, partitionedKeys, said)
		}
	}
	importFrom("127.0.0.1:"+clusterPort, false)

	for _, shard := range []string{"1", "2", "1"} {
		do(t, first, "FOXTAIL", "MOVE", "SLOTS", "4096-16383", "TO", shard)
		harness.Within(t, harness.ManyCommitsMax, "the end of the moves", func() error {
			importFrom("127.0.0.1:"+clusterPort, true)
			importFrom(first.Addr(), false)
			for _, n := range c.Nodes {
				seesAllKeys(t, n)
			}

			v, err := harness.Ask(first.Addr(), "FOXTAIL", "SHARDS")
			if strings.Contains(fmt.Sprint(v), "from shard") {
				return fmt.Errorf("slots still move: %v", v)
			}
			return err
		})
	}
}

// Reads of a whole partitioned database must be complete when one shard still runs the last release.
func TestShardsOfMixedVersionsAnswerWholeReads(t *testing.T) {
	tier.Slow(t)
	older := build(t, lastRelease().commit)
	for upgraded := range 2 {
		first, second := harness.NewNode(t, "shard 1"), harness.NewNode(t, "shard 2", "--shard", "2")
		second.Join = first.Addr()
		nodes := []*harness.Node{first, second}
		// Start both nodes with the older version, which could not join a cluster at the current feature level.
		for _, n := range nodes {
			n.Exe = older
			n.Start()
			n.WaitReady()
		}

		if err := nodes[upgraded].Stop(); err != nil {
			t.Fatal(err)
		}
		nodes[upgraded].Exe = harness.Binary(t)
		nodes[upgraded].Start()
		statusSays(t, 0, "upgrade to version", "", first.Addr())

		partition(t, first)
		for _, n := range nodes {
			seesAllKeys(t, n)
		}
	}
}
