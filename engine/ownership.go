package engine

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// A cluster may have several shards, each with an engine and a log of its own. A database is on one of them, and moves as a
// whole. The state of each shard says which databases it has: nothing else decides where a command may run. What comes for
// a database that is elsewhere does nothing, and gets ErrElsewhere.
//
// The shard that gets a database takes a copy of it and then follows the other one's stream of commands (feed.go), as a
// cluster does with a Redis (follow.go). What has arrived is in the database, which stays elsewhere for all clients. The steps of a
// move are these, the first two and the last in the log of the shard that gets it:
//
//   - Receive: the copying may begin. CancelMove ends it, and drops what has arrived.
//   - MustArrive: the other shard may leave the database from here on. Before level 3, CancelMove has no effect then.
//   - Leave, in the log of the other shard: from this entry on, the database is elsewhere there. Its stream has a mark
//     where that is, and no command for the database after it. If the operation comes again, the stream has the mark again. So
//     the move can be finished after any failure, even by a new copy.
//   - Arrive, where the stream has the mark: the database is here.
//   - Forget, in the log of the other shard: it deletes its keys.
//
// Either shard may lose most of its nodes meanwhile, and go on with less than it had (settle.go).
//
// Hence no two shards have a database at any time, and each write that one has acknowledged comes before the mark. No power cut takes a step
// back: the entries are on disk before they take effect (MustSync).
// Each move has a number, and those of a database rise. So an operation that comes late, or again, does no harm.

const (
	// ErrElsewhere is the reply to an operation that has done nothing, as it needs a database of another shard.
	ErrElsewhere Error = "TRYAGAIN The database is on another shard"

	errApart Error = "CROSSSLOT These databases are on different shards"
	errMoved Error = "ERR This move is over, or another one is under way"
)

// ownership says which databases are on this shard, and which parts of database 0, if that is cut (cut.go).
type ownership struct {
	away  numbers  // those that are elsewhere
	spare numbers  // of these: another shard surely has them, and the keys here are for the case that it loses them
	moves []uint64 // by number: the last move that has changed where it is; empty: none has
	cut   bool
}

// isPartial reports whether not each command can run here, in the database that it came for.
func (o *ownership) isPartial() bool { return o.cut || o.away != numbers{} }

// numbers is a set of databases and parts.
type numbers [2]uint64

func (n *numbers) has(i int) bool { return n[i>>6]&(1<<(i&63)) != 0 }

func (n *numbers) put(i int, in bool) {
	if n[i>>6] &^= 1 << (i & 63); in {
		n[i>>6] |= 1 << (i & 63)
	}
}

// opMove is an operation of level 2: what number db.
const opMove = 14

const (
	moveLeave      = 1
	moveForget     = 2
	moveReceive    = 3
	moveMustArrive = 4
	moveCancel     = 5
	moveCut        = 6
	moveDivide     = 7 // number is how many keys
	moveUnpack     = 8 // bytes follow (belongings.go)
	moveTake       = 9 // this and the next are of level 3 (settle.go)
	moveSpare      = 10
)

// Leave adds the operation that leaves a database to another shard.
func (b *BatchWriter) Leave(number uint64, db int) { b.move(moveLeave, number, db) }

// Forget adds the operation that deletes what a database had when it left.
func (b *BatchWriter) Forget(number uint64, db int) { b.move(moveForget, number, db) }

// Receive adds the operation that makes a database of another shard arrive here, from its beginning.
func (b *BatchWriter) Receive(number uint64, db int) { b.move(moveReceive, number, db) }

// MustArrive adds the operation after which a move can't be cancelled. It must be applied before the other shard gets Leave.
func (b *BatchWriter) MustArrive(number uint64, db int) { b.move(moveMustArrive, number, db) }

// CancelMove adds the operation that drops what has arrived. Then the move can't begin again, and the other shard may take the database back.
func (b *BatchWriter) CancelMove(number uint64, db int) { b.move(moveCancel, number, db) }

func (b *BatchWriter) move(what byte, number uint64, db int) {
	if b.begin(opMove); what != moveDivide && what != moveUnpack {
		b.sync()
	}
	b.data = append(b.data, what)
	b.uint(number)
	b.uint(uint64(db))
}

// moveChange reads an opMove for Changes: no client has caused it.
func (r *batchReader) moveChange() (what byte, number uint64, db int, packed []byte) {
	if r.more() {
		what = r.kind()
	}
	if what < moveLeave || what > moveSpare {
		r.fail("an operation of a move")
	}
	if number, db = r.uint(), r.db(); what == moveUnpack {
		packed = r.bytes()
	}
	return what, number, db, packed
}

// IsHere reports whether a database is on this shard, or a part of database 0.
func (e *Engine) IsHere(db int) bool {
	if db >= PartsFrom && !e.owned.cut {
		db = 0
	}
	return !e.owned.away.has(db)
}

