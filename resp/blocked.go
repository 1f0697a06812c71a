package resp

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/stats"
)

// blockedCall is a call that may wait for ever: for an element that another client adds
// (BLPOP), for other nodes (WAIT), or for a time. It is at the front of its connection's queue,
// and alone there.
//
// A call that waits for an element is blocked in the engine, under an id. When its client
// disconnects, the server proposes to end it. Until that entry is applied, the call may still
// be served (S6).
type blockedCall struct {
	conn *Conn
	id   uint64 // the engine's; 0: it does not wait there

	acks     *acksWanted // WAIT and WAITAOF
	shutdown bool        // SHUTDOWN: it ends without a reply, unless that is an error

	until time.Duration // the end without an element or acks; 0: none, or the engine knows it
	since time.Duration // when it blocked

	took int64 // ns of the call before it blocked; 0: not measured
	db   int
	args [][]byte // nil: not known

	failed failingReply // where it is replied to
}

// failingReply counts a call as failed when it is replied to with an error.
type failingReply struct {
	*replyWriter
	cmd  *command
	call *blockedCall
}

// Err implements engine.Reply.
func (r *failingReply) Err(e engine.Error) {
	if c := r.call.conn; e == engine.ErrElsewhere && c.face != Far {
		if c.queue.empty() { // or else others before it wait for another shard
			c.queue.push(request{db: int32(r.call.db), cmd: r.cmd, barrier: true})
		}
		again := c.queue.back() // nothing was parsed behind it
		again.kind, again.aside = requestWrite, nil
		c.becomesFar(again, nil, r.call.args)
		return
	}
	r.replyWriter.Err(e)
	r.srv.misplaced = false
	r.srv.meter.blamed++
	r.cmd.stats.Failed++
}

// blockedCalls are those that wait in the engine, and what the server does on its own for them.
type blockedCalls struct {
	blocked map[uint64]*blockedCall // by the engine's id
	origin  uint64                  // this process, as the entries it proposes name it

	retry         []uint64 // calls to be ended, whose first try failed
	markingAbsent []uint64 // origins with an Absent under way
	renewing      bool     // an entry that shows this process to be there is under way
	retryAt       time.Duration
}

const errUnblocked engine.Error = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

// retryPause is the pause after one of the server's own operations has failed.
const retryPause = time.Second

// internalCommand is the command of operations that the server proposes on its own.
var internalCommand = &command{name: "client|unblock", row: &engine.Command{Name: "unblock"}, stats: stats.Command{Cheap: true}}

// SetOrigin sets the Origin of the entries that this process proposes.
func (s *Server) SetOrigin(origin uint64) { s.origin = origin }

// Blocked returns the number of blocked clients.
func (s *Server) Blocked() int { return len(s.blocked) + len(s.acks.waiting) }

// blockedCall returns the connection's blocked call; nil if it has none.
func (c *Conn) blockedCall() *blockedCall {
	if c.queue.empty() {
		return nil
	}
	return c.queue.front().blocked
}

// Blocked implements engine.Sink: the operation just run waits in the engine.
func (b *Batch) Blocked(i int, id uint64) {
	s, c := b.srv, b.ops[i].conn
	switch {
	case c.closed:
		s.dropBlocked(id)
	case c.inputClosed && !s.leaving.on: // a client that has gone would wait for ever
		s.dropBlocked(id)
		c.closeAfterReply = true
		c.queueFlush()
	default:
		call := &blockedCall{conn: c, id: id}
		if b.timing { // its time counts, and is logged, when it has ended
			b.timing = false
			call.took = int64(s.clock() - b.began)
		}
		r := c.queue.nextOf(b)
		if call.db = int(r.db); s.layout.places.Shards || s.meter.logs[stats.SlowCalls].TimesAll() {
			args, _ := b.args(&b.ops[i])
			call.args = engine.CloneArgs(args)
		}
		r.kind, r.blocked, b.waits, b.aside = requestBlocked, call, true, nil
		s.blocked[id] = call
		c.queueFlush() // its socket is read again
		if s.leaving.on {
			s.dropBlocked(id)
		}
	}
}

// Unblock implements engine.Sink.
func (b *Batch) Unblock(id uint64) engine.Reply { return b.srv.unblock(id) }

// unblock returns where a call that waited in the engine is replied to.
func (s *Server) unblock(id uint64) engine.Reply {
	call := s.blocked[id]
	if s.promises.served = nil; call == nil {
		return engine.Discard
	}
	delete(s.blocked, id)
	s.promises.served = call.conn
	return call.end()
}

