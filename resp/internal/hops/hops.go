// Package hops decodes the reply with which a shard passes a search command on to the next shard (engine.HopWord).
package hops

import (
	"bytes"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
)

const prefix = "*5\r\n+" + engine.HopWord + "\r\n"

// IsHop reports whether a shard's reply to a search command passes the command on to another shard, instead of being
// the final result. It needs only the first bytes of the reply.
func IsHop(reply []byte) bool { return bytes.HasPrefix(reply, []byte(prefix)) }

// Read decodes a reply that passes a search command on to another shard. The reply contains the query's intermediate
// state, which can be large. Unlike a general RESP parser, Read copies that state only once.
//
// REQUIRES: IsHop(reply), and the reply is complete.
func Read(reply []byte) engine.Hop {
	// The lines are the three integers, the length of the state, and the state.
	lines := bytes.SplitN(reply[len(prefix):len(reply)-2], []byte("\r\n"), 5)
	part, err := strconv.Atoi(string(lines[0][1:]))
	if err != nil {
		panic("resp: a hop can't be read: " + err.Error()) // The engine of another node has written the number.
	}
	writes, repeats := string(lines[1]) != ":0", string(lines[2]) != ":0"
	return engine.Hop{Part: part, Writes: writes, Repeats: repeats, State: bytes.Clone(lines[4])}
}
