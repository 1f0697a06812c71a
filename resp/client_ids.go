package resp

import "time"

// ids generates client IDs that are unique in the cluster and increase on each node. The IDs are below 2^53, because
// some client libraries read them as floating-point numbers.
//
//	ID = count * 1000 + number of the node
//
// When the process starts, the count is set to the milliseconds since 2026. A restarted node therefore reuses no ID,
// unless it accepted more than a thousand clients per second on average.
type ids struct {
	*env
	count  uint64
	number uint64 // the node number modulo idNodes; a random value from idNodes up until the number is known
	known  bool
}

const (
	idStep   = 1000
	idNodes  = 900     // nodes whose numbers differ by a multiple of this are never in a cluster together
	idCounts = 1 << 42 // the range of the initial count: about 140 years in milliseconds
)

var idEpoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

func (i *ids) init(e *env) {
	*i = ids{env: e, count: uint64(max(e.now.UnixMs-idEpoch, 0)) % idCounts}
	i.number = idNodes + e.rand.Uint64N(idStep-idNodes)
}

// next returns the next ID.
func (i *ids) next() uint64 {
	i.count++
	return i.unique(i.count)
}

// unique turns n, which is unique on this node, into an ID that is unique in the cluster by appending the node number.
func (i *ids) unique(n uint64) uint64 {
	if !i.known {
		if number := i.replica.Status().Number; number != 0 {
			i.number, i.known = number%idNodes, true
		}
	}
	return n*idStep + i.number
}
