package resp

import (
	"math/rand/v2"
	"time"
)

// idSource generates the IDs of clients and cursors, which are unique in the cluster and increase on each node. The
// IDs are below 2^53, because some client libraries read them as floating-point numbers.
//
//	ID = count * 1000 + number of the node
//
// When the process starts, the count is set to the milliseconds since 2026. A restarted node therefore reuses no ID,
// unless it accepted more than a thousand clients per second on average.
type idSource struct {
	node   func() uint64
	count  uint64
	number uint64 // the node number modulo idNodes; until that is known, a random value in [idNodes, idStep)
	known  bool
}

// idStep is the difference between consecutive IDs of one node. An ID ends with the node's number modulo idNodes.
const (
	idStep   = 1000
	idNodes  = 900     // nodes whose numbers differ by a multiple of this are never in a cluster together
	idCounts = 1 << 42 // the range of the initial count: about 140 years in milliseconds
)

// idEpoch is the Unix time in milliseconds from which an idSource measures the initial value of its ID counter.
var idEpoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

// newIDSource returns the idSource for a process that starts at the given time. The function node must return the
// node's number, or 0 while the node has no number yet.
func newIDSource(unixMs int64, random *rand.Rand, node func() uint64) idSource {
	return idSource{node: node, count: uint64(max(unixMs-idEpoch, 0)) % idCounts,
		number: idNodes + random.Uint64N(idStep-idNodes)}
}

// next returns the next ID.
func (i *idSource) next() uint64 {
	i.count++
	return i.unique(i.count)
}

// unique turns n, which is unique on this node, into an ID that is unique in the cluster by appending the node number.
func (i *idSource) unique(n uint64) uint64 {
	if !i.known {
		if number := i.node(); number != 0 {
			i.number, i.known = number%idNodes, true
		}
	}
	return n*idStep + i.number
}
