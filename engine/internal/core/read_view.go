package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/retention"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// A read that takes long would delay all clients of the engine's goroutine. View has a budget for
// it, and a ReadView runs what takes more on another goroutine, on the state of this moment. Its
// databases are copy-on-write: only what is changed in the meantime is copied.
//
//	if !e.View(db, cmd, args, nowMs, reply, engine.ShortRead) {
//		v := e.ReadView(db)
//		go func() { v.View(db, cmd, args, nowMs, reply); ... }() // then, on the engine's goroutine: v.Release()
//	}
//
// Before it replies, a handler calls Call.TooSlow with the size of its work. A command with very
// many arguments is too slow in any case.

// ShortRead is a budget of View that takes a millisecond or less.
const ShortRead = 4096

// ElementBytes estimates the size of an element. BytesPerStep is how many bytes a command can go
// through in the time for an element.
const (
	ElementBytes = 32
	BytesPerStep = 256
)

// TooSlow reports whether a read of so many steps is too long for the event loop. If so, the handler must return
// without a reply, and runs again on a ReadView. In Apply the steps are charged as a price instead, so they must follow
// from the arguments and the logical state.
func (c *Call) TooSlow(steps int) bool {
	c.long = c.budget > 0 && steps > c.budget
	if c.Charge(steps); steps > ShortRead && (c.applying || c.e.pauses.stops != nil) {
		c.Reply = &pausingReply{c.Reply, c}
	}
	return c.long
}

// CanRunInBackground reports whether a read needs nothing but the keys of its databases, and so
// can run on a ReadView.
func (cmd *Command) CanRunInBackground() bool { return cmd.Flags&CatScripting == 0 }

// ReadView is the state of some databases at one moment, for reads on another goroutine.
type ReadView struct {
	e     Engine // with the fields that reads need
	views []*keyspace.Snapshot
	owner *retention.Snapshots
	live  *indexes // of the engine that has made it

	stopped bool // by the function of OnPause
}

// ReadView returns the current state of some databases, for reads that were too much for View. During
// Apply, it may be called only between two operations.
func (e *Engine) ReadView(dbs ...int) *ReadView {
	v := &ReadView{e: Engine{opt: e.opt, config: e.config}, owner: &e.viewed, live: &e.indexes}
	v.e.connect()
	v.e.entry.applied, v.e.entry.clockMs, v.e.entry.level = e.entry.applied, e.entry.clockMs, e.entry.level
	v.e.data.dbs, v.e.data.owned = make([]database, len(e.data.dbs)), e.data.owned
	v.e.data.used, v.e.memory.viewRoom = e.data.used, e.memory.roomForScript(false)
	v.e.opt.Overdue = e.opt.Overdue.forView(&e.data, dbs, e.entry.clockMs)
	v.e.indexes.frozen, v.e.settings.values = true, e.settings.values
	for _, of := range dbs {
		v.e.data.dbs[of].catalog = e.data.dbs[of].catalog
		for db, space := range e.data.spaces(of) {
			if v.e.data.dbs[db].space == nil {
				view := v.owner.Take(space)
				v.views = append(v.views, view)
				v.e.data.dbs[db].space = view.View()
			}
		}
	}
	return v
}

// View is Engine.View on the state of v. One goroutine at a time may call it.
func (v *ReadView) View(db int, cmd *Command, args [][]byte, nowMs int64, r Reply) {
	if v.stopped {
		return
	}
	v.stopped = true
	defer func() { verdictOfPanic(recover()) }()
	v.e.View(db, cmd, args, nowMs, r, 0)
	v.stopped = false
}

// OnPause sets a function that View calls on its goroutine after about every millisecond of work. The function may
// block. If it returns true, View returns at once and leaves an incomplete reply, and later calls of View do nothing.
func (v *ReadView) OnPause(f func() (stop bool)) { v.e.pauses.stops = f }

// UseClock gives v a clock by which it ends queries with a TIMEOUT. The goroutine of View calls it.
func (v *ReadView) UseClock(nowMs func() int64) { v.e.reads.nowMs = nowMs }

// Release frees v after the last View. The engine's goroutine must call it.
func (v *ReadView) Release() { v.owner.Release(v.views) }
