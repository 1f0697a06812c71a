package harness

import (
	"fmt"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Conn is one connection to one node.
type Conn = process.Conn

// Dial connects to an address.
func Dial(addr string) (*Conn, error) { return process.Dial(addr) }

// Ask connects to addr, sends one command and returns the reply. Its timeout is a third of WaitMax: long enough for a
// busy machine, but short enough that a polling loop can retry.
var Ask = func(addr string, args ...string) (client.Value, error) {
	return process.AskWithin(WaitMax/3, addr, args...)
}

// WaitMax is the timeout of an ordinary wait for a node or cluster to reach an expected state.
const WaitMax = process.WaitMax

// ManyCommitsMax replaces WaitMax for work that takes hundreds of consecutive commits.
const ManyCommitsMax = process.ManyCommitsMax

// Cluster is a group of node processes that a test runs. Errors in its methods fail that test.
type Cluster struct {
	Nodes []*Node
	t     testing.TB
}

// Start starts a cluster of n nodes, and waits until all of them serve reads and are voters. If n is even, one node
// remains a non-voter.
func Start(t testing.TB, n int, args ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	for range n {
		c.Add(args...)
	}
	if n > 0 {
		c.WaitVoters(n - (n+1)%2)
	}
	return c
}

// Add starts another node, which joins through the first node, and waits until the new node serves reads. The node may
// not be a voter yet when Add returns.
func (c *Cluster) Add(args ...string) *Node {
	c.t.Helper()
	if len(c.Nodes)%2 == 1 { // cover the network code both with and without io_uring
		args = append(slices.Clone(args), "--io-uring", "no")
	}
	if len(c.Nodes) < 2 { // cover the reply thread with both, on any number of cores, unless args say otherwise
		args = append([]string{"--reply-thread", "yes"}, args...)
	}
	n := NewNode(c.t, fmt.Sprintf("node %d", len(c.Nodes)+1), args...)
	if len(c.Nodes) > 0 {
		n.Join = c.Nodes[0].Addr()
	}
	c.Nodes = append(c.Nodes, n)
	n.Start()
	n.WaitReady()
	return n
}

// WaitReady waits until every running node serves a linearizable read.
func (c *Cluster) WaitReady() {
	c.t.Helper()
	for _, n := range c.Nodes {
		if n.Running() {
			n.WaitReady()
		}
	}
}

func (c *Cluster) processes() (out []*process.Node) {
	for _, n := range c.Nodes {
		out = append(out, n.Node)
	}
	return out
}

// WaitVoters waits until the cluster has want voters.
func (c *Cluster) WaitVoters(want int) {
	c.t.Helper()
	if err := process.WaitVoters(c.processes(), want); err != nil {
		c.t.Fatal(err)
	}
}

// Run deletes all keys and then runs test as a subtest on this cluster. Errors in the cluster's methods fail the
// subtest. The subtest must leave all nodes running.
func (c *Cluster) Run(t *testing.T, name string, test func(*testing.T, *Cluster)) {
	t.Run(name, func(t *testing.T) {
		lent := &Cluster{t: t}
		for _, n := range c.Nodes {
			lent.Nodes = append(lent.Nodes, &Node{Node: n.Node, t: t})
		}
		Do(t, lent.Nodes[0], "FLUSHALL")
		test(t, lent)
	})
}

// Of returns some of the nodes, such as those of a shard, as a cluster.
func (c *Cluster) Of(nodes []*Node) *Cluster { return &Cluster{Nodes: nodes, t: c.t} }

// Leader returns the leader, and waits until there is one.
func (c *Cluster) Leader() *Node {
	c.t.Helper()
	i, err := process.Leader(c.processes())
	if err != nil {
		c.t.Fatal(err)
	}
	return c.Nodes[i]
}

// Followers returns the running nodes except the leader.
func (c *Cluster) Followers() []*Node {
	c.t.Helper()
	leader := c.Leader()
	var out []*Node
	for _, n := range c.Nodes {
		if n != leader && n.Running() {
			out = append(out, n)
		}
	}
	return out
}

// Addrs returns the addresses of all nodes, for clients.
func (c *Cluster) Addrs() []string {
	var out []string
	for _, n := range c.Nodes {
		out = append(out, n.Addr())
	}
	return out
}
