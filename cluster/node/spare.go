package node

import "github.com/laurocaetano/foxtail/cluster"

// A node may take a quarter more than maxmemory, and 128 MB. Garbage, the program and buffers need most of that margin.
// The rest is the reserve for catching up and for snapshots.
const (
	reserveShare = 10 // one part in so many of maxmemory
	reserveBytes = 32 << 20

	unlimitedReserve = 512 << 20 // without maxmemory, or half of the data if that is more
)

// spare is for cluster.Config.Spare.
func (m *machine) spare() cluster.Spare {
	limit, used := m.core.cfg.Int("maxmemory"), int64(m.engine.MemoryUsed())
	if limit <= 0 {
		return cluster.Spare{Reserve: max(unlimitedReserve, used/2)}
	}
	limit = min(limit, 1<<60)
	return cluster.Spare{Reserve: limit/reserveShare + reserveBytes, Free: max(limit-used, 0)}
}
