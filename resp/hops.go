package resp

import (
	"bytes"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
)

const hopPrefix = "*5\r\n+" + engine.HopWord + "\r\n"

// isHop reports whether a shard's reply to a search command passes the command on to another shard, instead of being
// the final result. It needs only the first bytes of the reply.
func isHop(reply []byte) bool { return bytes.HasPrefix(reply, []byte(hopPrefix)) }

// readHop decodes a reply that passes a search command on to another shard. The reply contains the query's intermediate
// state, which can be large. Unlike a general RESP parser, readHop copies that state only once.
//
// REQUIRES: isHop(reply), and the reply is complete.
func readHop(reply []byte) engine.Hop {
	// The lines are the three integers, the length of the state, and the state.
	lines := bytes.SplitN(reply[len(hopPrefix):len(reply)-2], []byte("\r\n"), 5)
	part, err := strconv.Atoi(string(lines[0][1:]))
	if err != nil {
		panic("resp: a hop can't be read: " + err.Error()) // The engine of another node has written the number.
	}
	writes, repeats := string(lines[1]) != ":0", string(lines[2]) != ":0"
	return engine.Hop{Part: part, Writes: writes, Repeats: repeats, State: bytes.Clone(lines[4])}
}
