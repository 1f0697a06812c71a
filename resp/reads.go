package resp

import (
	"runtime"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// A read runs on the loop within a budget. If it would take more, it replies nothing there, and
// runs again on a goroutine of its own, on a frozen view of the state: only its connection waits
// for it. EXEC of reads is the same with more than one command.

const (
	// readReplyMax is how many bytes of a reply may be copied on the loop: half a millisecond.
	readReplyMax = 1 << 20
	// readTimeMax is how long the reads of one transaction may take on the loop.
	readTimeMax = time.Millisecond
)

// read replies to a read at once if the state allows it, else it puts it into the queue (S2).
func (c *Conn) read(cmd *command, args [][]byte) {
	s := c.srv
	if len(s.monitors) > 0 {
		s.feed(c, cmd, c.db, args)
	}
	c.calls(cmd, c.in.CommandSize(), args)
	if c.queue.canPiggyback(s.batch) {
		c.pushRead(request{cmd: cmd, batch: s.batch}, args)
		return
	}
	ticket, now := s.replica.Read()
	if !now || !c.queue.empty() {
		c.pushRead(request{cmd: cmd, ticket: ticket}, args)
		if !now {
			s.wait(ticket, c)
		}
		return
	}
	if c.prefetched--; c.prefetched < 0 {
		c.prefetch(args)
	}
	mark := c.out.Mark()
	if !c.view(cmd, c.db, args, c.tracks(), s.readBudget(cmd)) {
		if cmd.row.Flags&engine.CatScripting != 0 {
			c.pushRead(request{cmd: cmd}, args)
			c.proposeFront()
			return
		}
		c.queue.push(request{kind: requestRead, cmd: cmd, silent: c.silent(), held: argsMemory(args)})
		c.readInBackground(&exec{steps: []queuedCommand{{cmd: cmd, args: engine.CloneArgs(args), db: c.db}}, tracks: c.tracks(), single: true})
		return
	}
	if c.isMisplaced() {
		c.pushRead(request{cmd: cmd}, args)
		c.frontIsMisplaced(mark)
		return
	}
	if c.silent() {
		c.out.Rollback(mark)
	}
	if c.tracks() {
		c.noteRead(cmd, args)
	}
	if len(s.pendingPushes.items) > 0 {
		s.deliverPushes()
	}
}

// prefetch loads the keys of this read, and of the next ones in the pipeline, into the CPU cache.
func (c *Conn) prefetch(args [][]byte) {
	if c.in.Buffered() == 0 || len(args) < 2 {
		c.prefetched = 0
		return
	}
	keys := c.in.PeekKeys(append(c.srv.prefetchKeys[:0], args[1]))
	c.srv.engine().Prefetch(c.db, keys)
	c.prefetched = len(keys) - 1
	clear(keys)
}

// pushRead puts a read into the queue; args are nil if it is a transaction.
func (c *Conn) pushRead(r request, args [][]byte) {
	r.kind = requestRead
	r.silent, r.tracks = c.silent(), c.tracks()
	r.db = int32(c.db)
	if r.exec == nil {
		r.size = c.queue.pushArgs(args)
	}
	c.queue.push(r)
}

// runQueuedRead replies to the read at the front of the queue, whose turn it is. It returns false
// if that goes on in the background, or through the log.
func (c *Conn) runQueuedRead() (done bool) {
	if done = c.runFrontRead(); done {
		c.queue.pop()
		if len(c.srv.pendingPushes.items) > 0 {
			c.srv.deliverPushes()
		}
	}
	return done
}

// readsAside runs the reads before a write that is about to be applied, though others before them wait for another shard. What they reply
// waits, too.
func (c *Conn) readsAside(write *request) {
	q := &c.queue
	head, taken, out := q.head, q.taken, c.out
	for q.front() != write {
		r := q.front()
		if r.kind == requestRead {
			c.out = *c.newAside()
			if c.runFrontRead() {
				aside := c.out
				r.kind, r.batch, r.exec, r.aside = requestAside, nil, nil, &aside
			}
		}
		if r.kind != requestReplied {
			q.taken += r.size
		}
		q.head++
	}
	q.head, q.taken, c.out = head, taken, out
}

func (c *Conn) runFrontRead() (done bool) {
	s, r, budget := c.srv, c.queue.front(), 0
	mark := c.out.Mark()
	mayTakeLong := r.cmd.run == nil // WATCH never does
	if r.exec != nil {
		mayTakeLong = r.exec.mayTakeLong()
	}
	if mayTakeLong && !c.queue.writesWait() {
		budget = s.readBudget(r.cmd)
	}
	if r.exec != nil {
		if done = r.exec.runReads(c, r.silent, budget); !done && r.exec.scripts {
			c.proposeFront()
		} else if !done {
			c.readInBackground(r.exec)
		}
	} else {
		args := c.queue.frontArgs(s.argScratch[:0])
		if done = c.runOneRead(r, args, budget); !done && r.cmd.row.Flags&engine.CatScripting != 0 {
			c.proposeFront()
		} else if !done {
			c.readInBackground(&exec{steps: []queuedCommand{{cmd: r.cmd, args: engine.CloneArgs(args), db: int(r.db)}}, tracks: r.tracks, single: true})
		}
		clear(args)
		s.argScratch = args[:0]
	}
	if c.isMisplaced() {
		c.frontIsMisplaced(mark)
		return false
	}
	return done
}

// runOneRead replies to a queued read that is no transaction, unless it takes more than the budget.
func (c *Conn) runOneRead(r *request, args [][]byte, budget int) (done bool) {
	mark := c.out.Mark()
	if r.cmd.run != nil {
		r.cmd.run(c, args, &c.out)
	} else if !c.view(r.cmd, int(r.db), args, r.tracks, budget) {
		return false
	}
	if r.silent {
		c.out.Rollback(mark)
	}
	if r.tracks {
		c.noteRead(r.cmd, args)
	}
	return true
}

// readBudget is how much work a read may be on the loop; 0: any, as it can't run elsewhere.
func (s *Server) readBudget(cmd *command) int {
	if s.background == nil || !cmd.row.CanRunInBackground() {
		return 0
	}
	return engine.ShortRead
}

// view runs one read on the state of now. If it takes more than the budget it replies nothing, and
// view returns false. tracks: the keys that a script reads are noted.
func (c *Conn) view(cmd *command, db int, args [][]byte, tracks bool, budget int) (done bool) {
	s := c.srv
	if cmd.row.Flags&(engine.CatScripting|engine.FiltersKeys) != 0 {
		s.engine().ReadAs(c.user)
		defer func(caller *Conn) { s.caller, s.reader = caller, nil }(s.caller)
		if s.caller = c; tracks {
			s.reader = c
		}
	}
	s.meter.blamed = s.stats.Errors
	mark, began := c.out.Mark(), time.Duration(0)
	timed := s.clock != nil && cmd.stats.NextIsTimed()
	if timed {
		began = s.clock()
	}
	if budget > 0 {
		c.out.BeginLimited(readReplyMax)
	}
	done = s.engine().View(db, cmd.row, args, s.now.UnixMs, &c.out, budget)
	if budget > 0 {
		done = !c.out.EndLimited() && done
	}
	if done && timed {
		s.meter.recordCall(cmd, int64(s.clock()-began), args, c)
	}
	if size := c.out.Len() - mark; s.meter.isLargeReply(size) {
		s.meter.logCall(stats.LargeReplies, cmd, int64(size), args, c)
	}
	s.meter.blame(cmd)
	return done
}

// backgroundReads are the reads that run in the background, and those that wait for that. There
// are never more at a time than leave the loop a processor. One that waits has no view of the
// state yet: it reads what is true when it begins (S2 asks for no more).
type backgroundReads struct {
	running int
	waiting []backgroundRead
}

type backgroundRead struct {
	conn  *Conn
	reads *exec
}

// readInBackground runs reads, which are at the front of the queue, on another goroutine. Nothing
// behind them is parsed until they are replied to.
func (c *Conn) readInBackground(reads *exec) {
	c.queue.runsInBackground()
	s := c.srv
	s.backgroundReads.waiting = append(s.backgroundReads.waiting, backgroundRead{c, reads})
	s.startBackgroundReads()
}

// startBackgroundReads starts as many of the waiting reads as may run now.
func (s *Server) startBackgroundReads() {
	b := &s.backgroundReads
	for !s.busy.on && len(b.waiting) > 0 && b.running < max(1, runtime.NumCPU()/2) {
		next := b.waiting[0]
		b.waiting[0] = backgroundRead{}
		b.waiting = b.waiting[1:]
		if !next.conn.closed {
			next.start()
		}
	}
}

// start runs the reads on the state of now.
func (b backgroundRead) start() {
	c, reads, s := b.conn, b.reads, b.conn.srv
	if s.engine().Misplaced(reads.reads) == engine.ErrElsewhere && c.face != Far {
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
	out := wire.NewWriter(s.scratch.Apart(), c.out.Proto())
	began := time.Duration(0)
	if s.clock != nil {
		began = s.clock()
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
		s.startBackgroundReads()
	})
}
