package resp

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
)

// A flush follows the rule of forward_slots.go: only a shard's own log says which data a reply covers.
//
//   - Before its OK, a shard names the databases and slot ranges that it owns (flushedMark).
//   - The client's node continues with the shards that the placement gives for the remaining data. If those shards have
//     replied already, the placement is outdated, and the node waits for a new one for up to forwardTimeout.
//   - The client gets OK only when all data has been named, and otherwise -UNCERTAIN.
//
// Inside ONCE, each shard flushes only once, so the call misses data that moves to a shard that has replied.
//
// Versions up to 0.9.1 ignore the mark, and send none. Such a shard is trusted for the data that the placement has
// given to the shard both before and after the visit.

// flushedMark begins the push that precedes a shard's OK. A digit for each database and slot range follows, which is 1
// if the shard owns that data, and then CRLF.
const flushedMark = ">2\r\n+flushed\r\n+"

// numberSet is a set of databases and slot ranges, indexed like Placement.Of.
type numberSet [engine.Numbers]bool

// flushesSeveral reports whether the command in database db flushes data that can be on several shards.
func (cmd *command) flushesSeveral(db int) bool {
	return cmd.isFlush() && !cmd.isRelayed() && (db == 0 || cmd.row.Has(engine.AllDBs))
}

// firstFlushed returns the number from which the command must flush all databases and slot ranges. The slot ranges
// stand for database 0, whether or not that database is partitioned.
//
// REQUIRES: flushesSeveral.
func (cmd *command) firstFlushed() int {
	if cmd.row.Has(engine.AllDBs) {
		return 1
	}
	return engine.PartsFrom
}

// The client's node.

// flushCoverage records which data the shards have flushed for one call.
type flushCoverage struct {
	missing          numberSet  // the data that no shard has flushed yet
	ownedInNextReply *numberSet // the data of the reply that arrives next; nil if that reply has no mark
	placementAtSend  *Placement
	visits           map[uint32]*Placement // for each shard that has replied OK, placementAtSend of that visit

	isOnce bool
	// onceReplyNumber is the database or slot range with which the stored reply of ONCE moves between shards.
	onceReplyNumber int
}

// newFlushCoverage returns the state of a flush that has visited no shard.
func newFlushCoverage(call *forwardedCall) *flushCoverage {
	f := &flushCoverage{visits: map[uint32]*Placement{}, isOnce: call.isOnce(), onceReplyNumber: call.db}
	if call.db == 0 {
		f.onceReplyNumber = engine.PartOf(0)
	}
	for number := call.cmd.firstFlushed(); number < engine.Numbers; number++ {
		f.missing[number] = true
	}
	return f
}

// noteSent records the placement under which the flush is sent to its next shard, and forgets which data the previous
// shard has reported as its own.
func (f *flushCoverage) noteSent(places *Placement) {
	f.placementAtSend = places
	f.ownedInNextReply = nil
}

// noteMark records which data the replying shard owns. digits comes from the shard's flushedMark, and has a '1' for
// each database or slot range that the shard owns.
func (f *flushCoverage) noteMark(digits []byte) {
	f.ownedInNextReply = new(numberSet)
	for number := range min(len(digits), engine.Numbers) {
		f.ownedInNextReply[number] = digits[number] == '1'
	}
}

// noteOK records that a shard has replied OK to the flush, and removes that shard's data from f.missing. If the shard
// has not reported its data, the data counts that the placement gave to the shard both at the request and now.
func (f *flushCoverage) noteOK(shard uint32, places *Placement) {
	f.visits[shard] = f.placementAtSend
	owns := func(number int) bool {
		if f.ownedInNextReply != nil {
			return f.ownedInNextReply[number]
		}
		return f.placementAtSend.Of[number] == shard && places.Of[number] == shard
	}

	// A shard that has received the stored reply of an earlier shard repeats that reply, and flushes nothing.
	hasReceivedReply := f.isOnce && owns(f.onceReplyNumber) && !f.missing[f.onceReplyNumber]
	if hasReceivedReply {
		return
	}

	for number := range f.missing {
		f.missing[number] = f.missing[number] && !owns(number)
	}
}

func (f *flushCoverage) isComplete() bool { return f.missing == numberSet{} }

// nextShard returns the lowest shard that may flush some of the missing data, or 0 if the placement shows none.
func (f *flushCoverage) nextShard(places *Placement) uint32 {
	var shards []uint32
	for number, shard := range places.Of {
		visit := f.visits[shard]
		// A shard is visited again only if the placement has changed since its visit, and never inside ONCE.
		mayRepeat := !f.isOnce && visit != places
		if f.missing[number] && (visit == nil || mayRepeat) {
			shards = append(shards, shard)
		}
	}

	if len(shards) == 0 {
		return 0
	}
	return slices.Min(shards)
}

// takeFlushedMark reports whether a push from another shard is a flushedMark, and passes the mark to the oldest call.
func (f *forwardSession) takeFlushedMark(message []byte) bool {
	digits, isMark := bytes.CutPrefix(message, []byte(flushedMark))
	if isMark && len(f.calls) > 0 && f.calls[0].flush != nil {
		f.calls[0].flush.noteMark(digits)
	}
	return isMark
}

// continueFlush takes a shard's OK for the oldest request, and reports whether the request has its reply. Otherwise the
// flush is on its way to the next shard, or waits to be resent.
func (fw *forwarder) continueFlush(r *request, message []byte) (done bool) {
	c := fw.conn
	call := r.Op.forwarded
	places := c.srv.topology.placement
	call.flush.noteOK(call.session.shard, places)
	if call.flush.isComplete() {
		call.finish(c, r.Op.suppressesReply, message)
		return true
	}

	call.mayHaveRun = true // A refusal by the next shard does not undo the flush.
	call.chooseFlushShard(places)
	if call.awaitsPlacement() {
		fw.scheduleResend(call)
		return false
	}
	return fw.sendToNextShard(call, fw.sessionForResend(call.fixedShard))
}

// chooseFlushShard prepares a flush for its next shard.
func (call *forwardedCall) chooseFlushShard(places *Placement) {
	call.fixedShard = call.flush.nextShard(places)
	call.flush.noteSent(places)
}

// awaitsPlacement reports whether the call is a flush that knows no shard for its remaining data.
func (call *forwardedCall) awaitsPlacement() bool { return call.flush != nil && call.fixedShard == 0 }

// The shard that flushes.

// flushReply is the reply to a flush of data that can be on several shards.
type flushReply struct {
	*replyWriter
	conn *Conn
	cmd  *command
}

// OK implements engine.Reply. For a forwarded session, it precedes the OK with a push message that lists the databases
// and slot ranges that this shard owns. A direct client gets -UNCERTAIN if the shard lacks some of the data that the
// client wants flushed. The engine calls OK right after the flush, so the ownership has not changed.
func (r flushReply) OK() {
	digits := make([]byte, engine.Numbers)
	for number := range digits {
		digits[number] = '0' + byte(b2i(r.srv.engine().IsHere(number)))
	}
	lacksData := slices.Contains(digits[r.cmd.firstFlushed():], '0')
	wantsOwnShard := r.conn.coversOwnShard(r.cmd) && r.srv.topology.placement.Cut

	switch {
	case r.conn.mode == Forwarded:
		r.Raw(slices.Concat([]byte(flushedMark), digits, []byte("\r\n")))
	case lacksData && !wantsOwnShard:
		// This node did not know of a second shard, or of the partitioning. The node cannot continue the flush, because
		// later requests of the connection may have started.
		r.Err(errUncertain)
		return
	}
	r.replyWriter.OK()
}