// end takes a blocked call off its queue, and returns where it is replied to.
func (call *blockedCall) end() engine.Reply {
	c := call.conn
	if call.took > 0 {
		c.srv.meter.recordCall(c.last, call.took, call.args, c)
	}
	silent, cmd, out := c.queue.front().silent, c.queue.front().cmd, &c.out
	if r := c.queue.ofCall(call); r == c.queue.front() {
		c.queue.pop()
	} else { // those before it wait for another shard
		out = c.newAside()
		silent, cmd = r.silent, r.cmd
		r.kind, r.blocked, r.aside = requestAside, nil, out
	}
	c.queueFlush()
	if silent {
		return engine.Discard
	}
	call.failed = failingReply{out, cmd, call}
	return &call.failed
}

// forget removes a call that does not wait any more from the server's lists. If the engine still
// knows it, that has to end as well.
func (call *blockedCall) forget() {
	s := call.conn.srv
	if call.id == 0 {
		s.acks.waiting = slices.DeleteFunc(s.acks.waiting, func(x *blockedCall) bool { return x == call })
		return
	}
	delete(s.blocked, call.id)
	s.dropBlocked(call.id)
}

// Foreign is the sink of entries that other nodes proposed: they may serve calls
// blocked here.
func (s *Server) Foreign() engine.Sink { return foreign{s} }

type foreign struct{ srv *Server }

func (f foreign) Reply(int) engine.Reply { return engine.Discard }
func (f foreign) Done()                  { f.srv.deliverPushes() }
func (f foreign) Blocked(int, uint64)    {}
func (f foreign) Unblock(id uint64) engine.Reply {
	return f.srv.unblock(id)
}

// Orphan is the sink of entries that this process proposed, but whose clients have got an error
// since, because the outcome was unknown: no client waits for the calls that they block.
func (s *Server) Orphan() engine.Sink { return orphan{foreign{s}} }

type orphan struct{ foreign }

func (o orphan) Blocked(_ int, id uint64) { o.srv.dropBlocked(id) }

// propose adds an operation of the server itself to the batch, whose encoder has just taken it.
func (s *Server) propose(o op) {
	o.cmd, o.argsAt = internalCommand, -1
	s.batch.ops = append(s.batch.ops, o)
}

// dropBlocked proposes to end a call as at its timeout.
func (s *Server) dropBlocked(id uint64) {
	s.batch.enc.Unblock(id, engine.UnblockTimeout)
	s.propose(op{ends: id})
}

// MarkAbsent proposes to serve no calls of a silent process until it proposes an entry again.
func (s *Server) MarkAbsent(origin uint64) {
	if s.now.Mono < s.retryAt || slices.Contains(s.markingAbsent, origin) {
		return
	}
	s.markingAbsent = append(s.markingAbsent, origin)
	s.batch.enc.Absent(origin)
	s.propose(op{absent: origin})
}

// mustRenew reports whether clients wait here while the cluster does not know whether this
// process still lives. Any entry of ours says so.
func (s *Server) mustRenew() bool {
	return len(s.blocked) > 0 && !s.renewing && s.now.Mono >= s.retryAt && !s.engine().Present(s.origin)
}

// renew makes the batch one that is proposed even if it is empty.
func (s *Server) renew() {
	if s.mustRenew() {
		s.renewing = true
		s.batch.renews = true
	}
}

// endInternal notes the outcome of the server's own operations in a batch.
func (b *Batch) endInternal(failed bool) {
	s := b.srv
	if b.renews {
		s.renewing, b.renews = false, false
		if failed {
			s.retryAt = s.now.Mono + retryPause
		}
	}
	b.endPromises(failed)
	for i := range b.ops {
		o := &b.ops[i]
		if o.conn != nil {
			continue
		}
		if o.absent != 0 {
			s.markingAbsent = slices.DeleteFunc(s.markingAbsent, func(id uint64) bool { return id == o.absent })
		}
		if o.imports {
			s.imports.proposed = !failed
		}
		if o.leaves != nil {
			s.endReplicaof(o.leaves, failed)
		}
		if o.change != nil {
			s.onCommonChange(o.change, failed)
		}
		if o.evicts {
			s.evicting = false
		}
		if o.start && s.start.proposed {
			if s.start.proposed = false; !failed {
				s.endStart()
			}
		}
		if failed {
			s.retryAt = s.now.Mono + retryPause
			if o.ends != 0 {
				s.retry = append(s.retry, o.ends)
			}
		}
	}
}

