package resp

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// A read of the whole database 0, such as DBSIZE, must cover each slot range exactly once, although ranges move between
// the visits to two shards, and the placement lags behind. So only a shard's own log says which ranges a reply covers:
//
//   - The client's node tells the shard which ranges have been read already (skipSlotsCommand).
//   - The shard reads its other ranges, and names them before its reply (slotsMark). It refuses if there are none.
//   - The client's node continues with the shards that the placement gives for the remaining ranges.
//
// No range is read again, so continuous moves cannot starve a long read. A range that no shard owns is awaited as it is
// by GET, and the read fails after forwardTimeout without progress.

const (
	// skipSlotsCommand takes a slotSet, and lasts until it is sent again. It has no row in the command table, so that
	// clients can neither see it nor have it forwarded.
	skipSlotsCommand = "_skipslots"
	// slotsMark begins the push that precedes a shard's reply. A slotSet and CRLF follow.
	slotsMark = ">2\r\n+slots\r\n+"
)

// slotSet has a bit for each slot range of database 0. Nodes exchange the set as a hexadecimal number.
type slotSet uint64

const allSlots slotSet = 1<<engine.Parts - 1

func (s slotSet) String() string { return strconv.FormatUint(uint64(s), 16) }

// parseSlotSet parses a hexadecimal bit mask with one bit for each slot range of database 0.
func parseSlotSet(text []byte) (s slotSet, ok bool) {
	n, err := strconv.ParseUint(string(text), 16, 64)
	return slotSet(n), err == nil
}

// shardsOf returns the shards that store the given slot ranges, in ascending order.
func (p *Placement) shardsOf(slots slotSet) []uint32 {
	var shards []uint32
	for i, shard := range p.Of[engine.PartsFrom:] {
		if slots>>i&1 != 0 {
			shards = append(shards, shard)
		}
	}
	return distinct(shards)
}

// mergesReads reports whether a command is a read of the engine, such as DBSIZE, whose replies from several shards are
// merged into one.
func mergesReads(row *engine.Command) bool {
	// Spread is nil for a command that runs on one shard, and Do is nil for a session command.
	if row.Spread == nil || row.Do == nil || row.Flags.Logged() {
		return false
	}
	return row.Spread.Join != engine.JoinNone && row.Spread.Join != engine.JoinRelay
}

// readsAllSlots reports whether the command's reply in database db is right only if each slot range is read once.
func (cmd *command) readsAllSlots(db int) bool { return cmd.mergesReads && db == 0 }

// The client's node.

// slotCoverage records which slot ranges the shards have read for one call.
type slotCoverage struct {
	merged      slotSet // the ranges in forwardedCall.mergedReply
	inNextReply slotSet // the ranges of the reply that arrives next; empty if that reply has no mark
	isUnchecked bool    // a shard has replied without a mark, as it does unless the call reads all slots
}

// noteMerged adds the slot ranges of the reply that was just merged to s.merged. It reports whether the read has
// certainly advanced, which is unknown once a shard has replied without naming its ranges.
func (s *slotCoverage) noteMerged() (hasAdvanced bool) {
	s.isUnchecked = s.isUnchecked || s.inNextReply == 0
	s.merged |= s.inNextReply
	s.inNextReply = 0
	return !s.isUnchecked
}

// prepareRetry prepares the retry of a read across shards, and reports whether the replies that were merged so far
// remain valid. The read must begin again if there are none, or if a shard has not named the slot ranges of its reply.
func (s *slotCoverage) prepareRetry() (keepsReplies bool) {
	s.inNextReply = 0
	if s.isUnchecked {
		s.merged = 0
	}
	return s.merged != 0
}

// readsAllSlots reports whether the call is a read of the whole database 0, such as DBSIZE, outside a transaction.
func (call *forwardedCall) readsAllSlots() bool {
	return call.steps == nil && call.cmd.readsAllSlots(call.db)
}

