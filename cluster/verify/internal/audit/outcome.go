package audit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// requestTimeout exceeds failover-hold, after which a node fails the requests that it cannot serve.
const requestTimeout = 2 * time.Second

// access is a GET and a SET of a key of one shard, sent to one node.
type access struct {
	node, shard int
	get, set    *Request
}

func (a access) isServed() bool { return a.get.succeeded() && a.set.succeeded() }

// outcomes holds the results of one round of GET and SET probes, sent to every node for every shard.
type outcomes struct {
	nodes []Node
	all   []access
}

func inShard(node, shard int, command ...string) *Request {
	return &Request{Node: node, Commands: [][]string{{"SELECT", strconv.Itoa(shard)}, command}}
}

func shardCount(nodes []Node) (count int) {
	for _, n := range nodes {
		count = max(count, n.Shard)
	}
	return count
}

// try sends GET and SET to every node.
func try(c Cluster) outcomes {
	o := outcomes{nodes: c.Nodes()}
	var requests []*Request
	for i := range o.nodes {
		for shard := 1; shard <= shardCount(o.nodes); shard++ {
			a := access{i, shard, inShard(i, shard, "GET", "audit"), inShard(i, shard, "SET", "audit", "1")}
			o.all = append(o.all, a)
			requests = append(requests, a.get, a.set)
		}
	}
	c.Ask(requestTimeout, requests)
	return o
}

// equal reports whether the same requests have succeeded.
func (o outcomes) equal(other outcomes) bool {
	return slices.Equal(o.nodes, other.nodes) && slices.EqualFunc(o.all, other.all, func(a, b access) bool {
		return a.get.succeeded() == b.get.succeeded() && a.set.succeeded() == b.set.succeeded()
	})
}

// own returns the results of GET and SET at a node for that node's own shard.
func (o outcomes) own(node int) access {
	return o.all[node*shardCount(o.nodes)+o.nodes[node].Shard-1]
}

// isInconclusive reports whether the access may have failed only because of the auditor's own connections.
func (o outcomes) isInconclusive(a access) bool {
	return o.nodes[a.node].Lossy && (a.get.Err != nil || a.set.Err != nil)
}

// isServed reports whether some node runs, and every node that runs serves every shard.
func (o outcomes) isServed() bool {
	return slices.ContainsFunc(o.all, access.isServed) && !slices.ContainsFunc(o.all, func(a access) bool {
		return o.nodes[a.node].Runs && !a.isServed() && !o.isInconclusive(a)
	})
}

func (o outcomes) String() string {
	var s strings.Builder
	for _, a := range o.all {
		n := o.nodes[a.node]
		fmt.Fprintf(&s, "\n  at %s (%s), shard %d: GET: %v; SET: %v", n.Name, n.Address, a.shard, a.get, a.set)
	}
	return s.String()
}

// checkOneCluster writes a new value at one node, and reads it at all others that serve the shard (A4).
func checkOneCluster(c Cluster, o outcomes) error {
	for shard := 1; shard <= shardCount(o.nodes); shard++ {
		value := c.Now().String()
		var write *Request
		var reads []*Request
		for _, a := range o.all {
			switch {
			case a.shard != shard:
			case write == nil && a.set.succeeded():
				write = inShard(a.node, shard, "SET", "audit:time", value)
			case a.get.succeeded():
				reads = append(reads, inShard(a.node, shard, "GET", "audit:time"))
			}
		}
		if write == nil {
			continue
		}

		c.Ask(requestTimeout, []*Request{write})
		if !write.succeeded() {
			continue
		}

		c.Ask(requestTimeout, reads)
		for _, read := range reads {
			if read.succeeded() && read.Reply.Str != value {
				return fmt.Errorf("A4: there are two clusters: %s acknowledged the value %q, and then %s replied %q",
					o.nodes[write.Node].Name, value, o.nodes[read.Node].Name, read.Reply.Str)
			}
		}
	}
	return nil
}
