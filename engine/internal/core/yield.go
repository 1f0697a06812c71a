package core

// Applying an entry can take long, so Apply periodically calls the OnPause callback. The callback may return much
// later, after the caller of Apply has done other work as a coroutine. Meanwhile the entry is suspended:
//
//   - L1 While an entry is suspended, no method of the engine is called that reads or changes keys.
//     Figures, users and blocked calls may be looked up.
//   - L2 When and how often an entry is suspended depends on clocks, and changes nothing else.

// pauses counts the work of applying an entry, and periodically yields so that the node can do other work.
type pauses struct {
	onPause       func(between bool) // may be nil
	stepsPerPause int                // stepsPerPause is the number of steps between two calls of onPause.
	steps         int                // since the last call of onPause

	onViewPause func() bool // set by ReadView.OnPause; may be nil
}

// OnPause sets the callback through which Apply yields. Apply calls f after each slow command, after the given number
// of quick commands, and periodically during a script. The argument of f is true between two operations, and false in
// the middle of one. With a nil f, Apply never yields.
func (e *Engine) OnPause(quick int, f func(between bool)) {
	e.pauses.onPause, e.pauses.stepsPerPause = f, quick
}

// countCommand counts a finished command toward the next pause. A fast command counts as one step, and any other
// command makes a pause due at once.
func (p *pauses) countCommand(cmd *Command) {
	if cmd.Flags&(Fast|Cheap) != 0 {
		p.steps++
	} else {
		p.steps += p.stepsPerPause
	}
}

// CountSteps counts n steps of work, in elements or keys. A handler calls CountSteps at least once a millisecond, so
// that the entry can be suspended.
//
// CountSteps aborts the handler by a panic if a log entry has ended the command (meter.go), or if nobody waits for the
// read any more. Code in the core that must not be left halfway counts by pauses.countSteps instead.
func (c *Call) CountSteps(n int) {
	p := &c.e.pauses
	switch {
	case c.applying:
		p.steps += n
		if p.steps >= p.stepsPerPause && c.mayYield() {
			p.pauseIfDue(false)
			if c.metered {
				c.e.meter.abortIfKilled(c)
			}
		}
	case c.metered:
		// The call belongs to a read-only script on the event loop, which cannot yield and has a work limit instead.
		c.e.meter.countReadWork(n)
	case p.onViewPause != nil:
		// The call is a background read, whose callback returns true to cancel the read.
		p.steps += n
		if p.steps >= ShortRead {
			p.steps = 0
			if p.onViewPause() {
				panic(handlerAbort{Kill})
			}
		}
	}
}

// mayYield reports whether the log entry may be suspended inside this call. A blocked call that is being served
// (c.servedKeys is set) replies to another client than the current operation does, and so may yield only if its reply
// is buffered.
func (c *Call) mayYield() bool {
	_, isBuffered := c.Reply.(*bufferedUnblockReply)
	return c.servedKeys == nil || isBuffered
}

// countSteps counts n steps of work inside an operation, and yields if a pause is due. Unlike Call.CountSteps, it never
// aborts the command.
func (p *pauses) countSteps(n int) {
	p.steps += n
	p.pauseIfDue(false)
}

// pausingReply wraps the Reply of a large read and counts each element as work, so that Apply or a ReadView can yield
// while the reply is written.
type pausingReply struct {
	Reply
	c *Call
}

// Bulk implements Reply by writing b and counting the work, which may yield.
func (r *pausingReply) Bulk(b []byte) {
	r.Reply.Bulk(b)
	r.c.CountSteps(1 + len(b)/BytesPerStep)
}

// ChangeMax is the most elements that a command removes from a key at a time, so that Apply can yield between the
// batches.
const ChangeMax = 1024

// pauseIfDue calls the OnPause callback if at least stepsPerPause steps were counted since the last pause.
func (p *pauses) pauseIfDue(isBetweenOps bool) {
	if p.onPause != nil && p.steps >= p.stepsPerPause {
		p.steps = 0
		p.onPause(isBetweenOps)
	}
}

// pauseNow yields to the node's other work in the middle of an operation, whether or not a pause is due.
func (p *pauses) pauseNow() {
	if p.onPause != nil {
		p.onPause(false)
	}
}
