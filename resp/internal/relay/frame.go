package relay

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/laurocaetano/foxtail/engine/binread"
)

var errTruncated = errors.New("relay: the frame is truncated")

// The kinds of frames. Frames of other kinds are ignored. The link adds a version and a checksum.
const (
	kindOrigin  = iota // from the process that owns the stream, or from the leader of its shard
	kindCopy           // from a node that has received the stream
	kindRequest        // asks to resend
)

// frame is the header of a relay packet between nodes. It is encoded as varints, followed by one record per pub/sub
// message:
//
//	record = position, relative to the previous record or to 0 | size | message
type frame struct {
	kind    uint64
	node    uint64 // the sender
	process uint64 // process identifies the sending process or, in a resend request, the process that is asked.
	// clock is the sender's time in microseconds. In a resend request, it is the time on the receiver's clock before
	// which messages are not needed.
	clock  uint64
	stream uint64

	from, to uint64 // The frame carries all messages with positions in (from, to].
	last     uint64 // no message that the sender knows of has a higher position
	lastAge  uint64 // lastAge is the minimum age of the message at last, in microseconds.

	resumes uint64 // resumes is 1 in the first answer to a resend request. Earlier positions will not be sent.
	lost    uint64 // lost is the Class of the needed messages that such an answer skips.

	// term and limit are, for a shard's stream, the leader's term and the position at which its log ends.
	term, limit uint64
}

func (f *frame) fields() [13]*uint64 {
	return [...]*uint64{
		&f.kind, &f.node, &f.process, &f.clock, &f.stream, &f.from, &f.to, &f.last, &f.lastAge, &f.resumes, &f.lost,
		&f.term, &f.limit,
	}
}

func (f *frame) append(b []byte) []byte {
	for _, field := range f.fields() {
		b = binary.AppendUvarint(b, *field)
	}
	return b
}

// decode reads the header of a frame into f, and returns the validated records that follow the header.
func (f *frame) decode(b []byte) (records []byte, err error) {
	in := binread.Reader{Rest: b}
	for _, field := range f.fields() {
		*field = in.Uvarint()
	}
	b = in.Rest
	if in.Failed {
		return nil, errTruncated
	}
	// Only kindOrigin and kindCopy carry records. The higher kinds are resend requests, or are unknown.
	if f.kind > kindCopy {
		return nil, nil
	}

	end, isWhole := eachRecord(b, math.MaxUint64, nil)
	hasWrongEnd := len(b) > 0 && end != f.to
	// Without records, a frame may only pass over positions that have no messages.
	lacksRecords := len(b) == 0 && f.from < f.last && f.from < f.to
	if !isWhole || hasWrongEnd || lacksRecords {
		return nil, errTruncated
	}
	return b, nil
}

// micros encodes a time or an age. Times before 0 become 0.
func micros(d time.Duration) uint64 { return uint64(max(d, 0) / time.Microsecond) }

func duration(micros uint64) time.Duration { return time.Duration(micros) * time.Microsecond }

// eachRecord calls f for the messages whose position is higher than after, and returns the last position.
func eachRecord(records []byte, after uint64, f func(message []byte)) (position uint64, isWhole bool) {
	in := binread.Reader{Rest: records}
	for len(in.Rest) > 0 {
		step := in.Uvarint()
		message := in.Bytes()
		if in.Failed {
			return position, false
		}
		position += step
		if position > after {
			f(message)
		}
	}
	return position, true
}
