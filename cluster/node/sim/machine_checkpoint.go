package sim

import "github.com/laurocaetano/foxtail/cluster"

// checkpointer has the methods by which package cluster takes snapshots of node.Core during an open entry.
type checkpointer interface {
	BeforeEntry(f func(*cluster.Entry))
	Forecast(data []byte) (mayWait, isLikely bool)
	Checkpoint() cluster.Measured
}

// BeforeEntry implements checkpointer. An engine without sessions has no open entries, and never calls f.
func (m *machine) BeforeEntry(f func(*cluster.Entry)) {
	if m.behind != nil {
		m.behind.(checkpointer).BeforeEntry(f)
	}
}

// Forecast implements checkpointer.
func (m *machine) Forecast(data []byte) (mayWait, isLikely bool) {
	return m.behind.(checkpointer).Forecast(data)
}

// Checkpoint implements checkpointer.
func (m *machine) Checkpoint() cluster.Measured { return m.behind.(checkpointer).Checkpoint() }

// HasRoomFor lets about half of the received snapshots fit beside the old state, so that both paths are simulated.
func (m *machine) HasRoomFor(snapshotBytes int64) bool { return snapshotBytes%2 == 0 }
