package core

import (
	"math"
)

// A shard may lose most of its nodes, and go on with one that lacks the last entries. Then its state may say that it
// has a database that has left it, or lack one that has arrived. Group 0 knows better, as no shard moves a database
// without noting it there:
//
//   - Disown, before the node starts again: the shard has nothing any more that another one may have by now.
//   - Take: group 0 says that a database is here, and that no move of it is under way. It is here from now on, with
//     what there is: all that it had when it left, or what has arrived of it, or nothing.
//
// As these nodes may be lost with the only copy, the shard that a database has left keeps its keys until enough nodes
// of the other one have them (Forget). Spare notes that this is so: FLUSHALL then need not wait.

// settleLevel is the level of Take and Spare. From there on, a move can be cancelled until the database has arrived.
const settleLevel = 3

// Take adds the operation that makes a database one of this shard, unless a later move than this has changed where it
// is.
func (b *BatchWriter) Take(number uint64, db int) { b.move(moveTake, number, db) }

// Spare adds the operation that notes that another shard has the database since a move, unless a later one has changed
// that.
func (b *BatchWriter) Spare(number uint64, db int) { b.move(moveSpare, number, db) }

// settle reports whether a database is now where group 0 says.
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

// Disown makes the shard let go of each database and part that may be elsewhere. Their keys stay for now. of gets the
// last move that has brought one here, and returns the one that may have taken it to another shard. cut says that
// database 0 is cut, and has been divided. Disown is called between entries.
func (e *Engine) Disown(cut bool, of func(db int, last uint64) (number uint64, mayBeElsewhere bool)) {
	if cut && !e.data.owned.cut && e.data.isHere(0) {
		e.changes.drop(0) // they would have prevented the cut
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

// IsSpare reports whether the keys of a database are here for the case that the shard that has it loses them.
func (e *Engine) IsSpare(db int) bool { return e.data.owned.spare.has(db) }
