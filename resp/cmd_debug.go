package resp

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

const errDebug engine.Error = "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server."

var _ = databaseCommand("debug", -2, admin, cmdDebug)

// cmdDebug runs the safe subcommands of DEBUG: none harms the data, or crashes
// or stops the node.
func cmdDebug(c *Conn, args [][]byte, r engine.Reply) {
	if mode := c.srv.lim.debugCommandMode; mode != "yes" && !(mode == "local" && isLoopback(c.sock)) {
		r.Err(errDebug)
		return
	}

	if row := engine.DebugCommand(args[1]); row != nil && row.ArityOK(len(args)) {
		debugRead(c, row, args, r)
		return
	}

	switch sub := strings.ToLower(string(truncateArg(args[1]))); {
	case sub == "clock-offset" && len(args) == 3:
		debugClockOffset(c, args[2], r)
	case sub == "fast-forward" && len(args) == 3:
		debugFastForward(c, args[2], r)
	case sub == "sleep" && len(args) == 3:
		debugSleep(c, args, r)
	case sub == "reload":
		debugReload(c, args, r)
	case sub == "set-active-expire" && len(args) == 3,
		sub == "quicklist-packed-threshold" && len(args) == 3, sub == "jmap":
		// These subcommands of Redis are accepted, and have no effect.
		r.OK()
	case sub == "protocol" && len(args) == 3:
		debugProtocol(c, strings.ToLower(string(truncateArg(args[2]))), r)
	case sub == "log" && len(args) == 3:
		c.srv.log.Info("DEBUG LOG", "message", string(truncateArg(args[2])))
		r.OK()
	case sub == "error" && len(args) == 3:
		r.Err(engine.Error(truncateArg(args[2])))
	case sub == "help" && len(args) == 2:
		cmdHelp(c, args, r)
	default:
		r.Err(engine.Error("ERR unknown subcommand or wrong number of arguments for '" + string(truncateArg(args[1])) +
			"'. Try DEBUG HELP."))
	}
}

// debugRead runs a DEBUG subcommand that reads the keyspace. row describes the subcommand, which is not in the command
// table. Inside EXEC, the subcommand runs directly on the engine, because the transaction's reply cannot wait.
func debugRead(c *Conn, row *engine.Command, args [][]byte, r engine.Reply) {
	cmd := &command{row: row, name: "debug", kind: kindRead}
	if c.inExec {
		c.srv.engine().View(c.db, row, args, c.srv.now.UnixMs, debugReply{r}, 0)
		return
	}
	c.read(cmd, args)
}

// errDebugElsewhere replaces engine.ErrElsewhere for DEBUG, which is not routed to the shard of its database.
const errDebugElsewhere engine.Error = "ERR The data is on another shard. Send DEBUG to a node of that shard"

// debugReply takes the reply to DEBUG inside a transaction.
type debugReply struct{ engine.Reply }

// Err implements engine.Reply. It hides engine.ErrElsewhere, after which the whole transaction would run again.
func (r debugReply) Err(e engine.Error) {
	if e == engine.ErrElsewhere {
		e = errDebugElsewhere
	}
	r.Reply.Err(e)
}

// debugSleep implements DEBUG SLEEP. It blocks only the calling connection, and not the server.
func debugSleep(c *Conn, args [][]byte, r engine.Reply) {
	// As in Redis, an invalid duration means 0 seconds and is not an error.
	seconds, err := strconv.ParseFloat(string(truncateArg(args[2])), 64)
	if err != nil || !(seconds > 0) || c.inExec {
		r.OK()
		return
	}
	d := time.Duration(min(seconds, maxTimeout.Seconds()) * float64(time.Second))
	// A sleep is tracked like a WAIT (flow.Acks) that has only a timeout.
	c.block(flow.Acks, &blockedCall{args: engine.CloneArgs(args)}, d)
}

// debugReload implements DEBUG RELOAD, which writes a snapshot and loads it. If c.operator returns nil, it has replied
// with an error.
func debugReload(c *Conn, args [][]byte, r engine.Reply) {
	if len(args) > 2 {
		r.Err("ERR DEBUG RELOAD takes no options in Foxtail: it always loads the snapshot that it has just written")
		return
	}
	if op := c.operator(r); op != nil {
		replyOutcome(r, op.Reload())
	}
}

// debugClockOffset implements DEBUG CLOCK-OFFSET, which shifts this node's wall clock by arg milliseconds.
func debugClockOffset(c *Conn, arg []byte, r engine.Reply) {
	ms, ok := value.ParseInt(arg)
	if !ok {
		r.Err(engine.ErrNotInt)
		return
	}
	if op := c.operator(r); op != nil {
		replyOutcome(r, op.SetClockOffset(ms))
	}
}

// FastForwarder is an Operator that can turn the clocks of all nodes ahead.
type FastForwarder interface {
	// FastForward advances the clocks by d. It calls done on the event loop when every node has processed the events,
	// such as expirations, that became due.
	FastForward(d time.Duration, done func(error))
}

// ErrRealClock is the reply to DEBUG FAST-FORWARD at a node that was not started for a test.
const ErrRealClock Refusal = "ERR DEBUG FAST-FORWARD works only in foxtail testserver: this node uses the real clock"

// debugFastForward implements DEBUG FAST-FORWARD, which advances the clocks of a test server by arg milliseconds.
func debugFastForward(c *Conn, arg []byte, r engine.Reply) {
	ms, ok := value.ParseInt(arg)
	if !ok || ms < 0 || ms > math.MaxInt64/int64(time.Millisecond) {
		r.Err(engine.ErrNotInt)
		return
	}
	switch op := c.operator(r).(type) {
	case nil:
		// c.operator has replied with an error.
	case FastForwarder:
		op.FastForward(time.Duration(ms)*time.Millisecond, c.awaitOutcome())
	default:
		replyOutcome(r, ErrRealClock)
	}
}

// debugProtocol implements DEBUG PROTOCOL, which replies with a sample value of the named RESP type for testing client
// libraries.
func debugProtocol(c *Conn, kind string, r engine.Reply) {
	switch kind {
	case "string":
		r.BulkString("Hello World")
	case "integer":
		r.Int(12345)
	case "double":
		r.Double(3.141)
	case "null":
		r.Null()
	case "array":
		r.Array(3)
		for i := range 3 {
			r.Int(int64(i))
		}
	case "set":
		r.Set(3)
		for i := range 3 {
			r.Int(int64(i))
		}
	case "map":
		r.Map(3)
		for i := range 3 {
			r.Int(int64(i))
			r.Bool(i == 1)
		}
	case "attrib":
		if w, ok := r.(interface{ Attribute(n int) }); ok && r.Proto() == 3 {
			w.Attribute(1)
			r.BulkString("key-popularity")
			r.Array(2)
			r.BulkString("key:123")
			r.Int(90)
		}
		r.BulkString("Some real reply following the attribute")
	case "push":
		if r.Proto() == 2 {
			r.Err("ERR RESP2 is not supported by this command")
			return
		}
		r.Push(2)
		r.BulkString("server-cpu-usage")
		r.Int(42)
		r.BulkString("Some real reply following the push reply")
	case "bignum":
		engine.BigNumber(r, "1234567999999999999999999999999999999")
	case "true", "false":
		r.Bool(kind == "true")
	case "verbatim":
		r.Verbatim("txt", []byte("This is a verbatim\nstring"))
	default:
		r.Err("ERR Wrong protocol type name. Please use one of the following: string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false")
	}
}
