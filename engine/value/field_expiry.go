package value

import (
	"bytes"
	"encoding/binary"
	"math"
	"sort"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/room"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// timedValue is how a key keeps a hash or a set once one of its fields has had a deadline. Most
// never do, so their forms have no room for one. The fields of a set are its members.
type timedValue struct {
	pack      []byte         // as in Hash, or as a Set of the kind setPack has it
	table     *fieldTable    // nil: pack has the fields
	deadlines fieldDeadlines // of fields, in unix milliseconds

	// A read hides fields past their deadline that no entry has removed yet. It sets these
	// in a copy.
	nowMs int64
	due   int // how many fields are hidden
}

func newTimedValue(isPacked bool) *timedValue {
	if isPacked {
		return &timedValue{deadlines: fieldDeadlines{listedBytes: packHead}}
	}
	return &timedValue{deadlines: fieldDeadlines{data: packNew(nil)}}
}

// Clone returns a copy that shares the parts of big tables until either side changes them.
func (t *timedValue) Clone() keyspace.Object {
	c := &timedValue{pack: bytes.Clone(t.pack), deadlines: t.deadlines}
	c.deadlines.data = bytes.Clone(t.deadlines.data)
	if t.table != nil {
		c.table = t.table.clone()
	}
	if z := t.deadlines.z; z != nil {
		c.deadlines.z = z.Clone().(*bigZset)
	}
	return c
}

// Bytes estimates the memory by lengths alone.
func (t *timedValue) Bytes() int {
	n := 192 + len(t.pack) + t.deadlines.bytes()
	if t.table != nil {
		n += t.table.Bytes()
	}
	return n
}

// Footprint estimates the heap memory from the state that all replicas share.
func (t *timedValue) Footprint() int {
	n := 96 + room.Allocated(len(t.pack)) + room.Allocated(len(t.deadlines.data))
	if t.table != nil {
		n += t.table.Footprint()
	}
	if t.deadlines.z != nil {
		n += t.deadlines.z.Footprint()
	}
	return n
}

// NextDeadlineMs returns when the first field expires; 0: none does.
func (t *timedValue) NextDeadlineMs() int64 {
	switch d := &t.deadlines; {
	case d.len() == 0:
		return 0
	case d.isList():
		return d.list().Deadline(0)
	case d.z == nil:
		return deadlineAt(d.data, packHead)
	default:
		return int64(d.z.order.at(0).Score)
	}
}

func (t *timedValue) hasDue(nowMs int64) bool {
	ms := t.NextDeadlineMs()
	return ms != 0 && ms <= nowMs
}

// deadlineAt returns the deadline of the field at pos of packed deadlines, which are integers.
func deadlineAt(p []byte, pos int) int64 {
	_, unixMs, _, _ := decodeAt(p, elementSkip(p, pos))
	return unixMs
}

// deadline returns when a field expires; 0: never. t may be nil.
func (t *timedValue) deadline(pack, field []byte, search *packSearch) int64 {
	if t == nil {
		return 0
	}
	if d := &t.deadlines; d.z != nil {
		return int64(d.z.find(field).Score)
	} else if d.isList() {
		if i := d.itemOf(pack, field, tagOf(field)); i >= 0 {
			return d.list().Deadline(i)
		}
		return 0
	}
	if pos := search.find(t.deadlines.data, 2, want(field)); pos >= 0 {
		return deadlineAt(t.deadlines.data, pos)
	}
	return 0
}

func (t *timedValue) isDue(field Element) bool {
	if field.IsInt {
		field.Str = field.Append(nil)
	}
	ms := t.deadline(t.pack, field.Str, new(packSearch))
	return ms != 0 && ms <= t.nowMs
}

// hiding returns t, or a copy that hides the fields that are past their deadline.
func (t *timedValue) hiding(nowMs int64) *timedValue {
	if !t.hasDue(nowMs) {
		return t
	}
	c := *t
	c.nowMs = nowMs
	if d := &t.deadlines; d.isList() {
		c.due = sort.Search(d.len(), func(i int) bool { return d.list().Deadline(i) > nowMs })
	} else {
		c.due = d.zset().CountBelow(float64(nowMs), true)
	}
	return &c
}

// moved notes that the packed fields after pos have moved by delta bytes. t may be nil.
func (t *timedValue) moved(pos, delta int) {
	if t != nil {
		t.deadlines.list().Shift(pos, delta)
	}
}

// setDeadline sets when a field of a table expires; 0: never.
func (t *timedValue) setDeadline(w *Workspace, field []byte, unixMs int64, search *packSearch) {
	d := &t.deadlines
	if d.z == nil {
		if pos := search.find(d.data, 2, want(field)); pos >= 0 {
			d.data = packDelete(d.data, pos, 2)
			search.moved(0)
		} else if unixMs != 0 && d.outgrows(&w.Config.Limits, field) {
			big := Zset{pack: d.data, work: w}
			big.spread()
			d.data, d.z = nil, big.z
		}
	}
	switch {
	case d.z != nil && unixMs == 0:
		d.z.delete(field)
	case d.z != nil:
		d.z.set(field, float64(unixMs))
	case unixMs != 0:
		d.data = insertDeadline(d.data, field, unixMs)
		search.moved(0)
	}
}

// insertDeadline is Zset.Set for a field that packed deadlines do not have. It searches from the end, because a new
// deadline is usually the latest.
func insertDeadline(p, field []byte, unixMs int64) []byte {
	var text [20]byte
	pos := len(p)
	for pos > packHead {
		at := elementBefore(p, pos)
		_, ms, _, _ := decodeAt(p, at)
		if ms < unixMs {
			break
		}
		if at = elementBefore(p, at); ms == unixMs {
			other, num, isInt, _ := decodeAt(p, at)
			if isInt {
				other = strconv.AppendInt(text[:0], num, 10)
			}
			if string(other) < string(field) {
				break
			}
		}
		pos = at
	}
	var buf [96]byte
	entry := appendIntElement(appendElement(buf[:0], field), unixMs)
	p = room.OpenGap(room.GrowTightly(p, len(entry)), pos, 0, len(entry))
	copy(p[pos:], entry)
	packSetLen(p, packLen(p)+2)
	return p
}

// popDue calls remove for at most limit fields that are past their deadline, the earliest first, and returns for how
// many. remove must remove the field with its deadline, and keep *pack current.
func (t *timedValue) popDue(pack *[]byte, nowMs int64, limit int, remove func(field []byte)) int {
	var field []byte
	for n := range limit {
		if !t.hasDue(nowMs) {
			return n
		}
		var name Element
		switch d := &t.deadlines; {
		case d.isList():
			name, _ = elementAt(*pack, d.list().Pos(0))
		case d.z == nil:
			name, _ = elementAt(d.data, packHead)
		default:
			name.Str = d.z.order.at(0).Bytes()
		}
		field = name.Append(field[:0])
		remove(field)
	}
	return limit
}

// store takes the changed fields, and says in s how the key keeps t. kept: the key has t already.
func (t *timedValue) store(s *Stored, pack []byte, table *fieldTable, kept bool) {
	if cap(pack) != cap(t.pack) { // append has doubled the buffer
		pack = room.Trim(pack)
	}
	t.pack, t.table, t.deadlines.data = room.Fitted(pack), table, room.Fitted(t.deadlines.data)
	if s.Timed = kept; !kept {
		s.Object = t
	}
}

// HasDue reports whether a field of a hash or a member of a set is past its deadline.
func HasDue(rec keyspace.Record, nowMs int64) bool {
	t, ok := rec.Object().(*timedValue)
	return ok && t.hasDue(nowMs)
}

// timedVersion begins the snapshot form of a timedValue, where codecVersion begins that of a
// table. Four byte strings follow: pack, table, and both forms of deadlines; two are empty.
const timedVersion = 2

// EncodePieces implements Piecewise.
func (t *timedValue) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	out := flusher(flush)
	if dst = out.bytes(append(dst, timedVersion), t.pack); t.table != nil {
		dst = out.nested(dst, t.table)
	} else {
		dst = appendLength(dst, 0)
	}
	if d := &t.deadlines; d.isList() && d.isBig() {
		return out.bytes(appendLength(dst, 0), d.encodeList(t.pack))
	} else if d.isList() {
		return appendLength(out.bytes(dst, d.encodeList(t.pack)), 0)
	}
	if dst = out.bytes(dst, t.deadlines.data); t.deadlines.z != nil {
		return out.nested(dst, t.deadlines.z)
	}
	return appendLength(dst, 0)
}

