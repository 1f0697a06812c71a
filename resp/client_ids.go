package resp

import "time"

// ids gives clients IDs that no other client in the cluster has. Those of a node grow. They are below
// 2^53, as some client libraries read them as floating-point numbers.
//
//	ID = count * 1000 + number of the node
//
// The count begins with the milliseconds since 2026 at the start of the process. So a restarted node gives no ID
// again, unless it had more than a thousand new clients a second all the time.
type ids struct {
	*env
	count  uint64
	number uint64 // of the node, below idNodes; as long as it is not known, random and above that
	known  bool
}

const (
	idStep   = 1000
	idNodes  = 900     // nodes whose numbers differ by a multiple of this are never in a cluster together
	idCounts = 1 << 42 // 140 years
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

// unique makes a number of this node one that is unique in the cluster.
func (i *ids) unique(n uint64) uint64 {
	if !i.known {
		if number := i.replica.Status().Number; number != 0 {
			i.number, i.known = number%idNodes, true
		}
	}
	return n*idStep + i.number
}
