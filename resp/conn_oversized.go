package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// Under a memory limit, a request or a transaction that is larger than the limit's ceiling is refused as soon as its
// size is known, because buffering it would take the node far above the limit. The connection stays open.

const errOversized engine.Error = input.ErrOversized

const (
	// stepBookkeeping is the memory that a command of a transaction takes besides its arguments.
	stepBookkeeping = 128
	// discardedSizeMin is the size up to which a request is never discarded as oversized. It lets EXEC and DISCARD end
	// a transaction that has used up its memory allowance.
	discardedSizeMin = 64 << 10
)

// requestMemoryMax returns the maximum memory, in bytes, for one request or transaction. ok is false if no limit
// applies: either the node has no memory limit, or the request was forwarded by a node that has already checked it.
func requestMemoryMax(c *Conn) (most int, ok bool) {
	limit := c.srv.memory.limit()
	return limit.Ceiling(), limit.Bytes > 0 && c.mode != Forwarded
}

// discardOversized begins to discard the incomplete request if it is too large, and reports whether it has done so.
func discardOversized(c *Conn) bool {
	room, ok := requestMemoryMax(c)
	if !ok {
		return false
	}
	if c.multi != nil {
		room -= c.multi.memory()
	}
	bytes, args := c.in.Announced()
	if int64(bytes)+int64(args)*input.ArgBytes <= int64(max(room, discardedSizeMin)) {
		return false
	}
	c.in.Discard()
	if c.held.upload != nil {
		c.held.upload.parsed()
	}
	if c.multi != nil {
		c.multi.dropQueue()
	}
	return true
}

// refuseDiscarded replies with an error to a request that was discarded for being too large. args holds only the
// command name.
func refuseDiscarded(c *Conn, args [][]byte) {
	if c.prepare(args) {
		c.rejectUnresolved(nil, args[0], errOversized)
	}
}
