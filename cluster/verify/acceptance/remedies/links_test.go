package remedies

import (
	"crypto/rand"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
)

// proxiedCluster is a cluster whose peer connections pass through proxies, which can cut or slow each link.
type proxiedCluster struct {
	*harness.Cluster
	*network.Proxies
	s *scene
}

// prepareProxied prepares nodes that are named fox0, fox1 and so on, and starts none of them. The first node has no
// join, and is the preferred leader.
func (s *scene) prepareProxied(nodes int, args ...string) proxiedCluster {
	s.t.Helper()
	c := proxiedCluster{Cluster: harness.Start(s.t, 0), s: s}
	var ports []int
	for i := range nodes {
		name := fmt.Sprint("fox", i)
		n := harness.NewNode(s.t, name, append([]string{"--node-name", name}, args...)...)
		if i == 0 {
			n.Args = append(n.Args, "--leader-priority", "1")
		} else {
			n.Join = c.Nodes[0].Addr()
		}
		c.Nodes = append(c.Nodes, n)
		ports = append(ports, n.Bus)
	}

	var err error
	if c.Proxies, err = network.NewProxies(ports); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		if err := c.Close(); err != nil {
			s.t.Error(err)
		}
	})
	for i, n := range c.Nodes {
		n.Announced = c.Port(i)
	}
	return c
}

// startProxied starts an odd number of voters with prepareProxied, writes a key, and asks the first node, which leads,
// for the status.
func (s *scene) startProxied(nodes int, args ...string) proxiedCluster {
	s.t.Helper()
	c := s.prepareProxied(nodes, args...)
	c.startFirst(nodes)
	return c
}

// startFirst is like startProxied for the first nodes of a prepared cluster.
func (c proxiedCluster) startFirst(nodes int) {
	c.s.t.Helper()
	for _, n := range c.Nodes[:nodes] {
		n.Start()
		n.WaitReady()
	}
	c.WaitVoters(nodes - (nodes+1)%2)
	c.s.Asked = c.Nodes[0]
	c.s.write(c.s.Asked)
}

// cutLink holds back all data between two nodes, until Heal.
func (c proxiedCluster) cutLink(a, b int) {
	c.Set(a, b, network.Condition{Cut: true})
	c.Set(b, a, network.Condition{Cut: true})
}

// breakLink is like cutLink, and also closes the connections between the nodes.
func (c proxiedCluster) breakLink(a, b int) {
	c.cutLink(a, b)
	c.Break(a, b)
	c.Break(b, a)
}

// slowLinksTo limits each connection to a node to about 300 KB/s, until Heal.
func (c proxiedCluster) slowLinksTo(node int) {
	for from := range c.Nodes {
		c.Set(from, node, network.Condition{Delay: 100 * time.Millisecond})
	}
}

// killNode kills a node, and closes its proxy's port as the node has closed its own.
func (c proxiedCluster) killNode(node int) {
	c.Nodes[node].Kill()
	c.Refuse(node)
}

// openPort reopens the port that killNode or Refuse has closed.
func (c proxiedCluster) openPort(node int) {
	c.s.t.Helper()
	if err := c.Accept(node); err != nil {
		c.s.t.Fatal(err)
	}
}

// writeBallast writes more data than a slow link carries within WaitMax, so that a copy lasts until Heal.
func (c proxiedCluster) writeBallast() {
	c.s.t.Helper()
	for i := range 48 {
		write := c.s.replies(c.Nodes[0], "OK", "SET", fmt.Sprint("ballast", i), incompressible)
		within(c.s.t, c.s.WaitMax, "a large write", write)
	}
}

// incompressible is a value of 256 KB.
var incompressible = func() string {
	b := make([]byte, 256<<10)
	rand.Read(b)
	return string(b)
}()

// restartNode launches a node after killNode.
func (c proxiedCluster) restartNode(node int) {
	c.s.t.Helper()
	c.openPort(node)
	c.Nodes[node].Launch()
}
