// Package clientid generates IDs that are unique in a cluster, for clients and for other objects such as cursors.
package clientid

import (
	"math/rand/v2"
	"time"
)

// Source generates client IDs that are unique in the cluster and increase on each node. The IDs are below 2^53,
// because some client libraries read them as floating-point numbers.
//
//	ID = count * 1000 + number of the node
//
// When the process starts, the count is set to the milliseconds since 2026. A restarted node therefore reuses no ID,
// unless it accepted more than a thousand clients per second on average.
type Source struct {
	node   func() uint64
	count  uint64
	number uint64 // the node number modulo Nodes; until that is known, a random value in [Nodes, Step)
	known  bool
}

// Step is the difference between consecutive IDs of one node. An ID ends with the node's number modulo Nodes.
const (
	Step     = 1000
	Nodes    = 900     // nodes whose numbers differ by a multiple of this are never in a cluster together
	idCounts = 1 << 42 // the range of the initial count: about 140 years in milliseconds
)

// Epoch is the Unix time in milliseconds from which a Source measures the initial value of its ID counter.
var Epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

// New returns the Source for a process that starts at the given time. The function node must return the node's number,
// or 0 while the node has no number yet.
func New(unixMs int64, random *rand.Rand, node func() uint64) Source {
	return Source{node: node, count: uint64(max(unixMs-Epoch, 0)) % idCounts,
		number: Nodes + random.Uint64N(Step-Nodes)}
}

// Next returns the next ID.
func (i *Source) Next() uint64 {
	i.count++
	return i.Unique(i.count)
}

// Unique turns n, which is unique on this node, into an ID that is unique in the cluster by appending the node number.
func (i *Source) Unique(n uint64) uint64 {
	if !i.known {
		if number := i.node(); number != 0 {
			i.number, i.known = number%Nodes, true
		}
	}
	return n*Step + i.number
}
