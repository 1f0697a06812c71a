package engine

import "github.com/laurocaetano/foxtail/engine/value"

// Overdue guards reads while the log cannot take the entry that expires keys. The state's time then stands still, and a
// read would return a value after its TTL. The read cannot report the key as absent either: a write that extends the
// TTL may still commit with an earlier time.
//
// View replies with Fault to a read of a key whose deadline, or that of one of its fields or members, is at or before
// UpToMs and has not taken effect. Apply is not affected, nor is a View with the time 0, which inspects the state as of
// its last entry and serves no client.
type Overdue struct {
	UpToMs int64 // 0: the log advances
	Fault  Error
}

// isSet reports whether any key can be overdue for a call.
func (o *Overdue) isSet(c *Call) bool { return o != nil && o.UpToMs > c.dueMs && !c.applying }

// refusesOverdue is Overdue.refuses for the call that a script is about to make. A refused call is over.
func (h *scriptHost) refusesOverdue() bool {
	o := h.caller.e.opt.Overdue
	refused := o.isSet(&h.call) && o.refuses(&h.call)
	if refused {
		h.call = Call{}
	}
	return refused
}

// refuses reports whether a read may return the value of an overdue key. If so, it has replied with the error.
// Commands that only list or count keys are not refused.
func (o *Overdue) refuses(c *Call) (refused bool) {
	keys, _ := c.cmd.KeysOf(c.Args, nil) // the command itself rejects malformed arguments
	for _, key := range keys {
		if rec, found := c.peek(key); found && !isDue(rec, c.dueMs) {
			refused = refused || isDue(rec, o.UpToMs) || value.HasDue(rec, o.UpToMs)
		}
	}
	if !refused && c.readsUnnamedKeys() {
		for _, space := range c.e.data.spaces(shown(c.db)) {
			ms, has := space.NextDeadlineAfter(c.dueMs)
			refused = refused || has && ms <= o.UpToMs
		}
	}
	if refused {
		c.Err(o.Fault)
	}
	return refused
}

// readsUnnamedKeys reports whether a read may return values of keys that its arguments do not name.
func (c *Call) readsUnnamedKeys() bool {
	if c.cmd.Name != "sort_ro" {
		return c.cmd.Flags&FiltersKeys != 0
	}
	for i := 2; i < len(c.Args); i++ {
		if c.ArgIs(i, "by") || c.ArgIs(i, "get") {
			return true
		}
	}
	return false
}
