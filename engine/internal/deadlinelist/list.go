// Package deadlinelist holds the deadlines of the fields of a packed collection in 12 bytes each. An item refers to its
// field by the position in the collection, so the name is stored only there. The caller keeps the items in order.
package deadlinelist

import (
	"bytes"
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// List has a record for each item, and after all records a tag for each item. A record is a deadline in 6 bytes and a
// position in 5. A tag is one byte of the hash of the field, and lets a search pass many items per instruction.
type List []byte

const (
	recordSize = 11
	posWord    = 3  // the offset of the last 8 bytes of a record
	posShift   = 24 // the position is the upper part of these bytes
)

// Len returns the number of items.
func (l List) Len() int { return len(l) / (recordSize + 1) }

// Deadline returns the deadline of item i.
func (l List) Deadline(i int) int64 {
	return int64(binary.LittleEndian.Uint64(l[i*recordSize:]) & (1<<48 - 1))
}

// Pos returns the position of the field of item i.
func (l List) Pos(i int) int {
	return int(binary.LittleEndian.Uint64(l[i*recordSize+posWord:]) >> posShift)
}

// Next returns the first item from item i on that has a tag, or -1.
func (l List) Next(i int, tag byte) int {
	if n := bytes.IndexByte(l[l.Len()*recordSize+i:], tag); n >= 0 {
		return i + n
	}
	return -1
}

// Insert adds an item before item i, and returns the list, which may have moved. REQUIRES: 0 <= unixMs < 1<<48.
func (l List) Insert(i int, unixMs int64, pos int, tag byte) List {
	recordAt := i * recordSize
	tagAt := l.Len()*recordSize + i
	size := len(l) + recordSize + 1
	l = room.GrowTightly(l, recordSize+1)[:size]
	copy(l[tagAt+recordSize+1:], l[tagAt:])
	copy(l[recordAt+recordSize:], l[recordAt:tagAt])
	l[tagAt+recordSize] = tag
	binary.LittleEndian.PutUint32(l[recordAt:], uint32(unixMs))
	binary.LittleEndian.PutUint64(l[recordAt+posWord:], uint64(pos)<<posShift|uint64(unixMs)>>24&(1<<posShift-1))
	return l
}

// Delete removes item i in place, and returns the list.
func (l List) Delete(i int) List {
	recordAt, tagAt := i*recordSize, l.Len()*recordSize+i
	copy(l[recordAt:], l[recordAt+recordSize:tagAt])
	return append(l[:tagAt-recordSize], l[tagAt+1:]...)
}

// Shift adds delta to the positions after pos.
func (l List) Shift(pos, delta int) {
	for records := l[:l.Len()*recordSize]; len(records) >= recordSize; records = records[recordSize:] {
		word := binary.LittleEndian.Uint64(records[posWord:])
		isAfter := (int64(pos) - int64(word>>posShift)) >> 63 // a mask, because a branch would be unpredictable
		binary.LittleEndian.PutUint64(records[posWord:], word+uint64(int64(delta)<<posShift&isAfter))
	}
}
