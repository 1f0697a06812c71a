package core

import (
	"bytes"
	"encoding/binary"
	"math"
)

// keptReply hands a reply on, and keeps it in a form that playReply repeats.
type keptReply struct {
	Reply
	proto   int
	most    int // bytes that are kept
	kept    []byte
	tooLong bool

	// overflow is called before the piece that does not fit is handed on; may be nil. It may replace the whole struct.
	overflow func()
}

// hasRoom reports whether so many more bytes are kept.
func (r *keptReply) hasRoom(n int) bool {
	if !r.tooLong && len(r.kept)+n > r.most {
		if r.tooLong = true; r.overflow != nil {
			r.overflow()
		}
	}
	return !r.tooLong
}

// The kinds of a kept reply's pieces. A number follows, or bytes with their length.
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
	keptStatus // from here on with bytes
	keptErr
	keptBulk
	keptVerbatim // its format comes first
	keptBigNumber
)

func (r *keptReply) number(kind byte, n int64) {
	if r.hasRoom(0) {
		r.kept = binary.AppendVarint(append(r.kept, kind), n)
	}
}

func (r *keptReply) bytes(kind byte, format string, b []byte) {
	if r.hasRoom(len(b)) {
		r.kept = binary.AppendVarint(append(r.kept, kind), int64(len(format)+len(b)))
		r.kept = append(append(r.kept, format...), b...)
	}
}

// isError reports whether the reply is an error that begins with a code.
func (r *keptReply) isError(code string) bool {
	if len(r.kept) == 0 || r.kept[0] != keptErr {
		return false
	}
	_, size := binary.Varint(r.kept[1:])
	return bytes.HasPrefix(r.kept[1+size:], []byte(code))
}

// Proto implements Reply: it is the same on all nodes.
func (r *keptReply) Proto() int { return r.proto }

func (r *keptReply) OK()                 { r.number(keptOK, 0); r.Reply.OK() }
func (r *keptReply) Null()               { r.number(keptNull, 0); r.Reply.Null() }
func (r *keptReply) NullArray()          { r.number(keptNullArray, 0); r.Reply.NullArray() }
func (r *keptReply) Int(n int64)         { r.number(keptInt, n); r.Reply.Int(n) }
func (r *keptReply) Array(n int)         { r.number(keptArray, int64(n)); r.Reply.Array(n) }
func (r *keptReply) Map(n int)           { r.number(keptMap, int64(n)); r.Reply.Map(n) }
func (r *keptReply) Set(n int)           { r.number(keptSet, int64(n)); r.Reply.Set(n) }
func (r *keptReply) Push(n int)          { r.number(keptPush, int64(n)); r.Reply.Push(n) }
func (r *keptReply) Status(s string)     { r.bytes(keptStatus, "", []byte(s)); r.Reply.Status(s) }
func (r *keptReply) Err(e Error)         { r.bytes(keptErr, "", []byte(e)); r.Reply.Err(e) }
func (r *keptReply) Bulk(b []byte)       { r.bytes(keptBulk, "", b); r.Reply.Bulk(b) }
func (r *keptReply) BulkString(s string) { r.bytes(keptBulk, "", []byte(s)); r.Reply.BulkString(s) }
func (r *keptReply) Double(f float64) {
	r.number(keptDouble, int64(math.Float64bits(f)))
	r.Reply.Double(f)
}

func (r *keptReply) Bool(b bool) {
	n := int64(0)
	if b {
		n = 1
	}
	r.number(keptBool, n)
	r.Reply.Bool(b)
}

func (r *keptReply) Verbatim(format string, b []byte) {
	r.bytes(keptVerbatim, format, b)
	r.Reply.Verbatim(format, b)
}

// BigNumber is as in the function of this name.
func (r *keptReply) BigNumber(decimal string) {
	r.bytes(keptBigNumber, "", []byte(decimal))
	BigNumber(r.Reply, decimal)
}

// CommandDone tells the other reply that a command of a transaction has ended.
func (r *keptReply) CommandDone() {
	if counter, counts := r.Reply.(interface{ CommandDone() }); counts {
		counter.CommandDone()
	}
}

// playReply repeats a reply.
func playReply(kept []byte, r Reply) {
	for len(kept) > 0 {
		kind := kept[0]
		n, size := binary.Varint(kept[1:])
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
			r.Verbatim(string(b[:3]), b[3:])
		case keptBigNumber:
			BigNumber(r, string(b))
		}
	}
}
