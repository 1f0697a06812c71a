package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/balance"
)

const errLacksPartitioning engine.Error = "ERR database 0 is partitioned, but the cluster metadata has lost that fact " +
	"in a recovery: send FOXTAIL BALANCE CUT first"

// checkMoves returns an error if the moves of data between shards are unsafe or do not fit into maxmemory. Otherwise it
// returns a warning for each shard that may evict keys.
func (l *topology) checkMoves(shards []shardSummary, moves []balance.Move) (warnings []string, e engine.Error) {
	losses := l.replica.Status().Losses
	for _, m := range moves {
		if m.From == m.To { // The request cancels a move.
			continue
		}
		if m.DB == 0 && l.lacksPartitioning(shards) { // Such a move could neither end nor be canceled.
			return nil, errLacksPartitioning
		}
		if e := checkRecoveredSource(shards, m, losses); e != "" {
			return nil, e
		}
	}

	return l.checkRoom(shards, moves)
}

// lacksPartitioning reports whether a shard has partitioned database 0 by hash slot, although the cluster metadata
// (placement.Cut) says otherwise. A recovery can cause that state.
func (l *topology) lacksPartitioning(shards []shardSummary) bool {
	return !l.placement.Cut && slices.ContainsFunc(shards, func(v shardSummary) bool { return v.isPartitioned })
}

// checkRecoveredSource refuses a move out of a recovered shard while a third shard cannot report its databases. The
// source may have an old copy of that shard's data, and the move would make the old copy win. losses is Status.Losses.
func checkRecoveredSource(shards []shardSummary, m balance.Move, losses []string) engine.Error {
	isOfSource := func(loss string) bool { return strings.HasPrefix(loss, fmt.Sprintf("recovery:%d:", m.From)) }
	if !slices.ContainsFunc(losses, isOfSource) {
		return ""
	}

	for _, v := range shards {
		isThird := v.Number != m.From && v.Number != m.To
		if isThird && v.leader == nil {
			return engine.Error(fmt.Sprintf("ERR shard %d was recovered, and no leader of shard %d has replied, "+
				"so the move could replace newer data of that shard. Try again when shard %[2]d has a leader, "+
				"or accept the loss with RAFT ACKNOWLEDGE", m.From, v.Number))
		}
	}
	return ""
}
