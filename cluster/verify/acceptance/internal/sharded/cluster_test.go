package sharded

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// node is a process of a cluster.
type node struct {
	*harness.Node
	url      string // the address of the HTTP API
	operator *conn
}

// cluster is a cluster whose data a test moves between shards. Each shard has one voter, and therefore no elections
// in which a busy machine could make a request fail.
type cluster struct {
	t       *testing.T
	leaders []*node // leaders[i] is the voter of shard i+1.
	nodes   []*node // the leaders, and then a learner of shard 2 if the cluster is realistic
	// owners has the shard to which each database or slot range was last sent. The keys are words of FOXTAIL MOVE.
	owners map[unit]int
	circumstances
}

// unit is a database or a slot range, in the words of FOXTAIL MOVE.
type unit struct{ kind, name string }

func database(db int) unit { return unit{"DB", strconv.Itoa(db)} }

// syncDelaysUs has the delay of each shard's disk. Different delays let later requests of a pipeline finish first.
var syncDelaysUs = []string{"2000", "0", "700"}

// startCluster starts a cluster with one shard.
func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t, owners: map[unit]int{}}
	c.growTo(1)
	return c
}

// growTo adds shards, and waits until every node lists them.
func (c *cluster) growTo(shards int) {
	for len(c.leaders) < shards {
		shard := len(c.leaders) + 1
		c.leaders = append(c.leaders, c.launch(fmt.Sprint("shard ", shard), shard))
	}
	c.connect()
	if shards > 1 && isRealistic() {
		c.launch("the learner of shard 2", 2)
		c.connect()
	}

	for _, n := range c.nodes {
		n.WaitFor("all shards", func() error {
			if v := n.operator.do("FOXTAIL", "SHARDS"); len(v.Elems) != shards {
				return errors.New(v.String())
			}
			return nil
		})
	}
	c.isSharded = shards > 1
}

// connect waits until every node serves, and connects the operator to the new nodes.
func (c *cluster) connect() {
	for _, n := range c.nodes {
		if n.operator == nil {
			n.WaitReady()
			n.operator = dial(c.t, n)
		}
	}
}

// isRealistic reports whether clusters have disks and a learner, which cost time but give more interleavings.
func isRealistic() bool { return *realistic || testmain.IsLong() }

func (c *cluster) launch(name string, shard int) *node {
	port := strconv.Itoa(harness.FreePort(c.t))
	args := []string{"--shard", strconv.Itoa(shard), "--rest-port", port,
		"--cluster-node-timeout", "2000", "--failover-hold", "30000"}
	if isRealistic() {
		args = append(args, "--debug-sync-delay", syncDelaysUs[shard-1])
	} else {
		args = append(args, "--appendonly", "no")
	}
	if shard == 2 { // Cover the network code both with and without io_uring.
		args = append(args, "--io-uring", "no")
	}

	n := harness.NewNode(c.t, name, args...)
	if shard > 1 {
		n.Join = c.nodes[0].Addr()
	}
	n.Launch()
	result := &node{Node: n, url: "http://127.0.0.1:" + port}
	c.nodes = append(c.nodes, result)
	return result
}

// alreadyDone matches the refusal of a move that is unnecessary, or that an earlier attempt has started.
var alreadyDone = regexp.MustCompile(`(is|are) on shard|already`)

// order sends a FOXTAIL command until the cluster has accepted it. The metadata Raft group has several voters, and can
// lack a leader on a busy machine.
func (c *cluster) order(words ...any) {
	c.hasMoves = true
	c.nodes[0].WaitFor(cmd(words...).String(), func() error {
		v := c.nodes[0].operator.do(append([]any{"FOXTAIL"}, words...)...)
		if v.Kind == transcript.Error && !alreadyDone.Match(v.Str) {
			return errors.New(v.String())
		}
		return nil
	})
}

// startMove starts a move, and does not wait for its end.
func (c *cluster) startMove(u unit, shard int) {
	c.order("MOVE", u.kind, u.name, "TO", shard)
	c.owners[u] = shard
}

// cancelMove tries to send a moving unit back to its source, and returns the reply. The attempt may come too late.
func (c *cluster) cancelMove(u unit, source int) string {
	v := c.nodes[0].operator.do("FOXTAIL", "MOVE", u.kind, u.name, "TO", source)
	if v.Kind != transcript.Error {
		c.owners[u] = source
	}
	return string(v.Str)
}

// startPartitioning partitions database 0, and does not wait for the moves of its slot ranges.
func (c *cluster) startPartitioning() {
	c.isPartitioned = true
	c.order("BALANCE", "CUT")
}

// isMoving reports whether any node lists a move.
func (c *cluster) isMoving() bool {
	for _, n := range c.nodes {
		for _, shard := range n.operator.must("FOXTAIL", "SHARDS").Elems {
			if len(field(shard, "moves").Elems) > 0 {
				return true
			}
		}
	}
	return false
}

func (c *cluster) awaitMoves() {
	harness.Within(c.t, harness.ManyCommitsMax, "the end of the moves", func() error {
		if c.isMoving() {
			return errors.New(c.nodes[0].operator.do("FOXTAIL", "SHARDS").String())
		}
		return nil
	})
}

// settle waits for the end of the moves, and until every node finds the data of the given places. From then on, no
// difference can be blamed on a move.
func (c *cluster) settle(places ...place) {
	c.awaitMoves()
	for _, n := range c.nodes {
		for _, p := range places {
			n.operator.must("SELECT", p.db)
			n.operator.must("DEL", p.key("absent"))
		}
	}
	c.hasMoves = false
}

var blockedCallsField = regexp.MustCompile(`cluster_blocked_clients:(\d+)`)

// blockedCalls returns the number of calls that wait at the shards which own their keys. A call that is on its way to
// a shard does not count. The shards are asked until two rounds agree, because a moving call could count twice.
func (c *cluster) blockedCalls() int {
	for last := ""; ; {
		sum, counts := 0, ""
		for _, n := range c.leaders {
			text := string(blockedCallsField.FindSubmatch(n.operator.must("INFO", "clients").Str)[1])
			count, err := strconv.Atoi(text)
			if err != nil {
				c.t.Fatal(err)
			}
			sum += count
			counts += text + " "
		}
		if counts == last {
			return sum
		}
		last = counts
	}
}

func (c *cluster) awaitBlockedCalls(want int) {
	harness.Within(c.t, *patience, "the blocked calls", func() error {
		if got := c.blockedCalls(); got != want {
			return fmt.Errorf("%d shards have %d blocked calls, want %d", len(c.leaders), got, want)
		}
		return nil
	})
}

// field returns the value with the given name in a list of names and values.
func field(v transcript.Value, name string) transcript.Value {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return v.Elems[i+1]
		}
	}
	return transcript.Value{}
}
