package cursors

import "github.com/laurocaetano/foxtail/engine"

const (
	bytesMax = 256 << 20 // of all cursors of a node
	// A cursor is charged one of these amounts besides its rows or its position, which also bounds their number.
	cursorBytes   = 16 << 10
	viewBytes     = 128 << 10
	argumentBytes = 32

	errTooLarge engine.Error = "ERR The rows do not fit into the memory for cursors: load fewer fields, or narrow " +
		"the query"
	errFull engine.Error = "ERR The open cursors of this node have used up the memory for cursors: read them to " +
		"the end, delete them with FT.CURSOR DEL, or lower MAXIDLE"
)

// Bytes returns the memory that the cursors hold, apart from the old data that their views retain.
func (s *Store) Bytes() int { return s.bytes + s.parkedBytes }

func (s *Store) limit() int { return min(s.Room(), bytesMax) }

// charge counts the memory that a cursor holds now. To make room, it removes the oldest cursors that were never read
// beyond their first page, because most of those are abandoned. REQUIRES: c is not in s.unread.
func (s *Store) charge(c *cursor) engine.Error {
	size := c.fixedBytes + c.heldBytes
	limit := s.limit()
	if growth := size - c.bytes; growth > 0 {
		if size > limit {
			return errTooLarge
		}
		if s.bytes-s.unreadBytes+growth > limit {
			return errFull
		}
		for s.bytes+growth > limit {
			s.remove(s.unread.Front().Value.(*cursor))
		}
	}
	s.bytes += size - c.bytes
	c.bytes = size
	return ""
}

// markUnread allows charge to remove a cursor.
func (s *Store) markUnread(c *cursor) {
	c.unread = s.unread.PushBack(c)
	s.unreadBytes += c.bytes
}

// markRead undoes markUnread.
func (s *Store) markRead(c *cursor) {
	if c.unread != nil {
		s.unread.Remove(c.unread)
		s.unreadBytes -= c.bytes
		c.unread = nil
	}
}

// abort ends a cursor, but keeps its IDs, so that the next read learns the reason.
func (s *Store) abort(c *cursor, reason string) {
	c.endReason = reason
	c.dropView()
	if s.byID[c.next] != c { // The cursor is removed or not yet open, and only waits for its fetch.
		return
	}
	s.markRead(c)
	s.bytes += cursorBytes - c.bytes
	c.rows = rows{}
	c.bytes = cursorBytes
	s.markUnread(c)
}
