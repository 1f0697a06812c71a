package value

import (
	"bytes"
	"encoding/binary"
	"math"
	"sort"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/deadlinelist"
)

// fieldDeadlines has the deadlines of a timedValue in the order of (deadline, field). For snapshots and for Bytes they
// are a sorted set, which is packed or big by the limits of sorted sets. The fields of a table do have that sorted set.
// Packed fields have a deadlinelist.List instead, which takes a half to a sixth of the memory.
//
// A parameter named pack is the current form of the packed fields, and is ignored for a table.
type fieldDeadlines struct {
	data []byte   // the list, or the packed sorted set
	z    *bigZset // the big sorted set

	// These describe the sorted set for which a list stands.
	listedBytes int        // its accounted memory, which is positive; 0 if there is no list
	listedSeed  *[4]uint64 // nil if it is packed
}

func (d *fieldDeadlines) isList() bool            { return d.listedBytes > 0 }
func (d *fieldDeadlines) isBig() bool             { return d.z != nil || d.listedSeed != nil }
func (d *fieldDeadlines) list() deadlinelist.List { return d.data }
func (d *fieldDeadlines) zset() *Zset             { return &Zset{pack: d.data, z: d.z} }

func (d *fieldDeadlines) len() int {
	if d.isList() {
		return d.list().Len()
	}
	return d.zset().Len()
}

// bytes returns the accounted memory of the sorted set.
func (d *fieldDeadlines) bytes() int {
	if d.isList() {
		return d.listedBytes
	}
	return len(d.data) + d.zset().bigBytes()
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
			d.listedSeed, d.listedBytes = &config.Seed, bigZsetBytes(0, 0)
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

// encodeList returns the sorted set for which the list stands: a packed one as it is, a big one in its snapshot form.
func (d *fieldDeadlines) encodeList(pack []byte) []byte {
	var buf [20]byte
	b, l := make([]byte, 0, d.listedBytes), d.list()
	if d.isBig() {
		b = appendLength(appendSeed(append(b, codecVersion), d.listedSeed), l.Len())
		for i := range l.Len() {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(float64(l.Deadline(i))))
			name := d.nameAt(pack, i, &buf)
			b = append(appendLength(b, len(name)), name...)
		}
		return b
	}
	b = packNew(b)
	for i := range l.Len() {
		b = appendIntElement(appendElement(b, d.nameAt(pack, i, &buf)), l.Deadline(i))
	}
	packSetLen(b, 2*l.Len())
	return b
}

// toZset replaces the list by the sorted set, before the packed fields become a table.
func (d *fieldDeadlines) toZset(pack []byte) {
	if !d.isBig() {
		*d = fieldDeadlines{data: d.encodeList(pack)}
		return
	}
	var buf [20]byte
	members := make([]Scored, d.len())
	for i := range members {
		members[i] = Scored{float64(d.list().Deadline(i)), string(d.nameAt(pack, i, &buf))}
	}
	*d = fieldDeadlines{z: loadBigZset(d.listedSeed, members, uncounted)}
}

// toList replaces a decoded sorted set by a list. It returns false if a field is not in pack, or has two deadlines.
func (d *fieldDeadlines) toList(pack []byte, width int) bool {
	old, search, field := d.zset(), packSearch{}, []byte(nil)
	*d = fieldDeadlines{listedBytes: packHead}
	if old.z != nil {
		d.listedSeed, d.listedBytes = old.z.seed, bigZsetBytes(0, 0)
	}
	old.Ascend(0, func(e ZsetEntry) bool {
		field = e.Member.Append(field[:0])
		pos, tag := search.find(pack, width, want(field)), tagOf(field)
		if pos < 0 || d.itemOf(pack, field, tag) >= 0 {
			return false
		}
		d.data = d.list().Insert(d.len(), int64(e.Score), pos, tag)
		d.listedBytes += d.bytesOf(field, int64(e.Score))
		return true
	})
	return d.len() == old.Len()
}
