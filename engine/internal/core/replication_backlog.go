package core

import "github.com/laurocaetano/foxtail/engine/internal/redisversion"

// FeedLog is the replication backlog: the most recent bytes of the replication stream. The stream's first byte has
// offset 1.
type FeedLog struct {
	blocks      [][]byte // Each block except the last holds feedBlockBytes bytes.
	first, last int64    // offset before the first byte of blocks, and that of the last byte
	size        int64
	needed      int64 // needed is the offset of the oldest byte that a replica still needs, or 0.

	// modulesUntil holds, for each Redis module, the end offset of the last operation that needs the module.
	modulesUntil [Modules]int64
	// Versions records which Redis version a replica needs in order to apply the stream.
	Versions redisversion.Marks
}

const (
	feedBlockBytes = 64 << 10
	feedBytesMin   = 1 << 20
)

// Last returns the replication offset of the newest byte in the backlog.
func (l *FeedLog) Last() int64 { return l.last }

// Kept returns the replication offset of the oldest byte in the backlog, and the backlog's length in bytes.
func (l *FeedLog) Kept() (first, length int64) { return l.first + 1, l.last - l.first }

// Keep makes the backlog retain at least size bytes, and also every byte beyond the given offset. With an offset of
// -1, only size applies.
func (l *FeedLog) Keep(size, after int64) { l.size, l.needed = size, after+1 }

// Has reports whether the backlog still holds the whole replication stream after the given offset.
func (l *FeedLog) Has(after int64) bool { return after >= l.first && after <= l.last }

// After returns the next contiguous chunk of the backlog after offset, or nil at the end. REQUIRES: l.Has(offset).
func (l *FeedLog) After(offset int64) []byte {
	if offset == l.last {
		return nil
	}
	at := offset - l.first
	return l.blocks[at/feedBlockBytes][at%feedBlockBytes:]
}

func (l *FeedLog) append(p []byte) {
	for len(p) > 0 {
		n := len(l.blocks)
		if n == 0 || len(l.blocks[n-1]) == feedBlockBytes {
			l.blocks = append(l.blocks, make([]byte, 0, feedBlockBytes))
			n++
		}
		b := &l.blocks[n-1]
		k := min(len(p), feedBlockBytes-len(*b))
		*b = append(*b, p[:k]...)
		p, l.last = p[k:], l.last+int64(k)
	}
	keep := l.last - max(l.size, feedBytesMin)
	if l.needed > 0 {
		keep = min(keep, l.needed-1)
	}
	for l.first+feedBlockBytes <= keep {
		l.blocks[0] = nil
		l.blocks, l.first = l.blocks[1:], l.first+feedBlockBytes
	}
}
