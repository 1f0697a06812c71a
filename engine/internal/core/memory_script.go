package core

// A script shows its need for memory one command at a time, but a cache may evict only if the whole need fits. When a
// write of a script lacks room, the script therefore continues as a trial run. Each write that does not fit is skipped,
// its price is added to the need, and the script gets the integer 1 as its reply. A trial run is always rolled back,
// and its reply is dropped. The script is then postponed or refused as a whole (memory_postpone.go).

// trialStepsMax ends the trial run of a long script, because a script may loop until a skipped write has an effect.
// The prices of expensive commands count as steps (meter.exceeds).
const trialStepsMax = 10_000_000

// mayWait reports whether the script can be postponed. hasWritten says whether any of its writes has taken effect.
func (h *scriptHost) mayWait(hasWritten bool) bool {
	m := &h.caller.e.memory
	// A4: a rollback takes back neither the writes nor the messages from before the savepoint.
	canUndo := h.trialEnd != 0 || !m.postponer.isTransaction && !(hasWritten && h.wroteBefore) && h.published == 0
	return m.postponer.isAllowed && (m.guarded || canUndo)
}

// skipsWrite begins or continues a trial run after the current command was refused, and reports whether it has replied
// to the command. written is the first key that the command writes.
func (h *scriptHost) skipsWrite(written []byte) bool {
	e := h.caller.e
	p := &h.caller.e.memory.postponer
	if !h.call.cmd.Flags.Logged() || !h.mayWait(h.hadWritten) {
		return false
	}
	// If eviction cannot help the first write, the script must get the command's error, which it may handle.
	p.need.EndCommand(written)
	if p.need.Exceeds(e.entry.limit.Bytes, p.taken()) || !h.hadWritten && !p.plan(0) {
		return false
	}
	if h.saved == nil { // The skipped write has had no effect, so only earlier writes precede this savepoint.
		h.saved = e.save()
		h.wroteBefore = h.hadWritten
	}
	m := h.caller.machine()
	if h.trialEnd == 0 {
		h.trialEnd = m.vm.Steps() + trialStepsMax
		m.reply.Reply = Discard
	}
	e.memory.refused = false
	h.call.Int(1)
	return true
}

// hasMeasuredTooLong reports whether the trial run must end. Nodes may notice the end at different steps (L3), so no
// command runs after trialEnd.
func (h *scriptHost) hasMeasuredTooLong() bool {
	return h.trialEnd != 0 && h.long != nil && h.caller.machine().vm.Steps() > h.trialEnd
}

// checkMemory aborts the script if its last write was refused for lack of memory, or exceeded the hard memory limit
// (A2 in memory.go). If the script's first write is refused, the script only receives the command's error.
func (h *scriptHost) checkMemory(cmd *Command) {
	switch m := &h.caller.e.memory; {
	case !m.refused && (cmd.Flags&DenyOOM == 0 || m.room() >= 0):
		m.postponer.need.Fitted(0)
	case m.refused && !h.hadWritten:
		m.refused = false
		h.wrote = false
		h.lackedRoom = true
	default:
		h.outgrew = true
		h.answer.Interrupt()
	}
}

// undoForMemory rolls back a script that lacked room, and then postpones or refuses the script. taken is the memory
// that the operation had taken at the script's end.
func (h *scriptHost) undoForMemory(taken int) {
	c := h.caller
	p := &h.caller.e.memory.postponer
	h.wroteBefore = h.wroteBefore && h.trialEnd == 0
	if h.saved != nil {
		c.e.restore(h.saved)
	}
	if h.trialEnd == 0 && !h.hasFailed { // The script's own reply was already sent.
		return
	}
	if h.mayWait(true) {
		p.need.EndScript(taken-p.taken(), !h.hasFailed && !h.hasMeasuredTooLong())
		p.noteKeys(c.db, c.cmd, c.Args)
		if !p.isTransaction && p.decide(p.taken()) {
			return
		}
	}
	if h.wroteBefore {
		c.e.scripting.fail(c.Reply, errScriptNoRoom+firstWritesStay)
	} else {
		c.Reply.Err(errScriptNoRoom)
	}
}
