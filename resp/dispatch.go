package resp

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
)

const errNoMulti engine.Error = "ERR Command not allowed inside a transaction"

// dispatch runs one command: at once, through the batch or through the queue.
func (c *Conn) dispatch(args [][]byte) {
	s := c.srv
	cmd, problem := c.table.resolve(args, c.last)
	if problem != "" {
		c.rejectUnresolved(cmd, args[0], problem)
		return
	}
	c.last = cmd
	if cmd.once {
		c.dispatchOnce(cmd, args)
		return
	}
	if problem = c.refuses(cmd, args); problem != "" {
		c.reject(cmd, problem)
		return
	}
	if c.user != nil && !c.isOpen(cmd) {
		problem = c.deniedNow(cmd, args)
	}
	if problem == "" && c.face == Cluster {
		problem = c.notHere(cmd, args)
	}
	if problem != "" {
		c.reject(cmd, problem)
		return
	}
	if s.busy.on && cmd.run != nil && cmd.kind == kindRead && c.multi == nil && c.queue.empty() {
		c.runSession(cmd, args)
		return
	}
	if s.stops(c, cmd, args) {
		c.postpone(cmd, args)
		return
	}
	if c.multi != nil && cmd.row.Flags&notQueued == 0 {
		c.addToMulti(cmd, args)
		return
	}
	if cmd.mayCross && c.db == 0 && c.multi == nil {
		c.noteCrossing(cmd, args)
	}
	if s.layout.places.Shards && c.multi == nil && c.face != Far && c.goesElsewhere(cmd, args) {
		return
	}
	switch cmd.kind {
	case kindRead:
		switch {
		case c.once != nil || cmd.row.Blocks(args):
			c.runWrite(cmd, args)
		case cmd.row.Flags&engine.CatScripting != 0 && c.scriptThroughLog(cmd, args):
			c.runWrite(cmd, args)
		case cmd.row.Flags&engine.Slow != 0 && !c.queue.empty():
			c.postpone(cmd, args) // at the front it can run in the background
		default:
			c.read(cmd, args)
		}
	case kindWrite:
		if fault := c.srv.engine().CheckScript(cmd.row, args); fault != "" {
			c.reject(cmd, fault)
			return
		}
		c.runWrite(cmd, args)
	default:
		if cmd.row.Flags&light == 0 && !c.queue.empty() {
			c.postpone(cmd, args)
			return
		}
		c.runSession(cmd, args)
	}
}

// rejectUnresolved replies to a command that does not exist or has a wrong number of
// arguments.
func (c *Conn) rejectUnresolved(cmd *command, name []byte, problem engine.Error) {
	switch {
	case cmd == nil && c.srv.looksLikeHTTP(c, name):
	case engine.EqualFold(name, "exec"):
		c.abortExec(engine.Error(strings.TrimPrefix(string(problem), "ERR ")))
	default:
		c.reject(nil, problem)
	}
}

// scriptThroughLog reports whether the script of a read runs through the log: because of the script, for
// the engine to check its user's rights, or behind a write, as it may take long and no write of the
// connection may be proposed between the two (proposeFront).
func (c *Conn) scriptThroughLog(cmd *command, args [][]byte) bool {
	return !c.queue.empty() && c.queue.tickets == 0 || c.runsScriptAsUser(cmd) || c.srv.engine().ReadsThroughLog(cmd.row, args)
}

// runWrite adds a write to the batch, as soon as it may be there.
func (c *Conn) runWrite(cmd *command, args [][]byte) {
	if c.queue.tickets > 0 || // S3
		(c.in.CommandSize() > c.srv.writes.max || c.srv.layout.spreads(cmd)) && !c.queue.empty() { // other writes overtake it
		c.postpone(cmd, args)
		return
	}
	c.calls(cmd, c.in.CommandSize(), args)
	c.write(cmd, args)
}

