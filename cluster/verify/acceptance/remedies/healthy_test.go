package remedies

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/redis"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/health"
)

// The status of every node is watched throughout each operation, and may show only notices and true faults.
func TestHealthyOperationsShowNoProblem(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for disks, diskArgs := range map[string][]string{"usual disks": nil, "slow disks": {"--debug-sync-delay", "120000"}} {
		for name, operate := range map[string]func(*watchedCluster){
			"members": changeMembers, "upgrade": upgradeAllNodes, "copies": copyData,
		} {
			t.Run(name+" on "+disks, func(t *testing.T) {
				t.Parallel()
				// With these timeouts, a busy machine causes no elections and no failed requests.
				args := append([]string{"--cluster-node-timeout", "3000", "--failover-hold", "8000"}, diskArgs...)
				operate(&watchedCluster{Cluster: harness.Start(t, 0), t: t, args: args})
			})
		}
	}
}

func changeMembers(c *watchedCluster) {
	c.bootstrap(harness.Binary(c.t))
	c.restartEach("a rolling restart", harness.Binary(c.t))
	for range 3 {
		c.join("", "--site", "west")
	}
	c.watch(operation{name: "a switchover", movesVotes: true, isTrue: []health.Kind{"switchover-unfinished"}}, func() {
		c.retry("RAFT", "SWITCHOVER", "west")
	})
}

func upgradeAllNodes(c *watchedCluster) {
	for _, n := range c.prepareFounders(lastRelease(c.t)) {
		n.Launch()
	}
	c.WaitReady()
	c.WaitVoters(3)
	do(c.t, c.Nodes[0], "SET", "key", "value")
	c.awaitCalm("the start of the last release")
	c.restartEach("an upgrade", harness.Binary(c.t))
}

func copyData(c *watchedCluster) {
	c.bootstrap(harness.Binary(c.t))
	first := c.Nodes[0]

	source := redis.Start(c.t)
	source.Fill(100_000)
	c.watch(operation{name: "a first synchronization", isReplica: true}, func() {
		do(c.t, first, "REPLICAOF", "127.0.0.1", source.Port)
		within(c.t, harness.ManyCommitsMax, "the copy", func() error {
			_, err := harness.Ask(first.Addr(), "GET", "key:0")
			if err == nil && !strings.Contains(do(c.t, first, "INFO", "replication"), "master_link_status:up") {
				err = fmt.Errorf("%s is not connected", first.Name)
			}
			return err
		})
		c.retry("REPLICAOF", "NO", "ONE")
	})

	do(c.t, first, "FLUSHALL")
	source.Do("FLUSHALL")
	source.Fill(10_000)
	c.watch(operation{name: "a migration"}, func() {
		migrate := child.Command(harness.Binary(c.t), "migrate", "--cutover", "--max-pause", "2m",
			"redis://"+source.Addr(), "--to", first.Addr())
		if out, err := migrate.CombinedOutput(); err != nil {
			c.t.Fatalf("foxtail migrate: %v\n%s", err, out)
		}
	})

	for _, newShard := range []string{"2", "", ""} {
		c.join(newShard, "--shard", "2")
	}
	c.watch(operation{name: "a move"}, func() {
		c.retry("FOXTAIL", "MOVE", "DB", "0", "TO", "2")
		if err := process.WaitMovesWithin(harness.ManyCommitsMax, first.Addr()); err != nil {
			c.t.Fatal(err)
		}
	})
	if got := do(c.t, first, "GET", "key:0"); got != "value:0" {
		c.t.Errorf("after the migration and the move, the first key has %q", got)
	}
}

// prepare adds a named node to the cluster, and does not start the node.
func (c *watchedCluster) prepare(args ...string) *harness.Node {
	name := fmt.Sprint("fox", len(c.Nodes)+1)
	n := harness.NewNode(c.t, name, slices.Concat([]string{"--node-name", name}, c.args, args)...)
	c.Nodes = append(c.Nodes, n)
	return n
}

// prepareFounders prepares three nodes with the same join, as in production.
func (c *watchedCluster) prepareFounders(exe string) []*harness.Node {
	for range 3 {
		c.prepare().Exe = exe
	}
	for _, n := range c.Nodes {
		n.Join = strings.Join(c.Addrs(), ",")
	}
	return c.Nodes
}

func (c *watchedCluster) bootstrap(exe string) {
	founders := c.prepareFounders(exe)
	// A node cannot join until the first node has bootstrapped the cluster.
	isTrue := []health.Kind{"cant-join", "forming"}
	c.watch(operation{name: "a bootstrap", starting: founders, isTrue: isTrue, movesVotes: true}, func() {
		for _, n := range founders {
			n.Launch()
		}
		c.WaitReady()
		c.WaitVoters(3)
	})
	do(c.t, c.Nodes[0], "SET", "key", "value")
}

// join adds a node. newShard is the number of the node's shard if the node is the first of that shard.
func (c *watchedCluster) join(newShard string, args ...string) {
	n := c.prepare(args...)
	n.Join = c.Nodes[0].Addr()
	c.watch(operation{name: "a join", starting: []*harness.Node{n}, movesVotes: true, newShard: newShard}, func() {
		n.Start()
		n.WaitReady()
	})
}

// restartEach restarts one node at a time with the given program.
func (c *watchedCluster) restartEach(name, exe string) {
	for _, n := range c.Nodes {
		isTrue := []health.Kind{"stopping", "node-down"}
		c.watch(operation{name: name, starting: []*harness.Node{n}, isTrue: isTrue}, func() {
			if err := n.Stop(); err != nil {
				c.t.Fatal(err)
			}
			n.Exe = exe
			n.Start()
			n.WaitReady()
		})
	}
}

// retry repeats a command at the first node until the command succeeds, as the manual advises for these commands.
func (c *watchedCluster) retry(args ...string) {
	within(c.t, harness.ManyCommitsMax, strings.Join(args, " "), func() error {
		_, err := harness.Ask(c.Nodes[0].Addr(), args...)
		return err
	})
}
