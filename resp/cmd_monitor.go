package resp

import (
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// monitors implements MONITOR, which streams the commands of this node's clients to the monitoring connections.
//
// A monitor that does not read is disconnected at the output buffer limit of the pubsub class. The normal class has no
// limit by default, which is safe only for clients that receive nothing but replies.
type monitors struct {
	*env
	execution *execution

	conns []*Conn
	line  []byte // line is a reusable buffer for formatting one command.
}

var _ = sessionCommand("monitor", 1, admin, cmdMonitor).outlastingRequest().settingUp()

func cmdMonitor(c *Conn, _ [][]byte, r engine.Reply) {
	if c.inExec {
		r.Err("ERR MONITOR isn't allowed for DENY BLOCKING client")
		return
	}
	if !c.isMonitor {
		c.isMonitor = true
		c.srv.monitors.conns = append(c.srv.monitors.conns, c)
		c.srv.subscribeToEngine()
	}
	r.OK()
}

// endMonitor ends MONITOR on a connection that was closed or RESET.
func (c *Conn) endMonitor() {
	if c.isMonitor {
		c.isMonitor = false
		s := c.srv
		s.monitors.conns = slices.DeleteFunc(s.monitors.conns, func(x *Conn) bool { return x == c })
		s.subscribeToEngine()
	}
}

// publishCommand shows a command to the monitors, except for administrators' commands, which may
// hold secrets.
func (l *monitors) publishCommand(c *Conn, cmd *command, db int, args [][]byte) {
	if cmd.row != nil && cmd.row.Flags&engine.Admin == 0 {
		l.publishLine(nil, c.sock.RemoteAddr(), db, args, func(i int) bool { return cmd.isSecret(args, i) })
	}
}

// onScriptCall shows the monitors a command that a script has called, if a client of this node runs the script. That
// client is skipped if it is a monitor, because a push must not land in the middle of its reply (invariant P1).
func (l *monitors) onScriptCall(db int, args [][]byte) {
	if l.execution.caller != nil {
		l.publishLine(l.execution.caller, "lua", db, args, func(int) bool { return false })
	}
}

// publishLine formats a command as a MONITOR line, with secret arguments redacted, and sends the line to every monitor
// other than the connection except.
func (l *monitors) publishLine(except *Conn, from string, db int, args [][]byte, isSecret func(i int) bool) {
	// A line looks like this: +1700000000.123000 [0 127.0.0.1:50000] "GET" "key"
	b := append(l.line[:0], '+')
	b = strconv.AppendInt(b, l.now.UnixMs/1000, 10)
	b = append(b, '.')
	// Adding a million and dropping the leading 1 pads the microseconds to six digits.
	micros := strconv.AppendInt(nil, 1_000_000+l.now.UnixMs%1000*1000, 10)
	b = append(append(b, micros[1:]...), " ["...)
	b = strconv.AppendInt(b, int64(db), 10)
	b = append(append(append(b, ' '), from...), ']')

	for i, a := range args {
		b = append(b, ' ')
		if isSecret(i) {
			a = []byte(stats.Redacted)
		}
		b = wire.AppendQuoted(b, a)
	}
	b = append(b, '\r', '\n')

	for _, m := range l.conns {
		if m != except {
			m.Push(b)
		}
	}

	if cap(b) <= broadcastBufferKept {
		l.line = b[:0]
	}
}
