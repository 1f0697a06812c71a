package replies

import (
	"bytes"
	"encoding/binary"
	"math"
)

// Recorder forwards a reply to the embedded Reply, and records the reply in a form that Play repeats.
type Recorder struct {
	Reply
	Protocol int // Protocol is the RESP version that Proto returns.
	BytesMax int // BytesMax limits the length of Recorded.
	Recorded []byte
	TooLong  bool // the reply has exceeded BytesMax, so Recorded is incomplete

	// OnOverflow, if not nil, is called when the reply first exceeds BytesMax, before the element that does not fit is
	// forwarded. The callback may overwrite the whole Recorder.
	OnOverflow func()
}

// hasRoom reports whether n more bytes can be recorded. On the first overflow, it sets TooLong and calls OnOverflow.
func (r *Recorder) hasRoom(n int) bool {
	if !r.TooLong && len(r.Recorded)+n > r.BytesMax {
		r.TooLong = true
		if r.OnOverflow != nil {
			r.OnOverflow()
		}
	}
	return !r.TooLong
}

// These are the type tags of the elements in a recorded reply. Each tag is followed by a varint, which is either the
// value or the length of the bytes that follow.
const (
	keptOK = 1 + iota
	keptNull
	keptNullArray
	keptInt
	keptDouble
	keptBool
	keptArray
	keptMap
	keptSet
	keptPush
	keptStatus // This tag and all later ones are followed by bytes.
	keptErr
	keptBulk
	keptVerbatim // The bytes begin with the three-letter format.
	keptBigNumber
)

func (r *Recorder) number(kind byte, n int64) {
	if r.hasRoom(0) {
		r.Recorded = binary.AppendVarint(append(r.Recorded, kind), n)
	}
}

func (r *Recorder) bytes(kind byte, format string, b []byte) {
	if r.hasRoom(len(b)) {
		r.Recorded = binary.AppendVarint(append(r.Recorded, kind), int64(len(format)+len(b)))
		r.Recorded = append(append(r.Recorded, format...), b...)
	}
}

// IsError reports whether the recorded reply is an error whose text begins with code.
func (r *Recorder) IsError(code string) bool {
	if len(r.Recorded) == 0 || r.Recorded[0] != keptErr {
		return false
	}
	_, size := binary.Varint(r.Recorded[1:])
	return bytes.HasPrefix(r.Recorded[1+size:], []byte(code))
}

// Proto implements Reply. It returns r.Protocol instead of the wrapped Reply's version, so that all nodes record the
// same reply.
func (r *Recorder) Proto() int { return r.Protocol }

func (r *Recorder) OK()                 { r.number(keptOK, 0); r.Reply.OK() }
func (r *Recorder) Null()               { r.number(keptNull, 0); r.Reply.Null() }
func (r *Recorder) NullArray()          { r.number(keptNullArray, 0); r.Reply.NullArray() }
func (r *Recorder) Int(n int64)         { r.number(keptInt, n); r.Reply.Int(n) }
func (r *Recorder) Array(n int)         { r.number(keptArray, int64(n)); r.Reply.Array(n) }
func (r *Recorder) Map(n int)           { r.number(keptMap, int64(n)); r.Reply.Map(n) }
func (r *Recorder) Set(n int)           { r.number(keptSet, int64(n)); r.Reply.Set(n) }
func (r *Recorder) Push(n int)          { r.number(keptPush, int64(n)); r.Reply.Push(n) }
func (r *Recorder) Status(s string)     { r.bytes(keptStatus, "", []byte(s)); r.Reply.Status(s) }
func (r *Recorder) Err(e Error)         { r.bytes(keptErr, "", []byte(e)); r.Reply.Err(e) }
func (r *Recorder) Bulk(b []byte)       { r.bytes(keptBulk, "", b); r.Reply.Bulk(b) }
func (r *Recorder) BulkString(s string) { r.bytes(keptBulk, "", []byte(s)); r.Reply.BulkString(s) }
func (r *Recorder) Double(f float64) {
	r.number(keptDouble, int64(math.Float64bits(f)))
	r.Reply.Double(f)
}

func (r *Recorder) Bool(b bool) {
	n := int64(0)
	if b {
		n = 1
	}
	r.number(keptBool, n)
	r.Reply.Bool(b)
}

func (r *Recorder) Verbatim(format string, b []byte) {
	r.bytes(keptVerbatim, format, b)
	r.Reply.Verbatim(format, b)
}

// BigNumber records and forwards an integer of arbitrary size, given as decimal text.
func (r *Recorder) BigNumber(decimal string) {
	r.bytes(keptBigNumber, "", []byte(decimal))
	BigNumber(r.Reply, decimal)
}

// CommandDone tells the wrapped Reply that one command of a transaction has ended, if that Reply has a CommandDone
// method.
func (r *Recorder) CommandDone() {
	if counter, counts := r.Reply.(interface{ CommandDone() }); counts {
		counter.CommandDone()
	}
}

// Play repeats a reply that a Recorder has recorded.
func Play(kept []byte, r Reply) { PlayPart(kept, len(kept), r) }

// PlayPart writes the beginning of a recorded reply to r, and returns the rest of the recording. It writes whole
// elements until the given number of recorded bytes is consumed.
func PlayPart(kept []byte, bytes int, r Reply) (rest []byte) {
	for left := max(0, len(kept)-bytes); len(kept) > left; {
		// An element is a kind byte and a zigzag varint, whose lowest bit is the sign. For the kinds from keptStatus
		// on, the varint is the length of the bytes that follow.
		kind, n, size := kept[0], int64(kept[1]>>1), 1
		if kept[1]&0x81 != 0 { // the varint is long or negative
			n, size = binary.Varint(kept[1:])
		}
		kept = kept[1+size:]

		var b []byte
		if kind >= keptStatus {
			b, kept = kept[:n], kept[n:]
		}

		switch kind {
		case keptOK:
			r.OK()
		case keptNull:
			r.Null()
		case keptNullArray:
			r.NullArray()
		case keptInt:
			r.Int(n)
		case keptDouble:
			r.Double(math.Float64frombits(uint64(n)))
		case keptBool:
			r.Bool(n != 0)
		case keptArray:
			r.Array(int(n))
		case keptMap:
			r.Map(int(n))
		case keptSet:
			r.Set(int(n))
		case keptPush:
			r.Push(int(n))
		case keptStatus:
			r.Status(string(b))
		case keptErr:
			r.Err(Error(b))
		case keptBulk:
			r.Bulk(b)
		case keptVerbatim:
			// The first three bytes are the format, such as "txt".
			r.Verbatim(string(b[:3]), b[3:])
		case keptBigNumber:
			BigNumber(r, string(b))
		}
	}
	return kept
}
