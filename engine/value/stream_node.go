package value

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// streamNode holds up to stream-node-max-entries entries in the listpack format of Redis streams. The format must
// match, because node boundaries decide which entries XTRIM ~ removes. buf omits the two entry counters with which
// Redis' listpack begins:
//
//	node   = nfields field{nfields} 0 entry*
//	entry  = flags ms seq value{nfields} n              (flagSameFields)
//	       | flags ms seq k (field value){k} n
//
// ms and seq are relative to the node's ID, which is the ID of its first entry. The trailing n counts the other
// elements of its entry, so that the node can be read backwards. A deleted entry is only marked, and the node is
// removed when all its entries are marked.
type streamNode struct {
	token   *cowToken
	ID      StreamID
	last    StreamID // ID of the last entry, even if that entry is deleted
	live    int
	dead    int // removed entries
	nfields int
	head    int // where the first entry begins
	skipped int // length of a prefix of buf[head:] that is known to hold only deleted entries
	buf     []byte
	shared  []sharedValue // long values that are held by reference, ordered by position
}

const (
	flagRemoved    = 1
	flagSameFields = 2
)

// StreamEntry is an entry of a stream. It is valid until the stream changes.
type StreamEntry struct {
	node    *streamNode
	ID      StreamID
	pos     int // where the flags begin
	body    int // offset of the values, or of the field count if the entry has its own fields
	next    int // where the next entry begins
	removed bool
	same    bool
}

// newStreamNode makes an empty node for an entry with these fields.
func newStreamNode(o *cowToken, id StreamID, pairs [][]byte, immutable Immutable) *streamNode {
	n := &streamNode{token: o, ID: id, last: id, nfields: len(pairs) / 2}
	// size only estimates the capacity for the first entry. A value that is kept by reference is not copied there.
	size := 64
	for i, p := range pairs {
		size += 4
		if i%2 == 0 || immutable.shared(p) == nil {
			size += len(p)
		}
	}

	// The header is the number of fields, their names, and a 0.
	n.buf = appendIntElement(make([]byte, 0, size), int64(n.nfields))
	for i := 0; i < len(pairs); i += 2 {
		n.buf = appendElement(n.buf, pairs[i])
	}
	n.buf = appendIntElement(n.buf, 0)
	n.head = len(n.buf)
	return n
}

// handOver releases the spare capacity of the full node n and preallocates the buffer of its successor, which will
// probably become as large. The preallocation is at most a fifth of the stream's size.
func (n *streamNode) handOver(next *streamNode, streamBytes int) {
	const reservedMax = 4096
	n.buf = room.Trim(n.buf)
	next.buf = room.Grow(next.buf, min(len(n.buf), reservedMax, streamBytes/5)-len(next.buf))
}

func (n *streamNode) clone(o *cowToken) *streamNode {
	c := *n
	c.token, c.shared = o, slices.Clip(n.shared)
	c.buf = append(make([]byte, 0, len(n.buf)+len(n.buf)/8+64), n.buf...)
	return &c
}

// listpackBytes returns the size that the node has in Redis.
func (n *streamNode) listpackBytes() int {
	return packOverhead + intElementSize(int64(n.live)) + intElementSize(int64(n.dead)) + n.size()
}

func intElementSize(v int64) int {
	var head [elementHeadMax]byte
	return intHead(&head, v) + 1
}

// takes reports whether the node has room for one more entry of that many
// bytes of fields and values.
func (n *streamNode) takes(bytes int, limits *Limits) bool {
	bytesMax := limits.StreamNodeMaxBytes
	if bytesMax <= 0 || bytesMax > StreamEntryBytesMax {
		bytesMax = StreamEntryBytesMax
	}
	if n.listpackBytes()+bytes >= bytesMax {
		return false
	}
	return limits.StreamNodeMaxEntries <= 0 || n.live+n.dead < limits.StreamNodeMaxEntries
}

// append adds an entry. REQUIRES: n is from Stream.mutable or new.
func (n *streamNode) append(id StreamID, pairs [][]byte, immutable Immutable) {
	// An entry ends with the number of its other elements: flags, ms, seq, the field count and the pairs. An entry with
	// the node's fields omits the count and the field names.
	flags, elements := int64(0), int64(len(pairs)+4)
	if n.sameFields(pairs) {
		flags, elements = flagSameFields, int64(len(pairs)/2+3)
	}

	b := appendIntElement(n.buf, flags)
	b = appendIntElement(b, int64(id.Ms-n.ID.Ms))
	b = appendIntElement(b, int64(id.Seq-n.ID.Seq))
	if flags&flagSameFields == 0 {
		b = appendIntElement(b, int64(len(pairs)/2))
	}
	for i := 0; i < len(pairs); i += 2 {
		if flags&flagSameFields == 0 {
			b = appendElement(b, pairs[i])
		}
		b = n.appendValue(b, pairs[i+1], immutable)
	}
	n.buf = appendIntElement(b, elements)
	n.live++
	n.last = id
}

func (n *streamNode) sameFields(pairs [][]byte) bool {
	if len(pairs) != 2*n.nfields {
		return false
	}
	pos := elementSkip(n.buf, 0)
	for i := 0; i < len(pairs); i += 2 {
		var e Element
		e, pos = elementAt(n.buf, pos)
		if !want(pairs[i]).is(e) {
			return false
		}
	}
	return true
}

// entry returns the entry at pos. REQUIRES: pos < len(n.buf).
func (n *streamNode) entry(pos int) StreamEntry {
	id, flags, body := n.header(pos)
	return StreamEntry{
		node: n, ID: id, pos: pos, body: body, next: n.after(flags, body),
		removed: flags&flagRemoved != 0, same: flags&flagSameFields != 0,
	}
}

// before returns the position of the entry that ends at pos. REQUIRES: pos > n.head.
func (n *streamNode) before(pos int) int {
	buf := n.buf
	pos = elementBefore(buf, pos)
	for left, _ := intAt(buf, pos); left > 0; left-- {
		if size := buf[pos-1]; size < 0x80 {
			pos -= int(size) + 1
		} else {
			pos = elementBefore(buf, pos)
		}
	}
	return pos
}

// remove marks the entry at pos as removed. REQUIRES: it is not removed yet, and n is from
// Stream.mutable.
func (n *streamNode) remove(pos int) {
	n.buf[pos] |= flagRemoved // a number below 128 is encoded as itself
	n.live--
	n.dead++
	n.skipped = n.seekFrom(n.head+n.skipped, StreamID{}) - n.head
}

// Fields returns the number of fields.
func (e StreamEntry) Fields() int {
	if e.same {
		return e.node.nfields
	}
	k, _ := elementAt(e.node.buf, e.body)
	return int(k.Num)
}

// Each calls f for all fields in order.
func (e StreamEntry) Each(f func(field, value Element)) {
	buf := e.node.buf
	// If e.same is set, the field names come from the node's header, at fieldAt. Otherwise they alternate with the
	// values. In both places a field count comes first, and is skipped.
	fieldAt, at := elementSkip(buf, 0), e.body
	count := e.Fields()
	if !e.same {
		at = elementSkip(buf, at)
	}

	for range count {
		var field, value Element
		if e.same {
			field, fieldAt = elementAt(buf, fieldAt)
		} else {
			field, at = elementAt(buf, at)
		}
		value, at = e.node.valueAt(at)
		f(field, value)
	}
}
