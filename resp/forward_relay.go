package resp

import "github.com/laurocaetano/foxtail/engine"

// A command with engine.JoinRelay visits several shards in steps called hops. Each shard's reply names the next hop
// (engine/internal/core/search_relay.go).

func (c *command) isRelayed() bool {
	return c.row.Spread != nil && c.row.Spread.Join == engine.JoinRelay
}

// beginRelay prepares the call for the first step (hop) of a command that is relayed from shard to shard.
func (call *forwardedCall) beginRelay() {
	hop := engine.FirstHop(call.cmd.row)
	call.hop = &hop
	call.shard = 0
	call.after = nil
	if !hop.Writes {
		call.once = nil // A result saved by ONCE would be stale, and a read is safe to repeat.
	}
}

// takeHop advances a command that visits several shards in sequence. If the shard's reply in message names the next
// step (hop) instead of a final result, takeHop prepares the call for that step and returns true.
func (call *forwardedCall) takeHop(message []byte) bool {
	if call.hop == nil || !isHop(message) {
		return false
	}
	*call.hop = readHop(message)
	// A write has had an effect by now: if the rest fails, its outcome is unknown.
	call.once = nil
	call.reads = call.hop.Repeats
	call.ran = call.cmd.kind == kindWrite
	call.pause = 0
	call.until = 0
	return true
}

// sendHop sends the next step of a relayed command to its shard, or schedules a retry if the shard is unreachable.
func (fw *forwarder) sendHop(call *forwardedCall) {
	if !fw.sessionForResend(call.place(&fw.conn.srv.topology)).send(call) {
		fw.sendAgain(call)
	}
}

// refusesHop validates the internal command that carries one step of a relayed command, and returns an error or "".
// Only forwarded sessions may send it. The client's own node has already checked the permissions.
func (c *Conn) refusesHop(args [][]byte) engine.Error {
	if c.mode != Forwarded {
		return engine.UnknownCommand(args)
	}
	inner, _ := engine.Relayed(args)
	_, problem := c.table.resolve(inner, nil)
	return problem
}