// retryEnds proposes again what has failed. While the server shuts down, there is no majority to
// wait for.
func (s *Server) retryEnds() {
	if len(s.retry) == 0 || s.now.Mono < s.retryAt {
		return
	}
	for _, id := range s.retry {
		if s.leaving.on {
			s.unblock(id).Err(errUncertain)
			continue
		}
		s.dropBlocked(id)
	}
	s.retry = s.retry[:0]
}

// Restored is called when the engine was replaced by one from a snapshot. Calls that do not wait in
// it any more have ended in entries that this node never saw, so their outcome is unknown.
func (s *Server) Restored() {
	s.subscribeToEngine()
	s.tracking.InvalidateAll() // this node does not know what has changed
	for _, id := range slices.Sorted(maps.Keys(s.blocked)) {
		if !s.engine().IsBlocked(id) {
			s.unblock(id).Err(errUncertain)
		}
	}
}

var _ = sessionCommand("client|help", 2, anytime|engine.CatConnection|duringPause, cmdHelp)
var _ = sessionCommand("client|unblock", -3, admin|engine.CatConnection|duringPause, cmdClientUnblock).onAllNodes(answerClientUnblock)

// cmdClientUnblock ends the call of a client. If the call waits in the engine, only the log knows
// whether this came before the element.
func cmdClientUnblock(c *Conn, args [][]byte, r engine.Reply) {
	id, mode, e := parseClientUnblock(args)
	switch {
	case e != "":
		r.Err(e)
	case c.srv.clients.byID[id] != nil:
		ended, waits := c.srv.clients.unblock(id, mode)
		c.replyUnblocked(ended, waits, mode, r)
	default:
		c.askOthers(args, r, func(r engine.Reply, replies [][]string) {
			ended, waits := false, uint64(0)
			for _, other := range replies {
				if len(other) == 1 { // the one that has the client
					var err error
					waits, err = strconv.ParseUint(other[0], 10, 64)
					ended = err == nil && waits == 0
				}
			}
			c.replyUnblocked(ended, waits, mode, r)
		})
	}
}

// answerClientUnblock returns the engine's ID of a call that waits there, 0 if it has ended another call, and
// nothing without a call.
func answerClientUnblock(s *Server, args [][]byte) []string {
	id, mode, e := parseClientUnblock(args)
	if e != "" {
		return nil
	}
	ended, waits := s.clients.unblock(id, mode)
	if !ended && waits == 0 {
		return nil
	}
	return []string{strconv.FormatUint(waits, 10)}
}

func parseClientUnblock(args [][]byte) (id uint64, mode engine.UnblockMode, e engine.Error) {
	mode = engine.UnblockTimeout
	if len(args) == 4 {
		switch {
		case engine.EqualFold(args[3], "error"):
			mode = engine.UnblockError
		case !engine.EqualFold(args[3], "timeout"):
			return 0, mode, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
		}
	}
	n, ok := value.ParseInt(args[2])
	if !ok {
		return 0, mode, engine.ErrNotInt
	}
	return uint64(n), mode, ""
}

// unblock ends the call of a client of this node, unless it waits in the engine: then it returns the
// engine's ID.
func (l *clients) unblock(id uint64, mode engine.UnblockMode) (ended bool, waits uint64) {
	c := l.byID[id]
	if c == nil {
		return false, 0
	}
	call := c.blockedCall()
	switch {
	case call == nil:
		return c.unblockFar(mode), 0
	case call.shutdown:
		return false, 0
	case call.id != 0:
		return false, call.id
	case mode == engine.UnblockError:
		call.finish(errUnblocked)
	default:
		call.finish("")
	}
	return true, 0
}

// replyUnblocked replies to CLIENT UNBLOCK, after it has ended a call that waits in the engine, if there is
// one.
func (c *Conn) replyUnblocked(ended bool, waits uint64, mode engine.UnblockMode, r engine.Reply) {
	s := c.srv
	switch {
	case ended:
		r.Int(1)
	case waits == 0:
		r.Int(0)
	case c.inExec: // its place in the reply is now
		s.batch.enc.Unblock(waits, mode)
		s.propose(op{})
		r.Int(1)
	default:
		s.batch.enc.Unblock(waits, mode)
		s.batch.own(c, c.last, -1)
		c.queue.push(request{kind: requestWrite, silent: c.silent(), db: int32(c.db), cmd: c.last, batch: s.batch, barrier: true})
	}
}
