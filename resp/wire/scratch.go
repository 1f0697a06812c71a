package wire

import "sync/atomic"

// readSizeMax bounds one read of a connection, so that the others get their turn.
const readSizeMax = 64 << 10

// bigReadSizeMax limits one read while a large argument arrives. It is large enough to save system calls, and small
// enough not to delay other connections.
const bigReadSizeMax = 256 << 10

const (
	replySizeMin  = 4 << 10  // the initial capacity of a reply buffer
	replySizeKept = 64 << 10 // the number of sent bytes above which a reply buffer may be compacted
	replySizeMax  = 1 << 20  // the largest reply buffer that is reused
	repliesKept   = 8 << 20  // the total capacity of the pooled reply buffers
	argsKept      = 1 << 10  // argument slots kept between commands
)

// Limits bounds the memory that one client can make the server hold. The limits may be changed between two calls of
// Next.
type Limits struct {
	// BulkSizeMax is proto-max-bulk-len.
	BulkSizeMax int64
	// UnsentMax bounds the replies kept for one peer. One command can ask for a
	// terabyte: MGET with the same large key many times.
	UnsentMax int
}

// DefaultLimits are those of redis.conf.
var DefaultLimits = Limits{BulkSizeMax: 512 << 20, UnsentMax: unsentMax}

// unsentMax has room for two values of the largest size.
const unsentMax = 1 << 30

// Scratch holds the buffers that all connections of one event loop share, so that an idle connection needs none: the
// read buffer, the current command's argument slice and a pool of reply buffers. Only the loop's goroutine may use it.
type Scratch struct {
	Limits Limits
	Budget *Budget // nil: replies are bounded only by Limits

	charged atomic.Int64
	read    []byte
	holder  *Input // the Input that currently uses the read buffer, or nil
	args    [][]byte
	replies [][]byte
	kept    int  // the total capacity of the buffers in replies
	apart   bool // this Scratch was made by Apart and pools no buffers
}

// NewScratch returns the shared buffers for the connections of one event loop.
func NewScratch(limits Limits) *Scratch {
	return &Scratch{
		Limits: limits,
		// Room for a full read and a parked tail before it.
		read: make([]byte, readSizeMax+parkedSizeMax),
		args: make([][]byte, 0, 64),
	}
}

// Apart returns a Scratch that has the same limits and Budget but shares no buffers, so that a Writer can use it on
// another goroutine.
func (s *Scratch) Apart() *Scratch { return &Scratch{Limits: s.Limits, Budget: s.Budget, apart: true} }

// replyBuffer returns an empty buffer.
func (s *Scratch) replyBuffer() []byte {
	if s != nil && len(s.replies) > 0 {
		last := len(s.replies) - 1
		b := s.replies[last]
		s.replies[last] = nil
		s.replies = s.replies[:last]
		s.kept -= cap(b)
		return b
	}
	if s != nil && s.apart { // a pipeline may have thousands of these, each with one short reply
		return make([]byte, 0, 64)
	}
	return make([]byte, 0, replySizeMin)
}

func (s *Scratch) unsentMax() int {
	if s == nil || s.Limits.UnsentMax <= 0 {
		return unsentMax
	}
	return s.Limits.UnsentMax
}

// giveBack returns b to the pool of reply buffers, unless the pool is full or b has an unsuitable size.
func (s *Scratch) giveBack(b []byte) {
	if s == nil || s.apart || cap(b) > replySizeMax || cap(b) < replySizeMin || s.kept+cap(b) > repliesKept {
		return
	}
	s.kept += cap(b)
	s.replies = append(s.replies, b[:0])
}
