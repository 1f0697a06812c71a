package resp

import (
	"bufio"
	"bytes"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// A command with engine.JoinRelay goes from shard to shard, and each says where it goes next
// (engine/internal/core/search_relay.go).

func (c *command) isRelayed() bool {
	return c.row.Spread != nil && c.row.Spread.Join == engine.JoinRelay
}

// beginRelay makes the call the first hop of its command.
func (call *forwardedCall) beginRelay() {
	hop := engine.FirstHop(call.cmd.row)
	call.hop, call.shard, call.after = &hop, 0, nil
	if !hop.Writes {
		call.once = nil // a kept hop would be stale, and a read can run again
	}
}

// takeHop reports whether a reply says where the call goes next. If so, the call is that hop from now on.
func (call *forwardedCall) takeHop(message []byte) bool {
	if call.hop == nil || !bytes.HasPrefix(message, []byte("*5\r\n+"+engine.HopWord+"\r\n")) {
		return false
	}
	v, err := client.ReadReply(bufio.NewReader(bytes.NewReader(message)), 0)
	if err != nil {
		panic("resp: a hop can't be read: " + err.Error()) // wire.Scanner has read it before
	}
	e := v.Elems
	*call.hop = engine.Hop{Part: int(e[1].Int), Writes: e[2].Int != 0, Repeats: e[3].Int != 0, State: []byte(e[4].Str)}
	// A write has had an effect by now: if the rest fails, its outcome is unknown.
	call.once, call.reads, call.ran = nil, call.hop.Repeats, call.cmd.kind == kindWrite
	call.pause, call.until = 0, 0
	return true
}

// sendHop sends the next hop, now or when its shard can be reached.
func (c *Conn) sendHop(call *forwardedCall) {
	if !c.forwardAgain(call.place(&c.srv.layout)).send(call) {
		call.sendAgain(c)
	}
}

// refusesHop returns why a command with engine.Relays may not run. The node of the client has checked its rights.
func (c *Conn) refusesHop(args [][]byte) engine.Error {
	if c.mode != Forwarded {
		return engine.UnknownCommand(args)
	}
	inner, _ := engine.Relayed(args)
	_, problem := c.table.resolve(inner, nil)
	return problem
}
