package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// Every operation that a client causes carries the permit that admitted the operation, so that the engine can check the
// operation again if the users have changed in the meantime (engine/internal/core/gate.go).

// beginRequest records in the batch that the next operation comes from the session command cmd, such as ACL SETUSER,
// and was authorized by p. The engine can then check the permission again when it applies the operation.
func (b *Batch) beginRequest(p *engine.Permit, cmd *command) {
	b.enc.Admit(p)
	b.enc.Request(cmd.row, nil)
}

// noteRefusal adds an ACL denial that the engine found during apply to ACL LOG, if the denied client is connected to
// this node.
func (l *blockedCalls) noteRefusal(r engine.Refusal, blockedID uint64, inExec bool) {
	c := l.execution.caller
	context := "toplevel"
	if blockedID != 0 {
		c = nil
		if l.byID[blockedID] != nil {
			c = l.byID[blockedID].conn
		}
	}
	if inExec {
		context = "multi"
	}
	if c != nil && !c.life.Is(flow.Closed) {
		c.srv.authorizer.noteDenial(c, r.Denial.String(), context, r.Object, c.userName)
	}
}
