package resp

import (
	"runtime"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// backgroundReads are the reads that run in the background, and those that wait for that. There
// are never more at a time than leave the loop a processor. One that waits has no view of the
// state yet: it reads what is true when it begins (S2 asks for no more).
type backgroundReads struct {
	*env
	busy *busy

	running int
	waiting []backgroundRead

	indexing []backgroundRead // wait for a search index to be complete, and take no processor

	guest        func() // starts other work that waits for a place (lend); nil: none does
	guestWasLast bool
}

// indexWaitMax is how long a read waits for a search index.
const indexWaitMax = 30 * time.Second

type backgroundRead struct {
	conn  *Conn
	reads *exec
	since time.Duration // when it began to wait
}

// budget is how much work a read may be on the loop; 0: any, as it can't run elsewhere.
func (b *backgroundReads) budget(cmd *command) int {
	if b.background == nil || !cmd.row.CanRunInBackground() {
		return 0
	}
	return engine.ShortRead
}

// readInBackground runs reads, which are at the front of the queue, on another goroutine. Nothing
// behind them is parsed until they are replied to.
func (c *Conn) readInBackground(reads *exec) {
	c.queue.runsInBackground()
	s := c.srv
	s.backgroundReads.waiting = append(s.backgroundReads.waiting, backgroundRead{c, reads, s.now.Mono})
	s.backgroundReads.start()
}

// start starts as many of the waiting reads as may run now.
func (b *backgroundReads) start() {
	for !b.busy.on && (len(b.waiting) > 0 || b.guest != nil) && b.running < max(1, runtime.NumCPU()/2) {
		if b.guestWasLast = b.guest != nil && (!b.guestWasLast || len(b.waiting) == 0); b.guestWasLast {
			start := b.guest
			b.guest = nil
			start()
			continue
		}
		next := b.waiting[0]
		b.waiting[0] = backgroundRead{}
		b.waiting = b.waiting[1:]
		switch {
		case next.conn.closed:
		case next.awaitsIndex():
			b.indexing = append(b.indexing, next)
		default:
			next.start()
		}
	}
}

// lend runs work of some milliseconds in the place of a read, and then done on the loop. If reads wait, they and such
// work take turns. REQUIRES: done of the last call has been called.
func (b *backgroundReads) lend(work, done func()) {
	b.guest = func() {
		b.running++
		b.inBackground(work, func() {
			b.running--
			done()
			b.start()
		})
	}
	b.start()
}

// awaitsIndex reports whether one of the reads needs a search index that is not complete.
func (b backgroundRead) awaitsIndex() bool {
	for cmd, read := range b.reads.reads {
		if engine.AwaitsIndex(b.conn.srv.engine(), read.DB, cmd, read.Args) {
			return true
		}
	}
	return false
}

// checkIndexes starts the reads whose indexes are complete now, and ends those that have waited too long. It needs no
// timer, as one turn follows the other while an index is built.
func (b *backgroundReads) checkIndexes() {
	if len(b.indexing) == 0 || b.busy.on {
		return
	}
	reads := b.indexing
	b.indexing = nil
	for _, r := range reads {
		switch {
		case r.conn.closed:
		case !r.awaitsIndex():
			b.waiting = append(b.waiting, r)
		case r.conn.srv.now.Mono-r.since >= indexWaitMax:
			r.conn.finish(func(out engine.Reply) { out.Err(engine.ErrIndexing) })
		default:
			b.indexing = append(b.indexing, r)
		}
	}
	b.start()
}

// start runs the reads on the state of now.
func (b backgroundRead) start() {
	c, reads, s := b.conn, b.reads, b.conn.srv
	fault, isRelayed := s.engine().Misplaced(reads.reads), reads.single && reads.steps[0].cmd.isRelayed()
	if (fault == engine.ErrElsewhere || fault != "" && isRelayed) && c.face != Far {
		c.frontIsMisplaced(c.out.Mark())
		return
	}
	s.backgroundReads.running++
	cmd, args := c.queue.front().cmd, [][]byte(nil)
	if reads.single {
		args = reads.steps[0].args
	}
	reads.note(c)
	dbs := make([]int, len(reads.steps))
	for i := range reads.steps {
		dbs[i] = reads.steps[i].db
	}
	state, nowMs := s.engine().ReadView(dbs...), s.now.UnixMs
	state.ReadAs(c.user)
	for cmd, read := range reads.reads {
		state.FreezeIndex(read.DB, cmd, read.Args)
	}
	out := wire.NewWriter(s.scratch.Apart(), c.out.Proto())
	began := time.Duration(0)
	if s.clock != nil {
		began = s.clock()
		state.UseClock(func() int64 { return s.clock().Milliseconds() })
	}
	s.background(func() {
		if !reads.single {
			out.Array(len(reads.steps))
		}
		for i := range reads.steps {
			st := &reads.steps[i]
			state.View(st.db, st.cmd.row, st.args, nowMs, &out)
		}
	}, func() {
		state.Release()
		s.backgroundReads.running--
		if s.clock != nil {
			s.meter.recordCall(cmd, int64(s.clock()-began), args, c)
		}
		if s.meter.isLargeReply(out.Len()) {
			s.meter.logCall(stats.LargeReplies, cmd, int64(out.Len()), args, c)
		}
		c.finish(func(engine.Reply) { c.out.Take(&out) })
		s.backgroundReads.start()
	})
}
