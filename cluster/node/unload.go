package node

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

// Unload implements cluster.Unloader. The machine counts as behind until it has a state again, so no task and no
// session reads keys (M1).
func (m *machine) Unload() {
	m.endEntry()
	suspended, items := m.entry, m.items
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

// reloaded makes a state the machine's after Unload.
func (m *machine) reloaded(e *engine.Engine) {
	wentBack, items := e.Applied() < m.engine.Applied(), m.items
	m.engine, m.backlog = e, backlog{mustStop: m.mustStop, budget: m.budget}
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
