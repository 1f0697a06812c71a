package core

// An entry may take long. Now and then, Apply asks OnPause's function whether to go on. That may
// return much later, when the caller of Apply has done other work on the same goroutine (a
// coroutine). Meanwhile the entry is suspended:
//
//   - L1 While an entry is suspended, no method of the engine is called that reads or changes keys.
//     Figures, users and blocked calls may be looked up.
//   - L2 When and how often an entry is suspended depends on clocks, and changes nothing else.

// pauses counts the work of an entry, and lets it be suspended.
type pauses struct {
	pause   func(between bool) // OnPause; may be nil
	workMax int                // between two calls of it
	work    int                // since the last one

	stops func() bool // ReadView.OnPause; may be nil
}

// OnPause sets the function that Apply calls where the entry can be suspended: after each slow
// command, after so many quick ones, and while a script runs. nil: it never is. between is true after
// an operation, and false in the middle of one.
func (e *Engine) OnPause(quick int, f func(between bool)) {
	e.pauses.pause, e.pauses.workMax = f, quick
}

// worked counts a command that has run.
func (p *pauses) worked(cmd *Command) {
	if cmd.Flags&(Fast|Cheap) != 0 {
		p.work++
	} else {
		p.work += p.workMax
	}
}

// CountSteps counts n steps of work, in elements or keys. A handler calls CountSteps at least once a millisecond, so
// that the entry can be suspended. A blocked call that is being served is not suspended, because its reply goes to
// another client than the entry's.
//
// CountSteps unwinds the handler by a panic if a verdict has ended the command (meter.go), or if nobody waits for the
// read any more. Code in the core that must not be left halfway counts by pauses.countSteps instead.
func (c *Call) CountSteps(n int) {
	p := &c.e.pauses
	switch {
	case c.applying:
		if p.work += n; p.work >= p.workMax && c.serving == nil {
			if p.ifDue(false); c.metered {
				c.e.meter.poll(c)
			}
		}
	case c.metered:
		c.e.meter.workOutsideLog(n)
	case p.stops != nil:
		if p.work += n; p.work >= ShortRead {
			if p.work = 0; p.stops() {
				panic(unwinding{Kill})
			}
		}
	}
}

func (p *pauses) countSteps(n int) {
	p.work += n
	p.ifDue(false)
}

// pausingReply is a long reply of a read: the entry may be suspended after each element, and a ReadView may pause.
type pausingReply struct {
	Reply
	c *Call
}

// Bulk implements Reply.
func (r *pausingReply) Bulk(b []byte) {
	r.Reply.Bulk(b)
	r.c.CountSteps(1 + len(b)/BytesPerStep)
}

// ChangeMax is how many elements of a key one change removes, so that the entry can be suspended after it.
const ChangeMax = 1024

// ifDue lets the entry be suspended after enough work.
func (p *pauses) ifDue(between bool) {
	if p.pause != nil && p.work >= p.workMax {
		p.work = 0
		p.pause(between)
	}
}

func (p *pauses) now() {
	if p.pause != nil {
		p.pause(false)
	}
}
