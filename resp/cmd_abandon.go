package resp

import (
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

var _ = sessionCommand("foxtail|abandon", 4, admin|engine.NoMulti, cmdFoxtailAbandon)

// cmdFoxtailAbandon implements FOXTAIL ABANDON SHARD, with which an operator declares a shard's data permanently lost
// so that the shard restarts empty.
func cmdFoxtailAbandon(c *Conn, args [][]byte, r engine.Reply) {
	shard, ok := value.ParseInt(args[3])
	switch {
	case !ok || !engine.EqualFold(args[2], "shard"):
		r.Err(errShardsSyntax)
		return
	case shard < 1 || shard > engine.Slots:
		r.Err(engine.Error(fmt.Sprintf("ERR there is no shard %d", shard)))
		return
	}
	if op := c.operator(r); op != nil {
		op.AbandonShard(uint32(shard), c.awaitText())
	}
}

// errDown returns the -MASTERDOWN error for a command whose shard has no reachable node. If the shard has lost all its
// data, the error explains how to recover.
func (l *topology) errDown(shard uint32) engine.Error {
	if l.shards != nil && slices.Contains(l.shards.Lost(), shard) {
		return engine.Error(fmt.Sprintf("MASTERDOWN shard %d has lost all its data: the command was not applied. "+
			"If no disk or backup has the data, FOXTAIL ABANDON SHARD %d restarts the shard empty", shard, shard))
	}
	return errMasterDown
}