// appendSkipSlots tells the remote session which slot ranges the call must omit, unless the session knows them already.
func (f *forwardSession) appendSkipSlots(call *forwardedCall) {
	if call.readsAllSlots() && f.skippedSlots != call.slotCoverage.merged {
		f.skippedSlots = call.slotCoverage.merged
		f.out = client.AppendCommand(f.out, skipSlotsCommand, f.skippedSlots.String())
		call.repliesToSkip++
	}
}

// takeSlotsMark reports whether a push message from another shard names the slot ranges that its next reply covers. If
// so, the oldest call will continue with the shards of the unread ranges, unless an earlier shard has named no ranges.
func (f *forwardSession) takeSlotsMark(message []byte) bool {
	text, isMark := bytes.CutPrefix(message, []byte(slotsMark))
	slots, isSet := parseSlotSet(bytes.TrimSpace(text))
	if !isMark || !isSet || len(f.calls) == 0 {
		return false
	}

	call := f.calls[0]
	call.slotCoverage.inNextReply = slots
	if !call.slotCoverage.isUnchecked {
		call.remainingShards = f.conn.srv.topology.placement.shardsOf(allSlots &^ call.slotCoverage.merged &^ slots)
	}
	return true
}

// isolateOldest stops the parsing until the oldest request has its reply, and reports whether no later request has
// started. Only then may a read visit another shard, or it could see a later write of its connection (S3). A read is
// isolated from its start, unless this node did not know then that database 0 is partitioned.
func (q *queue) isolateOldest() bool {
	q.Bar(q.Front())
	return len(q.All()) == 1 || q.All()[1].Is(flow.Held)
}

// The shard that reads.

// takeSkipSlots runs a request if it is the internal command with which another node names the slot ranges that reads
// such as DBSIZE must omit. It reports whether the request was that command.
func (c *Conn) takeSkipSlots(args [][]byte) bool {
	if c.mode != Forwarded || len(args) != 2 || string(args[0]) != skipSlotsCommand {
		return false
	}

	slots, ok := parseSlotSet(args[1])
	if ok {
		c.skippedSlots = slots
		c.reply(engine.Reply.OK)
	}
	return ok
}

// checkSlots decides whether this shard, with the slot ranges that it owns now, answers a read of the whole database 0
// outside a transaction. It returns any push message that must precede the reply, or engine.ErrElsewhere.
func (c *Conn) checkSlots(cmd *command) (mark []byte, problem engine.Error) {
	var owned slotSet
	for i := range engine.Parts {
		owned |= slotSet(b2i(c.srv.engine().IsHere(engine.PartsFrom+i))) << i
	}
	unread := owned &^ c.skippedSlots

	// A Redis Cluster client gets this shard's part, and another direct client needs all slot ranges. A forwarded
	// session gets the unread ranges, which the mark names.
	switch {
	case c.coversOnlyOwnShard(cmd):
		return nil, ""
	case c.mode != Forwarded && owned == allSlots:
		return nil, ""
	case c.mode == Forwarded && unread != 0:
		return fmt.Appendf(nil, "%s%v\r\n", slotsMark, unread), ""
	}
	return nil, engine.ErrElsewhere
}

// runReadOnAllSlots runs a read of the whole database 0, such as DBSIZE, without the slot ranges (parts) that other
// shards have read already. It returns false, without a reply, if the read exceeds the work budget.
//
// A transaction uses runReadOnState instead, because the engine refuses the transaction unless this shard has all
// slots. The callers choose between the two functions, which spares GET a call.
func (c *Conn) runReadOnAllSlots(w *replyWriter, cmd *command, args [][]byte, tracks bool, budget int) (done bool) {
	mark, problem := c.checkSlots(cmd)
	if problem != "" {
		w.Err(problem)
		return true
	}

	start := w.Mark()
	w.Raw(mark)
	c.srv.engine().WithoutParts(uint64(c.skippedSlots), func() {
		done = c.runReadOnState(w, cmd, 0, args, tracks, budget)
	})
	if !done {
		w.Rollback(start)
	}
	return done
}
