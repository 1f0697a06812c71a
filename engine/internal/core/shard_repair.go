package core

import (
	"math"
)

// A shard that loses its quorum may be recovered from a node that lacks the latest entries. The shard may then claim a
// database that has moved away, or lack a database that has arrived. The cluster metadata (group 0) records every
// move, and corrects the shard in two ways:
//
//   - Disown, before the node starts again: the shard has nothing any more that another one may have by now.
//   - Take: group 0 says that a database is here, and that no move of it is under way. It is here from now on, with
//     what there is: all that it had when it left, or what has arrived of it, or nothing.
//
// The lost nodes might have held the only copy of a moved database. The sending shard therefore keeps its keys until
// enough nodes of the receiver have them (Forget). Spare marks these keys as a fallback copy, so that FLUSHALL need
// not wait.

// Take adds a repair operation that makes this shard the owner of db, with whatever keys it has. The operation is
// refused if the shard knows a later move of db than number.
func (b *BatchWriter) Take(number uint64, db int) { b.move(moveTake, number, db) }

// Spare adds an operation that records that another shard owns db, so that the local keys are only a fallback copy.
// The operation is refused if the shard knows a later move of db than number.
func (b *BatchWriter) Spare(number uint64, db int) { b.move(moveSpare, number, db) }

// settle applies a Take or Spare operation, and reports whether the shard now agrees with the cluster metadata on who
// owns the database.
func (m *shardMoves) settle(what byte, number uint64, db int, sink Sink) bool {
	f := &m.source.state
	arrives := f.Move != 0 && f.Into == db
	if number < m.data.lastMove(db) || m.source.protected || m.data.owned.cut && (db == 0 || m.data.isDividing()) {
		return false
	}
	switch here := m.data.isHere(db); {
	case what == moveTake && !here:
		m.data.owned.set(db, true, number, len(m.data.dbs))
		m.data.dbs[db].swappedAt = m.entry.index
		if arrives {
			*f = Following{}
		}
	case what == moveSpare && arrives:
		return false
	case what == moveSpare:
		if here {
			m.leave(number, db, sink)
		}
		m.data.owned.spare.put(db, true)
	}
	return true
}

// Disown makes a recovered shard give up each database or part that another shard may own by now, without deleting its
// keys. The callback gets each owned database with its last known move, and returns whether and by which move it may
// have left. Pass true for cut if the cluster has finished partitioning database 0. Call Disown only between entries.
func (e *Engine) Disown(cut bool, of func(db int, last uint64) (number uint64, mayBeElsewhere bool)) {
	if cut && !e.data.owned.cut && e.data.isHere(0) {
		e.changes.drop(0) // a partitioned database cannot have change streams
		e.data.addParts(true)
	}
	for cut && e.data.isDividing() {
		e.data.divide(math.MaxUint16)
	}
	for db := range e.data.dbs {
		if e.data.owned.cut && db == 0 || !e.data.isHere(db) {
			continue
		}
		if number, mayBeElsewhere := of(db, e.LastMove(db)); mayBeElsewhere {
			e.moves.leave(max(number, e.LastMove(db)), db, NoClients)
		}
	}
}

// IsSpare reports whether this shard keeps a moved database's keys only as a fallback, in case the new owner loses
// them.
func (e *Engine) IsSpare(db int) bool { return e.data.owned.spare.has(db) }
