package value

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/deadlineorder"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// timedVersion is the first byte of a timedValue in a snapshot, and distinguishes it from a plain table, which starts
// with codecVersion. Four length-prefixed strings follow: the fields as a listpack and as a table, then the deadlines
// as a small and as a large sorted set. One string of each pair is empty.
const timedVersion = 2

// EncodePieces implements Piecewise. It writes the fields, followed by their deadlines as a sorted set.
func (t *timedValue) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	out := flusher(flush)
	pack, d := t.view(new(fieldDeadlines))
	dst = out.bytes(append(dst, timedVersion), pack)
	if t.table != nil {
		dst = out.nested(dst, t.table)
	} else {
		dst = appendLength(dst, 0)
	}
	if d.isBig() {
		return t.encodeBigDeadlines(appendLength(appendLength(dst, 0), encodedSize(t.encodeBigDeadlines)), flush)
	}
	return appendLength(out.bytes(dst, d.packed(nil, pack)), 0)
}

// encodeBigDeadlines writes the deadlines in the snapshot form of a bigZset.
func (t *timedParts) encodeBigDeadlines(dst []byte, flush func([]byte) []byte) []byte {
	dst = appendLength(appendSeed(append(dst, codecVersion), t.deadlines.seed), t.deadlines.len())
	t.deadlines.each(t.pack, func(unixMs int64, name []byte) {
		dst = flusher(flush).bytes(binary.LittleEndian.AppendUint64(dst, math.Float64bits(float64(unixMs))), name)
	})
	return dst
}

func decodeHash(d *decoder) (keyspace.Object, error) { return decodeFields(d, 2) }

func decodeSet(d *decoder) (keyspace.Object, error) { return decodeFields(d, 1) }

// decodeFields decodes a hash or set object from a snapshot. width is the number of listpack elements per entry: 2 for
// a hash, and 1 for a set.
func decodeFields(d *decoder, width int) (keyspace.Object, error) {
	if len(d.Rest) == 0 || d.Rest[0] != timedVersion {
		return decodeTable(d)
	}

	// After the version byte, the fields are in either a listpack or a table. The deadlines follow, in either a
	// listpack or a large sorted set.
	d.Byte()
	t := &timedValue{timedParts: &timedParts{pack: d.OwnBytes()}}
	t.table, _ = d.nested(decodeTable).(*fieldTable)
	packed, l := d.OwnBytes(), deadlineLoader{timedValue: t, width: width}
	if d.Failed || (t.table == nil) != groupsCheck(t.pack, width) {
		return nil, errMalformed
	}

	isBig := d.nested(l.loadBig) != nil
	hasBothForms := isBig && len(packed) > 0
	if d.Failed || hasBothForms {
		return nil, errMalformed
	}
	if !isBig && !l.loadPacked(packed) {
		return nil, errMalformed
	}

	t.seal()
	return t, nil
}

// nested decodes a length-prefixed object with the given function. It returns nil if the length is 0 or the object is
// malformed.
func (d *decoder) nested(decode func(*decoder) (keyspace.Object, error)) keyspace.Object {
	size := d.Count(1)
	if size == 0 {
		return nil
	}
	after := d.Left() - size
	obj, err := decode(d)
	if err != nil || d.Left() != after {
		d.Fail()
		return nil
	}
	return obj
}

// deadlineLoader validates the field deadlines in a snapshot and adds them to the decoded hash or set.
type deadlineLoader struct {
	*timedValue
	width  int
	lastMs int64
	search packSearch
}

// loadPacked loads the deadlines from a listpack of (field, deadline) pairs, and reports whether they are valid.
func (l *deadlineLoader) loadPacked(p []byte) bool {
	if l.table == nil {
		l.deadlines.listedBytes = packHead
	} else {
		l.deadlines.data = p
	}
	var text [20]byte
	ok := groupsCheck(p, 2)
	for pos := packHead; ok && pos < len(p); {
		name, at := elementAt(p, pos)
		ms, next := elementAt(p, at)
		ok, pos = ms.IsInt && l.add(name.text(&text), ms.Num), next
	}
	return ok
}

// loadBig loads deadlines that encodeBigDeadlines has written in the format of a large sorted set.
func (l *deadlineLoader) loadBig(d *decoder) (keyspace.Object, error) {
	d.version()
	l.deadlines.seed = d.seed()
	if l.table == nil {
		l.deadlines.listedBytes = bigZsetBytes(0, 0)
	} else {
		l.deadlines.order = deadlineorder.New()
	}

	var last Scored
	var score [8]byte
	// An entry takes at least 9 bytes: the deadline as an 8-byte score, and a length-prefixed field.
	for range d.Count(9) {
		d.Advance()
		d.ReadInto(score[:])
		x := Scored{scoreOf(score[:]), d.Text()}
		isDeadline := x.Score <= deadlineMsMax && x.Score == math.Trunc(x.Score)
		isValid := !d.Failed && last.before(x) && isDeadline
		if !isValid || !l.add(x.Bytes(), int64(x.Score)) {
			return nil, errMalformed
		}
		last = x
	}
	return l.timedValue, nil
}

// add loads the next deadline. It returns false if the deadline is out of range or out of order, or if the field is
// missing or is detected as a duplicate.
func (l *deadlineLoader) add(field []byte, unixMs int64) bool {
	if unixMs < max(l.lastMs, 1) || unixMs > deadlineMsMax {
		return false
	}
	l.lastMs = unixMs

	d, before := &l.deadlines, l.deadlines.len()
	if d.order != nil {
		d.setOrdered(l.table, field, unixMs)
		return d.len() > before
	}
	if l.table != nil {
		// A table with few deadlines keeps their listpack as it is, so the field only needs to be checked.
		_, has := l.table.get(field)
		return has
	}

	pos, tag := l.search.find(l.pack, l.width, want(field)), tagOf(field)
	if pos < 0 || d.itemOf(l.pack, field, tag) >= 0 {
		return false
	}
	d.data = d.list().Insert(before, unixMs, pos, tag)
	d.listedBytes += d.bytesOf(field, unixMs)
	return true
}

// deadlineMsMax is the latest field deadline that can be stored or loaded. FieldDeadlineMax is the latest deadline
// that commands assign, as in Redis. Both are Unix milliseconds.
const (
	deadlineMsMax    = 1<<48 - 1
	FieldDeadlineMax = 1<<46 - 1
)

// groupsCheck reports whether p is a well-formed listpack whose element count is a multiple of width.
func groupsCheck(p []byte, width int) bool {
	if len(p) < packHead {
		return false
	}
	n, ok := elementsCheck(p[packHead:])
	return ok && n%width == 0 && uint64(n) == uint64(binary.LittleEndian.Uint32(p))
}
