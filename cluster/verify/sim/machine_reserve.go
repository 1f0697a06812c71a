package sim

import "github.com/laurocaetano/foxtail/cluster"

// The simulated states are far too small to exhaust a real memory reserve. So some runs have a tiny reserve
// (knobs.reserve), for which nodes slow writes, pause applying, and give up frozen states.

func (p *proc) limitReserve(cfg *cluster.Config) {
	w := p.w
	if reserve := w.cfg.reserve; reserve > 0 {
		cfg.Spare = func() cluster.MemoryBudget { return cluster.MemoryBudget{Reserve: reserve} }
	}

	if usual := cfg.Spare; usual != nil {
		cfg.Spare = func() cluster.MemoryBudget {
			if w.cache != nil {
				return cluster.MemoryBudget{Reserve: reservePages * w.cfg.snapshotBytes}
			}
			return usual()
		}
	}
}

// retainingState wraps a snapshot to simulate its copy-on-write memory. It reports every byte applied since the
// snapshot as retained, as if each write replaced a value.
type retainingState struct {
	cluster.Measured
	machine  *machine
	frozenAt int64 // value of machine.givenBytes when the snapshot was taken
}

// Retained implements cluster.Measured.
func (s retainingState) Retained() int64 { return min(s.machine.givenBytes-s.frozenAt, s.Size()) }

// freezeCore returns a snapshot of node.Core's state. In runs with a tiny memory reserve, the snapshot reports
// simulated memory use.
func (m *machine) freezeCore() (cluster.Snapshot, error) {
	s, err := m.behind.Snapshot()
	if err == nil && m.p.w.cache != nil {
		return slowState{s.(cluster.Measured), m.p}, nil
	}
	if err != nil || m.p.w.cfg.reserve == 0 {
		return s, err
	}
	return retainingState{s.(cluster.Measured), m, m.givenBytes}, nil
}
