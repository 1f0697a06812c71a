package resp

import "slices"

// unsentInvalidationsMax is how many bytes of invalidations may be unsent before a connection gets no more
// invalidations of single keys. Once it has caught up, it gets one for all keys instead. So invalidations take little
// memory, and no client is disconnected for them. Replies do not count, or one large reply would empty the cache.
const unsentInvalidationsMax = 1 << 20

// invalidationFrameBytes is the approximate size of an invalidation message without its keys.
const invalidationFrameBytes = len(invalidationPrefix)

// unsentInvalidations bounds the invalidation messages in a connection's output.
type unsentInvalidations struct {
	messages   []unsentInvalidation // oldest first
	bytes      int
	hasDropped bool // messages were dropped, so an invalidation of all keys must follow
}

type unsentInvalidation struct {
	end  uint64 // the value of Conn.bytesOut at which the message has been sent
	size int
}

// admit counts a message with the given keys, which begins at position start of the output. It returns false if the
// message must be dropped instead.
func (u *unsentInvalidations) admit(keys []byte, start uint64) bool {
	size := invalidationFrameBytes + len(keys)
	if u.hasDropped || u.bytes+size > unsentInvalidationsMax {
		u.hasDropped = true
		return false
	}
	u.messages = append(u.messages, unsentInvalidation{end: start + uint64(size), size: size})
	u.bytes += size
	return true
}

// isEmpty reports whether no message is unsent or was dropped.
func (u *unsentInvalidations) isEmpty() bool { return u.bytes == 0 && !u.hasDropped }

// unsentInvalidationsKept is the number of messages up to which the memory of an empty list is kept for reuse.
const unsentInvalidationsKept = 256

// noteSent forgets the messages that end within the first bytesOut bytes of the output. It returns true if the client
// has caught up after messages were dropped. The caller must then invalidate all keys.
func (u *unsentInvalidations) noteSent(bytesOut uint64) (mustInvalidateAll bool) {
	sent := 0
	for ; sent < len(u.messages) && u.messages[sent].end <= bytesOut; sent++ {
		u.bytes -= u.messages[sent].size
	}
	u.messages = slices.Delete(u.messages, 0, sent)
	if len(u.messages) == 0 && cap(u.messages) > unsentInvalidationsKept {
		u.messages = nil
	}

	if !u.hasDropped || u.bytes >= unsentInvalidationsMax/2 {
		return false
	}
	u.hasDropped = false
	return true
}