// abortExec replies to an EXEC that will not run, and ends its transaction.
func (c *Conn) abortExec(e engine.Error) {
	c.endMulti()
	c.fail(errDiscarded + e)
}

// reject replies to a command that will not run. EXEC of the transaction that it was for will fail.
func (c *Conn) reject(cmd *command, e engine.Error) {
	if cmd != nil {
		cmd.stats.Rejected++
	}
	if c.multi != nil {
		c.multi.dirty = true
	}
	c.fail(e)
}

// refuses returns why a well-formed command may not run on this connection now; "": it may.
func (c *Conn) refuses(cmd *command, args [][]byte) engine.Error {
	s, flags := c.srv, cmd.row.Flags
	switch {
	case !c.authed && !c.isOpen(cmd):
		return errNoAuth
	case c.subs.Active() && flags&whileSubscribed == 0 && c.out.Proto() == 2:
		return errSubscribed(cmd)
	case s.loading.on && (flags&engine.Loading == 0 || flags&engine.Admin != 0 && !c.loggedIn):
		// Until the users are loaded, only a password shows who is an administrator.
		return errLoading
	case s.busy.late && c.multi == nil && cmd.kind != kindSession && cmd.run == nil && c.runsHere(cmd, args):
		return s.busy.err()
	case c.multi != nil && flags&engine.NoMulti != 0:
		return errNoMulti
	case s.memory.isFull && flags&engine.DenyOOM != 0 && !c.isOnce() && c.runsHere(cmd, args):
		// Checked before the log: what is in it is applied by every node.
		return errOOM
	}
	return ""
}

// runsHere reports whether a command runs at this shard. Else, another one refuses what it can't do.
func (c *Conn) runsHere(cmd *command, args [][]byte) bool {
	if !c.srv.layout.places.Shards || !cmd.data {
		return true
	}
	shard, _ := c.srv.layout.placeOf(c.db, cmd, args)
	return shard == 0 || shard == c.srv.layout.places.Own
}

// looksLikeHTTP disconnects a browser that was tricked into talking to this server.
func (s *Server) looksLikeHTTP(c *Conn, name []byte) bool {
	if !engine.EqualFold(name, "post") && !engine.EqualFold(name, "host:") {
		return false
	}
	s.log.Warn("Possible SECURITY ATTACK detected. It looks like somebody is sending POST or Host: commands to Redis. "+
		"This is likely due to an attacker attempting to use Cross Protocol Scripting to compromise your Redis instance. Connection aborted.",
		"client", c.sock.RemoteAddr())
	c.closeAfterReply = true
	return true
}

// runSession runs a session command and replies to it in its turn.
func (c *Conn) runSession(cmd *command, args [][]byte) {
	s := c.srv
	c.calls(cmd, c.in.CommandSize(), args)
	w, mark := c.replyTo()
	c.callSession(cmd, args, w)
	if size := w.Len() - mark; s.meter.isLargeReply(size) {
		s.meter.logCall(stats.LargeReplies, cmd, int64(size), args, c)
	}
	if cmd.row.Flags&repliesByPush == 0 {
		c.replied(w, mark)
	}
	if len(s.monitors.conns) > 0 {
		s.monitors.show(c, cmd, c.db, args)
	}
	if len(s.pushes.pending.items) > 0 {
		s.pushes.deliver()
	}
}

// callSession runs the handler of a session command.
func (c *Conn) callSession(cmd *command, args [][]byte, r engine.Reply) {
	s := c.srv
	s.meter.blamed = s.stats.Errors
	if s.clock != nil && cmd.stats.NextIsTimed() {
		began := s.clock()
		cmd.run(c, args, r)
		if call := c.blockedCall(); call == nil || call.acks != nil { // a sleep counts when it is over
			s.meter.recordCall(cmd, int64(s.clock()-began), args, c)
		}
	} else {
		cmd.run(c, args, r)
	}
	s.meter.blame(cmd)
}
