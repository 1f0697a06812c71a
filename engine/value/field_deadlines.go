package value

import (
	"bytes"
	"sort"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/deadlinelist"
	"github.com/laurocaetano/foxtail/engine/internal/deadlineorder"
	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// fieldDeadlines has the deadlines of a timedValue in the order of (deadline, field). For snapshots and for Bytes they
// are a sorted set, which is packed or big by the limits of sorted sets. In memory they have one of three forms:
//   - Packed fields have a deadlinelist.List.
//   - A table with few deadlines has the packed sorted set itself.
//   - A table with a big sorted set has a deadlineorder.Order, and keeps each deadline with the field's entry, too.
//
// A parameter named pack is the current form of the packed fields, and is ignored for a table.
type fieldDeadlines struct {
	data        []byte // the list, or the packed sorted set
	order       *deadlineorder.Order
	listedBytes int        // the accounted memory of a list, which is positive; 0 if there is no list
	seed        *[4]uint64 // of a big sorted set; nil if the sorted set is packed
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

// bytes returns the accounted memory of the sorted set.
func (d *fieldDeadlines) bytes() int {
	if d.isList() {
		return d.listedBytes
	}
	if o := d.order; o != nil {
		return bigZsetBytes(o.Len(), o.NameBytes()+scoreBytes*o.Len())
	}
	return len(d.data)
}

// bytesOf returns the share of one field in listedBytes.
func (d *fieldDeadlines) bytesOf(field []byte, unixMs int64) int {
	if d.isBig() {
		return bigZsetBytes(1, len(field)+scoreBytes) - bigZsetBytes(0, 0)
	}
	return elementSize(field) + intElementSize(unixMs)
}

// tagSeed need not be secret: if all tags are equal, a search compares each field once, as a search in the pack does.
var tagSeed [4]uint64

func tagOf(field []byte) byte { return byte(hashField(&tagSeed, field)) }

// nameAt returns the field of item i of the list. The text of a number is in buf.
func (d *fieldDeadlines) nameAt(pack []byte, i int, buf *[20]byte) []byte {
	name, num, isInt, _ := decodeAt(pack, d.list().Pos(i))
	if isInt {
		return strconv.AppendInt(buf[:0], num, 10)
	}
	return name
}

// itemOf returns the item of a field in the list, or -1.
func (d *fieldDeadlines) itemOf(pack, field []byte, tag byte) int {
	var buf [20]byte
	i := d.list().Next(0, tag)
	for i >= 0 && string(d.nameAt(pack, i, &buf)) != string(field) {
		i = d.list().Next(i+1, tag)
	}
	return i
}

// setListed sets when a packed field expires; 0: never. find returns the position of the field in pack.
func (d *fieldDeadlines) setListed(config *Config, pack, field []byte, unixMs int64, find func() int) {
	var buf [20]byte
	tag, pos := tagOf(field), -1
	if i := d.itemOf(pack, field, tag); i >= 0 {
		d.listedBytes -= d.bytesOf(field, d.list().Deadline(i))
		pos = d.list().Pos(i)
		d.data = d.list().Delete(i)
	} else if unixMs != 0 {
		if pos = find(); !d.isBig() && d.outgrows(&config.Limits, field) {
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

// outgrows reports whether a packed sorted set becomes big with a new field.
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

// packed returns the packed sorted set, which may be in the empty buffer dst. REQUIRES: d is not big.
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

// spread changes the form of the deadlines after the packed fields have become a table, or after the packed sorted set
// of a table has been given a seed.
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

// setOrdered sets when a field of a table expires, or removes the deadline if unixMs is 0. REQUIRES: d has an order.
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
