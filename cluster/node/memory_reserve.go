package node

import (
	"cmp"
	"io"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/gcpace"
)

// A node's process may use 1.25 times maxmemory plus 128 MB. Garbage, the program and buffers need most of that
// margin. These constants define the remainder, which is reserved for snapshots and for followers that catch up.
const (
	reserveShare = 10 // the reserve includes 1/reserveShare of maxmemory
	reserveBytes = 32 << 20

	// unlimitedReserve is the reserve in bytes if there is no limit. Half the data size is used if that is larger.
	unlimitedReserve = 512 << 20
)

// dataLimit returns maxmemory or, if that is not set, the limit that the server has derived from the memory limits of
// the nodes' containers. It returns 0 if there is no limit.
func (m *machine) dataLimit() int64 {
	return cmp.Or(m.core.cfg.Int(config.Maxmemory), int64(m.core.server.MemoryLimit().Bytes))
}

// memoryBudget implements cluster.Config.Spare by computing how much memory the node may use in addition to its data.
// The budget depends on the memory limit and on the size of the data.
//
// While one snapshot is open, clients can therefore overwrite the unused part of the limit, plus about 6.5 % of the
// limit and 22 MB (in in-memory mode, 4.4 % and 15 MB), before writes slow down.
func (m *machine) memoryBudget() cluster.MemoryBudget {
	limit := m.dataLimit()
	used := int64(m.engine.MemoryUsed())
	if limit <= 0 {
		return cluster.MemoryBudget{Reserve: max(unlimitedReserve, used/2), Unlimited: true}
	}
	limit = min(limit, 1<<60) // The cap keeps sums of the budget from overflowing.
	return cluster.MemoryBudget{Reserve: reserveFor(limit), Free: max(limit-used, 0)}
}

// reserveFor returns the bytes that a node with the given data limit reserves for snapshots and lagging followers.
func reserveFor(dataLimit int64) int64 { return dataLimit/reserveShare + reserveBytes }

// backlogLimit returns the bytes of entries that may wait for the engine. The backlog stays full while a node catches
// up, and is still applied when the node pauses for a snapshot. Its entries and the values that they replace
// therefore come on top of the snapshot's budget, and must be a small part of the reserve.
func (m *machine) backlogLimit() int64 {
	if limit := m.dataLimit(); limit > 0 {
		return min(backlogMax, reserveFor(limit)/8)
	}
	return backlogMax
}

// HasRoomFor reports whether dataLimit leaves room for the state in a snapshot beside the present state. A snapshot
// does not say how much memory its state takes. The estimate is twice the size of the file, or the size of the present
// state if that is larger, because small keys and search indexes take far more memory than their encoding.
//
// Without a limit, the room is unknown. An in-memory node then assumes that it has room, because its state may be the
// last copy. A durable node loses nothing by releasing its state, and so does not risk running out of memory.
func (m *machine) HasRoomFor(snapshotBytes int64) bool {
	spare := m.memoryBudget()
	needed := max(2*snapshotBytes, int64(m.engine.MemoryUsed()))
	if spare.Unlimited {
		return !m.core.cfg.Bool(config.Appendonly)
	}
	return needed <= spare.Free+spare.Reserve/2 // the log has the other half
}

// frozenState is a copy-on-write snapshot of the engine that can estimate how much extra memory it retains. It
// implements cluster.Measured.
type frozenState struct {
	*engine.Snapshot
	machine             *machine
	heapOverheadAtStart int
	size                int // the estimated number of bytes that will be written
	retained            int // the last result of Retained
}

// Snapshot implements cluster.StateMachine by returning a point-in-time view of the engine's state.
func (m *machine) Snapshot() (cluster.Snapshot, error) { return m.Checkpoint(), nil }

// Checkpoint returns a copy-on-write snapshot of the state. It must be called between two entries.
func (m *machine) Checkpoint() cluster.Measured {
	return &frozenState{m.engine.Snapshot(), m, m.heapOverhead(), m.engine.MemoryUsed(), 0}
}

// heapOverhead returns the live heap beyond the data, or 0 if the heap is not measured. A heap below the data was
// measured before the data grew, and a snapshot must not be blamed when the next collection catches up.
func (m *machine) heapOverhead() int { return max(gcpace.Live()-m.engine.MemoryUsed(), 0) }

// KeepView implements resp.Replica by registering an open engine snapshot with the node, which calls giveUp if the
// snapshot must be abandoned. The caller reports its progress by writing to progress, and calls end when it has
// finished.
func (r replica) KeepView(state *engine.Snapshot, passes int, giveUp func()) (progress io.Writer, end func()) {
	if r.node == nil {
		return io.Discard, func() {}
	}
	m := r.machine
	frozen := &frozenState{state, m, m.heapOverhead(), passes * state.Bytes(), 0}
	return r.node.Serving().KeepView(frozen, giveUp)
}

// Release implements cluster.Snapshot. It runs the garbage collector if memory is short, because the old values that
// the snapshot retained become garbage just when delayed writes resume.
func (s *frozenState) Release() {
	s.Snapshot.Release()
	gcpace.MakeRoom(s.retained)
}

// Size implements cluster.Measured by returning the estimated number of bytes that will be written from the snapshot.
func (s *frozenState) Size() int64 { return int64(s.size) }

// Retained implements cluster.Measured: it estimates the bytes that only this snapshot keeps alive. The engine cannot
// tell how much of a large collection was copied on write, so that part is estimated from the growth of the heap.
// The result is 0 if there is no memory limit to enforce.
func (s *frozenState) Retained() int64 {
	if s.machine.dataLimit() <= 0 {
		return 0
	}
	r := s.machine.engine.Retained(s.Snapshot)
	unexplained := s.machine.heapOverhead() - s.heapOverheadAtStart - r.Certain
	s.retained = r.Certain + min(r.Possible, max(unexplained, 0))
	return int64(s.retained)
}

// Unload implements cluster.Unloader: it frees the data to make room for loading a snapshot, and fails the pending
// reads and writes. isBehind returns true until a new state is installed, so that no task or session reads keys
// (invariant M1 in backlog.go).
func (m *machine) Unload() {
	m.endCoroutine()
	suspended := m.entry
	items := m.queuedWork
	m.backlog = backlog{shouldSuspend: m.shouldSuspend, longScriptSteps: m.longScriptSteps, unloaded: true}
	m.core.server.Abandon()
	resp.Reload{Server: m.core.server}.Begin()
	failAsUncertain(&suspended)
	for i := range items {
		if item := &items[i]; item.readTicket != 0 {
			m.core.server.ReadsFailed(item.readTicket)
		} else {
			failAsUncertain(&item.Entry)
		}
	}
	m.engine.DropData()
}

// installAfterUnload installs e as the state after Unload has freed the previous state, and resumes serving clients.
func (m *machine) installAfterUnload(e *engine.Engine) {
	wentBack := e.Applied() < m.engine.Applied()
	items := m.queuedWork
	m.engine = e
	m.backlog = backlog{shouldSuspend: m.shouldSuspend, longScriptSteps: m.longScriptSteps}
	m.core.server.Restored()
	if m.core.serves {
		m.core.server.SetLoading(false)
	}
	resp.Reload{Server: m.core.server}.End(wentBack)
	for i := range items {
		if run := items[i].run; run != nil {
			run()
		}
	}
}
