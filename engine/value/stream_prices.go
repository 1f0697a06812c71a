package value

// Prices of work on streams, in elements. They follow from the contents alone, so they are the same on every node.

// StepsToFind returns the work of finding the entry with an ID and going through its fields.
func (s *Stream) StepsToFind(id StreamID) int { return s.nodeOf(id).stepsToFind() }

// stepsToFind is StepsToFind for an entry of n, which may be nil.
func (n *streamNode) stepsToFind() int {
	const sharedBytesMax = 4096 // by default, a larger node has a single entry
	if n == nil {
		return 1
	}
	return 1 + n.nfields/4 + min(n.size(), sharedBytesMax)/64
}

// StepsPerEntry returns the average work of replying with an entry.
func (s *Stream) StepsPerEntry() int { return 1 + s.nodeBytes/max(s.Length, 1)/128 }

// Memory that commands add to a stream, without names.
const (
	PendingBytes  = pendingBytes
	ConsumerBytes = consumerBytesFixed
)

// OrderByAge builds the order that EachOldest and Release need, unless the group has it. It calls did for each pending
// entry. Only the goroutine that changes the stream may call it.
func (g *StreamGroup) OrderByAge(did func(steps int)) {
	if g.oldest.Exists() {
		return
	}
	oldest := newDeliveryTree(delivery.before)
	g.Pending.Scan(func(p PendingEntry) bool {
		oldest.Set(delivery{p.DeliveredMs, p.ID})
		did(1)
		return true
	})
	g.oldest = oldest
}
