package keyspace

import "encoding/binary"

// A small object may be inlined: its owner stores it as a value of bytes, so the garbage collector has nothing to scan.
// Replicas may differ in which objects are inlined, and accounted memory decides which writes are refused. A Space
// therefore counts such a value exactly like the object, by the sizes at the beginning of the value.

const (
	// Inlined is a flag in an encoding. It says that the value stands for an object, and begins with the result of
	// AppendInlinedHead. Record.Encoding returns the flag, so a copy of a value with its encoding is inlined too.
	Inlined uint8 = flagInlined >> 8
	// InlinedHeadBytes is the number of bytes that AppendInlinedHead appends.
	InlinedHeadBytes = 4
)

// AppendInlinedHead appends the beginning of an inlined value. bytes is the result of the object's Bytes, and heap is
// its footprint. REQUIRES: both are below 64 KiB, and so is the whole value.
func AppendInlinedHead(dst []byte, bytes, heap int) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, uint16(bytes))
	return binary.LittleEndian.AppendUint16(dst, uint16(heapUnits(heap)))
}

func (r Record) isInlined() bool { return r.word()&flagInlined != 0 }

// inlinedHead returns the object's size, and its footprint in units of heapUnit. REQUIRES: r.isInlined().
func (r Record) inlinedHead() (bytes int, units uint32) {
	head := r.Value()
	return int(binary.LittleEndian.Uint16(head)), uint32(binary.LittleEndian.Uint16(head[2:]))
}

// ObjectBytes returns the result of Bytes for the record's object, which may be inlined. It returns false if the value
// is not an object.
func (r Record) ObjectBytes() (n int, isObject bool) {
	if r.isInlined() {
		n, _ = r.inlinedHead()
		return n, true
	}
	if obj := r.Object(); obj != nil {
		return obj.Bytes(), true
	}
	return 0, false
}

// deadlineRoom returns the number of spare bytes in the slot of a new key. A new session usually gets its deadline from
// the next command, which would otherwise move the whole inlined value. The charge for an object covers these bytes.
func (l *layout) deadlineRoom() int {
	if l.enc&Inlined == 0 || l.deadline != 0 {
		return 0
	}
	return 8
}