// LastMove returns the last move that has taken a database from this shard, or brought it; 0: none has.
func (e *Engine) LastMove(db int) uint64 {
	if db >= len(e.owned.moves) {
		return 0
	}
	return e.owned.moves[db]
}

func (o *ownership) set(db int, here bool, number uint64, databases int) {
	moves := make([]uint64, databases) // a snapshot may have the old ones
	copy(moves, o.moves)
	moves[db] = number
	o.moves = moves
	o.away.put(db, !here)
	o.spare.put(db, false)
}

func (e *Engine) applyMove(r *batchReader, sink Sink, op int) {
	what, number, db, packed := r.moveChange()
	if r.err != nil {
		return
	}
	reply := sink.Reply(op)
	if db >= PartsFrom && !e.owned.cut && !e.IsHere(0) {
		e.empty(0) // it may have left just before it was cut
		e.addParts(false)
	}
	worked := false
	switch {
	case what == moveCut:
		worked = e.cut(sink)
	case what == moveDivide:
		worked = e.owned.cut
		e.divide(number)
	case what == moveUnpack:
		if worked = true; e.following.Move == number && e.following.Into == db {
			e.unpack(db, packed)
		}
	case db >= len(e.dbs):
	case what == moveTake || what == moveSpare:
		worked = e.settle(what, number, db, sink)
	default:
		worked = e.applyStepOfMove(what, number, db, sink)
	}
	if worked {
		reply.OK()
	} else {
		reply.Err(errMoved)
	}
}

// applyStepOfMove reports whether the step had its effect, now or before.
func (e *Engine) applyStepOfMove(what byte, number uint64, db int, sink Sink) bool {
	last, f := e.LastMove(db), &e.following
	if e.IsHere(db) {
		if what != moveLeave || number <= last || e.protected || e.owned.cut && (db == 0 || e.isDividing()) {
			return false
		}
		e.leave(number, db, sink)
		last = number
	}
	arrives := f.Move == number && f.Into == db
	switch what {
	case moveLeave:
		if number == last && e.feed.on {
			e.packBelongings(number, db)
			e.feed.append("PING", leftMark(number, e.clockMs))
		}
		return number == last
	case moveForget:
		if number == last && (f.Move == 0 || f.Into != db) { // else this comes again, and the database has begun to come back
			e.empty(db)
			e.owned.spare.put(db, false)
		}
		return number == last
	case moveReceive:
		if number <= last || f.Began != 0 && !(arrives && f.Fault != "") {
			return arrives
		}
		*f = Following{Move: number, Into: db, Began: e.index, MustArrive: arrives && f.MustArrive}
		e.owned.spare.put(db, false)
	case moveMustArrive:
		f.MustArrive = f.MustArrive || arrives
		return arrives
	case moveCancel:
		if number <= last || arrives && f.MustArrive && e.level < settleLevel {
			return number == last
		}
		e.owned.set(db, false, number, len(e.dbs))
		if arrives || e.level >= settleLevel && f.Move != 0 && f.Move < number && f.Into == db { // group 0 may have forgotten that one
			*f = Following{}
			e.empty(db)
		}
	}
	return true
}

// empty deletes the keys of a database that is elsewhere.
func (e *Engine) empty(db int) {
	for _, b := range e.belongings() {
		b.drop(e, db)
	}
	space := e.dbs[db].space
	e.dbs[db].space = nil // the garbage collector frees it, as after FLUSHDB
	switch {
	case !e.feed.on:
	case db < PartsFrom:
		e.feed.send(db, "FLUSHDB")
	case space != nil && !e.feed.brief: // other parts stay, and shards that follow one of these get nothing of this one
		space.Range(nil, nil, false, func(rec record) bool {
			e.feed.send(db, "DEL", rec.Key())
			return true
		})
	}
}

// A mark in the stream is a PING with a text, as other replicas take no notice of that.
const leftPrefix = "left "

func leftMark(number uint64, unixMs int64) []byte {
	return fmt.Appendf(nil, leftPrefix+"%d %d", number, unixMs)
}

// ReadLeft reports whether a command of the stream is the mark of a move, and returns the time there.
func ReadLeft(args [][]byte, number uint64) (unixMs int64, ok bool) {
	if len(args) != 2 || !EqualFold(args[0], "ping") {
		return 0, false
	}
	text, found := strings.CutPrefix(string(args[1]), fmt.Sprint(leftPrefix, number, " "))
	unixMs, err := strconv.ParseInt(text, 10, 64)
	return unixMs, found && err == nil
}

// arrive makes the database that is followed one of this shard. unixMs was the other one's time when it left: no key that had
// expired there comes back.
func (e *Engine) arrive(unixMs int64) {
	f := &e.following
	e.owned.set(f.Into, true, f.Move, len(e.dbs))
	e.dbs[f.Into].swappedAt = e.index
	e.clockMs = max(e.clockMs, unixMs)
	*f = Following{}
}

