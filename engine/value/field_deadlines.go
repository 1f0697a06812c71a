package value

import (
	"bytes"
	"sort"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/deadlinelist"
	"github.com/laurocaetano/foxtail/engine/internal/deadlineorder"
	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// fieldDeadlines holds the expiry times of a hash's fields or a set's members, ordered by (deadline, field). Snapshots
// and memory accounting treat them as a sorted set, which is a listpack ("packed") or large ("big") according to the
// sorted set limits. In memory they have one of three forms:
//   - Packed fields have a deadlinelist.List.
//   - A table with few deadlines has the packed sorted set itself.
//   - A table with a big sorted set has a deadlineorder.Order, and keeps each deadline with the field's entry, too.
//
// In the methods, the parameter pack is the collection's current listpack. It is ignored for a hash table.
type fieldDeadlines struct {
	data        []byte // a deadlinelist.List, or a listpack of (field, deadline) pairs
	order       *deadlineorder.Order
	listedBytes int        // the accounted memory of a list, which is positive; 0 if there is no list
	seed        *[4]uint64 // hash seed, set only once the deadlines have exceeded the listpack limits
}

func (d *fieldDeadlines) isList() bool            { return d.listedBytes > 0 }
func (d *fieldDeadlines) isBig() bool             { return d.seed != nil }
func (d *fieldDeadlines) list() deadlinelist.List { return d.data }
func (d *fieldDeadlines) zset() *Zset             { return &Zset{pack: d.data} }

func (d *fieldDeadlines) len() int {
	if d.isList() {
		return d.list().Len()
	}
	if d.order != nil {
		return d.order.Len()
	}
	return packLen(d.data) / 2
}

// bytes returns the accounted memory of the deadlines, which is the size that they would have as a sorted set.
func (d *fieldDeadlines) bytes() int {
	if d.isList() {
		return d.listedBytes
	}
	if o := d.order; o != nil {
		return bigZsetBytes(o.Len(), o.NameBytes()+scoreBytes*o.Len())
	}
	return len(d.data)
}

// bytesOf returns the accounted memory that one field's deadline adds to listedBytes.
func (d *fieldDeadlines) bytesOf(field []byte, unixMs int64) int {
	if d.isBig() {
		return bigZsetBytes(1, len(field)+scoreBytes) - bigZsetBytes(0, 0)
	}
	return elementSize(field) + intElementSize(unixMs)
}

// tagSeed is the seed for the one-byte hashes that speed up searches in a deadline list. It need not be secret: if all
// hashes collide, a search compares each field once, as a listpack search does.
var tagSeed [4]uint64

func tagOf(field []byte) byte { return byte(hashField(&tagSeed, field)) }

// nameAt returns the field name for entry i of the deadline list. An integer name is formatted into buf.
func (d *fieldDeadlines) nameAt(pack []byte, i int, buf *[20]byte) []byte {
	name, num, isInt, _ := decodeAt(pack, d.list().Pos(i))
	if isInt {
		return strconv.AppendInt(buf[:0], num, 10)
	}
	return name
}

// itemOf returns the index of a field in the deadline list, or -1. tag must be tagOf(field).
func (d *fieldDeadlines) itemOf(pack, field []byte, tag byte) int {
	var buf [20]byte
	i := d.list().Next(0, tag)
	for i >= 0 && string(d.nameAt(pack, i, &buf)) != string(field) {
		i = d.list().Next(i+1, tag)
	}
	return i
}

// setListed sets the deadline of a field of a listpack-encoded collection, or removes it if unixMs is 0. The callback
// find returns the field's offset in pack.
func (d *fieldDeadlines) setListed(config *Config, pack, field []byte, unixMs int64, find func() int) {
	var buf [20]byte
	tag, pos := tagOf(field), -1
	if i := d.itemOf(pack, field, tag); i >= 0 {
		d.listedBytes -= d.bytesOf(field, d.list().Deadline(i))
		pos = d.list().Pos(i)
		d.data = d.list().Delete(i)
	} else if unixMs != 0 {
		pos = find()
		if !d.isBig() && d.outgrows(&config.Limits, field) {
			// The list keeps its form, but from now on is accounted as a large sorted set. A non-nil seed marks that
			// state.
			d.seed, d.listedBytes = &config.Seed, bigZsetBytes(0, 0)
			for i := range d.len() {
				d.listedBytes += d.bytesOf(d.nameAt(pack, i, &buf), 0)
			}
		}
	}
	if unixMs == 0 || pos < 0 {
		return
	}

	isLater := func(i int) bool {
		ms := d.list().Deadline(i)
		return ms > unixMs || ms == unixMs && bytes.Compare(d.nameAt(pack, i, &buf), field) > 0
	}
	i := d.len()
	if i > 0 && isLater(i-1) { // a new deadline is usually the latest
		i = sort.Search(i-1, isLater)
	}

	d.data = d.list().Insert(i, unixMs, pos, tag)
	d.listedBytes += d.bytesOf(field, unixMs)
}

// outgrows reports whether a deadline for one more field would take the deadlines beyond the listpack limits of sorted
// sets.
func (d *fieldDeadlines) outgrows(limits *Limits, field []byte) bool {
	return d.len() >= limits.ZsetMaxListpackEntries || len(field) > limits.ZsetMaxListpackValue
}

// each calls f for all deadlines in order. A name is valid during its call.
func (d *fieldDeadlines) each(pack []byte, f func(unixMs int64, name []byte)) {
	var buf [20]byte
	switch {
	case d.order != nil:
		d.order.Each(f)
	case d.isList():
		for i := range d.len() {
			f(d.list().Deadline(i), d.nameAt(pack, i, &buf))
		}
	default:
		for pos := packHead; pos < len(d.data); pos = elementsSkip(d.data, pos, 2) {
			name, _ := elementAt(d.data, pos)
			f(deadlineAt(d.data, pos), name.text(&buf))
		}
	}
}

// packed returns the deadlines as a listpack of (field, deadline) pairs. It may use the empty buffer dst. REQUIRES:
// !d.isBig().
func (d *fieldDeadlines) packed(dst, pack []byte) []byte {
	if !d.isList() {
		return d.data
	}
	var buf [20]byte
	b := packNew(room.Grow(dst, d.listedBytes))
	for i := range d.len() {
		b = appendIntElement(appendElement(b, d.nameAt(pack, i, &buf)), d.list().Deadline(i))
	}
	packSetLen(b, 2*d.len())
	return b
}

// spread converts the deadlines to the representation that a hash table needs. It is called when the collection
// changes from a listpack to a table, and when a table's deadlines exceed the listpack limits.
func (d *fieldDeadlines) spread(pack []byte, table *fieldTable) {
	if !d.isBig() {
		var buf [256]byte
		*d = fieldDeadlines{data: append(d.data[:0], d.packed(buf[:0], pack)...)}
		return
	}
	old := *d
	*d = fieldDeadlines{order: deadlineorder.New(), seed: d.seed}
	old.each(pack, func(unixMs int64, name []byte) { d.setOrdered(table, name, unixMs) })
}

// setOrdered updates a field's deadline in both the hash table and the ordered index. A unixMs of 0 removes the
// deadline. REQUIRES: d.order is not nil.
func (d *fieldDeadlines) setOrdered(table *fieldTable, field []byte, unixMs int64) {
	old, found := table.swapDeadline(field, unixMs)
	if !found || old == unixMs {
		return
	}
	if old != 0 {
		d.order.Delete(old, field)
	}
	if unixMs != 0 {
		d.order.Insert(unixMs, field)
	}
}
