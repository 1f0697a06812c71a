package resp

import "github.com/laurocaetano/foxtail/engine"

// Foxtail has no script debugger, and the engine refuses SCRIPT DEBUG YES and SYNC. redis-cli --ldb ignores that
// refusal and sends its script, which Redis would stop before the first line, and whose writes it would roll back. The
// connection therefore refuses its next script too.

const errNoDebugger engine.Error = "ERR the script debugger is not supported, " +
	"so the script after SCRIPT DEBUG was not run"

// interceptsDebugging follows the connection's SCRIPT DEBUG requests, and reports whether cmd is the script that was
// meant for the debugger. The request counts when it arrives, because a pipeline or a transaction has the script right
// behind it, and because the reason of the refusal does not matter. FCALL is not affected, as in Redis.
func (c *Conn) interceptsDebugging(cmd *command, args [][]byte) bool {
	if c.mode == Forwarded { // The client's node refuses the script, so this session would refuse a later one.
		return false
	}

	switch cmd.name {
	case "script|debug":
		if engine.EqualFold(args[2], "yes") || engine.EqualFold(args[2], "sync") {
			c.wantsDebugger = true
		} else if engine.EqualFold(args[2], "no") {
			c.wantsDebugger = false
		}
	case "eval", "eval_ro", "evalsha", "evalsha_ro":
		isMeantForDebugger := c.wantsDebugger
		c.wantsDebugger = false
		return isMeantForDebugger
	}
	return false
}