// leave makes a database one of another shard.
func (e *Engine) leave(number uint64, db int, sink Sink) {
	e.announce(db, NotifyFlush, "flush", nil) // for the caches of clients
	e.owned.set(db, false, number, len(e.dbs))
	e.dbs[db].swappedAt = e.index
	e.endBlocked(db, sink)
}

// endBlocked ends the calls that are blocked in a database. They begin again where that is then.
func (e *Engine) endBlocked(db int, sink Sink) {
	for _, call := range e.blocked.in(db) {
		e.blocked.remove(call)
		sink.Unblock(call.id).Err(ErrElsewhere)
	}
}

// in returns the calls that are blocked in a database, in the order in which they came.
func (s *blockedCalls) in(db int) (calls []*blockedCall) {
	if s.len() > 0 {
		s.byID.Scan(func(call *blockedCall) bool {
			if call.db == db {
				calls = append(calls, call)
			}
			return true
		})
	}
	return calls
}

// isBetween reports whether a database may be on its way, so that no shard has it for now. FLUSHALL would miss that, and has to be
// repeated on all shards.
func (e *Engine) isBetween() bool {
	between := e.following.MustArrive
	for db := range e.Left {
		between = between || !e.owned.spare.has(db)
	}
	return between
}

// Left calls yield for each database that has left this shard and still has its keys here.
func (e *Engine) Left(yield func(db int) bool) {
	f := &e.following
	for db := range e.dbs {
		if !e.IsHere(db) && e.dbs[db].space != nil && (f.Move == 0 || f.Into != db) && !yield(db) {
			return
		}
	}
}

// Misplaced returns why commands can't run as one on this shard, each in its database; "": they can. They could on another one
// after ErrElsewhere, and on none after another error.
func (e *Engine) Misplaced(commands iter.Seq2[*Command, Queued]) Error {
	if !e.owned.isPartial() {
		return ""
	}
	here, elsewhere, slot := false, false, -1
	for cmd, q := range commands {
		if cmd.Has(IgnoresDB) {
			continue
		}
		number, of, fault := e.locate(q.DB, cmd, q.Args)
		switch {
		case fault != "":
			return fault
		case of >= 0 && slot >= 0 && of != slot:
			return ErrCrossSlot
		case number == 0 && cmd.needsAllParts() && e.lacksPart():
			return errApart
		case of >= 0:
			slot = of
		}
		here, elsewhere = here || e.IsHere(number), elsewhere || !e.IsHere(number)
	}
	switch {
	case !elsewhere:
		return ""
	case here:
		return errApart
	}
	return ErrElsewhere
}

// commandsOf returns what a transaction runs. Its watches count as reads.
func (e *Engine) commandsOf(watches []Watch, queued []Queued) iter.Seq2[*Command, Queued] {
	return func(yield func(*Command, Queued) bool) {
		exists := []byte("exists")
		for _, w := range watches {
			if !yield(Lookup(exists), Queued{DB: w.DB, Args: [][]byte{exists, w.Key}}) {
				return
			}
		}
		for _, q := range queued {
			if cmd, fault := e.Resolve(q.Args); fault == "" && !yield(cmd, q) {
				return
			}
		}
	}
}

// blockOwnership is the block of a snapshot with ownership, unless all databases have always been here: away nmoves move{nmoves}, and
// the second word of away if database 0 is cut. blockSpare follows if there are spare copies.
const (
	blockOwnership = 12
	blockSpare     = 18
)

func (o *ownership) write(b *blockWriter) {
	if !o.isPartial() && len(o.moves) == 0 {
		return
	}
	dst := binary.AppendUvarint(nil, o.away[0])
	dst = binary.AppendUvarint(dst, uint64(len(o.moves)))
	for _, number := range o.moves {
		dst = binary.AppendUvarint(dst, number)
	}
	if o.cut {
		dst = binary.AppendUvarint(dst, o.away[1])
	}
	b.block(blockOwnership, dst, nil)
	if o.spare != (numbers{}) {
		b.block(blockSpare, binary.AppendUvarint(binary.AppendUvarint(nil, o.spare[0]), o.spare[1]), nil)
	}
}

// restoreOwnership reads the block of ownership, if b is at one.
func (e *Engine) restoreOwnership(b *blockReader) {
	if b.err != nil || b.kind != blockOwnership {
		return
	}
	d := payload{b: b}
	e.owned.away[0] = d.uint()
	for n := d.count(); n > 0 && b.err == nil; n-- {
		e.owned.moves = append(e.owned.moves, d.uint())
	}
	if d.pos < len(b.payload) {
		e.owned.cut, e.owned.away[1] = true, d.uint()
	}
	d.done()
	if b.next(); b.err == nil && b.kind == blockSpare {
		d = payload{b: b}
		e.owned.spare = numbers{d.uint(), d.uint()}
		d.done()
		b.next()
	}
}
