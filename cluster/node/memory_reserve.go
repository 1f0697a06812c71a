package node

import (
	"io"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/collector"
)

// A node may take a quarter more than maxmemory, and 128 MB. Garbage, the program and buffers need most of that margin.
// The rest is the reserve for catching up and for snapshots.
const (
	reserveShare = 10 // one part in so many of maxmemory
	reserveBytes = 32 << 20

	unlimitedReserve = 512 << 20 // without maxmemory, or half of the data if that is more
)

// memoryBudget implements cluster.Config.Spare.
func (m *machine) memoryBudget() cluster.MemoryBudget {
	limit, used := m.core.cfg.Int("maxmemory"), int64(m.engine.MemoryUsed())
	if limit <= 0 {
		return cluster.MemoryBudget{Reserve: max(unlimitedReserve, used/2), Unlimited: true}
	}
	limit = min(limit, 1<<60)
	return cluster.MemoryBudget{Reserve: limit/reserveShare + reserveBytes, Free: max(limit-used, 0)}
}

// HasRoomFor reports whether maxmemory leaves room for the state in a snapshot beside the present state. A snapshot
// does not say how much memory its state takes. The estimate is twice the size of the file, or the size of the present
// state if that is larger, because small keys and search indexes take far more memory than their encoding.
func (m *machine) HasRoomFor(snapshotBytes int64) bool {
	spare, needed := m.memoryBudget(), max(2*snapshotBytes, int64(m.engine.MemoryUsed()))
	return spare.Unlimited || needed <= spare.Free+spare.Reserve/2 // the log has the other half
}

// frozenState implements cluster.Measured.
type frozenState struct {
	*engine.Snapshot
	machine    *machine
	used, heap int // Engine.MemoryUsed and the live heap when the state was frozen
	size       int // about what will be written
	retained   int // the last result of Retained
}

// Snapshot implements cluster.StateMachine.
func (m *machine) Snapshot() (cluster.Snapshot, error) { return m.Checkpoint(), nil }

// Checkpoint freezes the state between two entries.
func (m *machine) Checkpoint() cluster.Measured {
	used := m.engine.MemoryUsed()
	return &frozenState{m.engine.Snapshot(), m, used, collector.Live(), used, 0}
}

// KeepView implements resp.ViewKeeper.
func (r replica) KeepView(state *engine.Snapshot, passes int, giveUp func()) (progress io.Writer, end func()) {
	if r.node == nil {
		return io.Discard, func() {}
	}
	m := r.machine
	frozen := &frozenState{state, m, m.engine.MemoryUsed(), collector.Live(), passes * state.Bytes(), 0}
	return r.node.Serving().KeepView(frozen, giveUp)
}

// Release implements cluster.Snapshot. The old values become garbage at the moment when delayed writes resume.
func (s *frozenState) Release() {
	s.Snapshot.Release()
	collector.MakeRoom(s.retained)
}

// Size implements cluster.Measured.
func (s *frozenState) Size() int64 { return int64(s.size) }

// Retained implements cluster.Measured. The engine cannot tell how much of a large collection was copied, so the growth
// of the heap decides that. Without maxmemory there is no limit to keep.
func (s *frozenState) Retained() int64 {
	if s.machine.core.cfg.Int("maxmemory") <= 0 {
		return 0
	}
	e := s.machine.engine
	r := e.Retained(s.Snapshot)
	unexplained := collector.Live() - s.heap - (e.MemoryUsed() - s.used) - r.Certain
	if s.heap == 0 { // the heap is not measured
		unexplained = 0
	}
	s.retained = r.Certain + min(r.Possible, max(unexplained, 0))
	return int64(s.retained)
}
