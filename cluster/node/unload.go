package node

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

// Unload implements cluster.Unloader: it frees the data to make room for loading a snapshot, and fails the pending
// reads and writes. isBehind returns true until a new state is installed, so that no task or session reads keys
// (invariant M1 in backlog.go).
func (m *machine) Unload() {
	m.endEntry()
	suspended := m.entry
	items := m.items
	m.backlog = backlog{mustStop: m.mustStop, budget: m.budget, unloaded: true}
	m.core.server.Abandon()
	resp.Reload{Server: m.core.server}.Begin()
	fail(&suspended)
	for i := range items {
		if it := &items[i]; it.ticket != 0 {
			m.core.server.ReadsFailed(it.ticket)
		} else {
			fail(&it.Entry)
		}
	}
	m.engine.DropData()
}

// reloaded installs e as the state after Unload has freed the previous state, and resumes serving clients.
func (m *machine) reloaded(e *engine.Engine) {
	wentBack := e.Applied() < m.engine.Applied()
	items := m.items
	m.engine = e
	m.backlog = backlog{mustStop: m.mustStop, budget: m.budget}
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
