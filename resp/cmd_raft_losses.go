package resp

import "github.com/laurocaetano/foxtail/engine"

var _ = sessionCommand("raft|acknowledge", 2, admin|engine.NoMulti, cmdRaftAcknowledge)

// lossAcknowledger is the part of an Operator that RAFT ACKNOWLEDGE needs. It is a separate interface, because a new
// method would break the programs that implement Operator.
type lossAcknowledger interface {
	AcknowledgeLosses(done func(error))
}

func cmdRaftAcknowledge(c *Conn, _ [][]byte, r engine.Reply) {
	switch op := c.operator(r).(type) {
	case nil:
	case lossAcknowledger:
		op.AcknowledgeLosses(c.awaitOutcome())
	default:
		r.Err("ERR this server keeps no list of data losses")
	}
}
