package resp

const (
	// linkBytesMax is the unsent data at which a link between nodes drops further broadcasts.
	linkBytesMax = 16 << 20
	// resentBytesMax is the part of the relay's backlog of 16 MiB that the dropped messages may take, so that they can
	// still be resent. The rest is left for overflow notices.
	resentBytesMax = 15 << 20
	// messageFramingBytes is an upper bound on the encoding that a small message adds to its channel and content.
	messageFramingBytes = 8
)

// publishBudget limits the messages that this node's clients publish to other nodes in one event loop iteration, for
// example in one transaction. Further messages would leave a gap in the relay stream, and a gap disconnects the
// subscribers of all channels (invariant P5 in pushes.go).
type publishBudget struct {
	linkBytes, resentBytes int
	notices                map[string]bool // the overflow notices that were sent in this iteration
}

// reserve reports whether a message of size bytes can still reach the other nodes, and counts the message if so.
func (b *publishBudget) reserve(size int) bool {
	size += messageFramingBytes
	switch {
	case b.linkBytes < linkBytesMax: // A link that is not full accepts a message of any size.
		b.linkBytes += size
	case b.resentBytes+size <= resentBytesMax:
		b.resentBytes += size
	default:
		return false
	}
	return true
}

// addNotice records an encoded overflow notice, and reports whether the notice is new. Repeated notices are not sent,
// because the notices for many small messages would overrun the backlog too.
func (b *publishBudget) addNotice(notice []byte) (isNew bool) {
	if b.notices[string(notice)] {
		return false
	}
	if b.notices == nil {
		b.notices = map[string]bool{}
	}
	b.notices[string(notice)] = true
	return true
}

// reset begins a new iteration.
func (b *publishBudget) reset() { *b = publishBudget{} }