func decodeHash(d *decoder) (keyspace.Object, error) { return decodeFields(d, 2) }

func decodeSet(d *decoder) (keyspace.Object, error) { return decodeFields(d, 1) }

// decodeFields decodes the object of a hash or a set, whose pack has width elements for each field.
func decodeFields(d *decoder, width int) (keyspace.Object, error) {
	if len(d.Rest) == 0 || d.Rest[0] != timedVersion {
		return decodeTable(d)
	}
	d.Byte()
	t := &timedValue{pack: d.OwnBytes()}
	t.table, _ = d.nested(decodeTable).(*fieldTable)
	t.deadlines.data = d.OwnBytes()
	t.deadlines.z, _ = d.nested(decodeZset).(*bigZset)
	if d.Failed || !t.complete(width) || t.table == nil && !t.deadlines.toList(t.pack, width) {
		return nil, errMalformed
	}
	return t, nil
}

// nested reads what flusher.nested has written; nil if the string is empty or malformed.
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

// complete reports whether t has one form of each part, and only fields that are there have
// deadlines.
func (t *timedValue) complete(width int) bool {
	if (t.table == nil) != groupsCheck(t.pack, width) || (t.deadlines.z == nil) != groupsCheck(t.deadlines.data, 2) {
		return false
	}
	if t.deadlines.z == nil {
		for pos := packHead; pos < len(t.deadlines.data); {
			ms, next := elementAt(t.deadlines.data, elementSkip(t.deadlines.data, pos))
			if !ms.IsInt {
				return false
			}
			pos = next
		}
	}
	ok, last := true, 0.0
	t.deadlines.zset().Ascend(0, func(e ZsetEntry) bool {
		has := true // toList checks packed fields
		if t.table != nil {
			_, has = t.table.get(e.Member.Append(nil))
		}
		ok = has && e.Score >= max(last, 1) && e.Score <= deadlineMsMax && e.Score == math.Trunc(e.Score)
		last = e.Score
		return ok
	})
	return ok
}

// deadlineMsMax is the latest deadline that a field can have, and FieldDeadlineMax the latest that it gets, as in
// Redis.
const (
	deadlineMsMax    = 1<<48 - 1
	FieldDeadlineMax = 1<<46 - 1
)

// groupsCheck reports whether p is a well-formed blob with groups of width elements.
func groupsCheck(p []byte, width int) bool {
	if len(p) < packHead {
		return false
	}
	n, ok := elementsCheck(p[packHead:])
	return ok && n%width == 0 && uint64(n) == uint64(binary.LittleEndian.Uint32(p))
}
