package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// Every operation that a client causes carries the permit that admitted the operation, so that the engine can check the
// operation again if the users have changed in the meantime (engine/internal/core/gate.go).

// beginRequest states that the next operation stands for a session command of a client.
func (b *Batch) beginRequest(p *engine.Permit, cmd *command) {
	b.enc.Admit(p)
	b.enc.Request(cmd.row, nil)
}

// noteRefusal adds a refusal by the engine to ACL LOG, on the node that has the client.
func (l *blockedCalls) noteRefusal(r engine.Refusal, blockedID uint64, inExec bool) {
	c, context := l.execution.caller, "toplevel"
	if blockedID != 0 {
		if c = nil; l.byID[blockedID] != nil {
			c = l.byID[blockedID].conn
		}
	}
	if inExec {
		context = "multi"
	}
	if c != nil && !c.life.Is(flow.Closed) {
		c.srv.access.noteDenial(c, r.Denial.String(), context, r.Object, c.userName)
	}
}
