package value

import (
	"bytes"
	"sort"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/deadlinelist"
	"github.com/laurocaetano/foxtail/engine/internal/room"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// timedValue is how a key keeps a hash or a set once one of its fields has had a deadline. Most
// never do, so their forms have no room for one. The fields of a set are its members.
type timedValue struct {
	*timedParts
	table  *fieldTable         // nil: pack has the fields
	sealed deadlinelist.Sealed // see field_expiry_sealed.go
}

// timedParts are the contents of a timedValue that is not sealed.
type timedParts struct {
	pack      []byte         // as in Hash, or as a Set of the kind setPack has it
	deadlines fieldDeadlines // of fields, in unix milliseconds

	// A read hides fields past their deadline that no entry has removed yet. It sets these
	// in a copy.
	nowMs int64
	due   int // how many fields are hidden
}

// newTimedValue returns a value without deadlines, for a table or else for a copy of packed fields.
func (w *Workspace) newTimedValue(pack []byte, table *fieldTable) *timedValue {
	if table == nil {
		return &timedValue{timedParts: w.lendParts(pack, nil, packHead)}
	}
	return &timedValue{timedParts: w.lendParts(nil, emptyPack, 0)}
}

// Clone returns a copy that shares the parts of big tables until either side changes them.
func (t *timedValue) Clone() keyspace.Object {
	c := &timedValue{timedParts: &noParts}
	if t.table != nil {
		c.table = t.table.clone()
	}
	if t.isSealed() {
		c.sealed.Set(t.sealed.Parts())
		return c
	}
	c.timedParts = &timedParts{pack: bytes.Clone(t.pack), deadlines: t.deadlines}
	c.deadlines.data = bytes.Clone(t.deadlines.data)
	if o := t.deadlines.order; o != nil {
		c.deadlines.order = o.Clone()
	}
	return c
}

// Bytes estimates the memory by lengths alone.
func (t *timedValue) Bytes() int {
	pack, d := t.view(new(fieldDeadlines))
	n := 192 + len(pack) + d.bytes()
	if t.table != nil {
		n += t.table.Bytes()
	}
	return n
}

// Footprint estimates the heap memory from the state that all replicas share.
func (t *timedValue) Footprint() int {
	const ownBytes, partsBytes = 24 + 18, 96 // The key also has an item in the keyspace's tree of deadlines.
	pack, d := t.view(new(fieldDeadlines))
	n := ownBytes + partsBytes + room.Allocated(len(pack)) + room.Allocated(len(d.data))
	if size, ok := sealedSize(pack, d); ok {
		n = ownBytes + room.Allocated(size)
	}
	if t.table != nil {
		n += t.table.Footprint()
	}
	if d.order != nil && t.table != nil { // While a command spreads the fields, only the command has the table.
		// One deadline gives trailers to a whole segment.
		n += d.order.Footprint() + (trailerSize+1)*min(t.table.len(), d.len()*segmentJoin)
		if t.table.fitsFlat() {
			n += 120 + 8*t.table.len() // Trailers keep the table from being flat.
		}
	}
	return n
}

// NextDeadlineMs returns when the first field expires; 0: none does.
func (t *timedValue) NextDeadlineMs() int64 {
	switch _, d := t.view(new(fieldDeadlines)); {
	case d.len() == 0:
		return 0
	case d.isList():
		return d.list().Deadline(0)
	case d.order == nil:
		return deadlineAt(d.data, packHead)
	default:
		return d.order.FirstDeadline()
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
func (t *timedValue) deadline(pack []byte, table *fieldTable, field []byte, search *packSearch) int64 {
	if t == nil {
		return 0
	}
	_, d := t.view(new(fieldDeadlines))
	if d.order != nil {
		return table.deadline(field)
	} else if d.isList() {
		if i := d.itemOf(pack, field, tagOf(field)); i >= 0 {
			return d.list().Deadline(i)
		}
		return 0
	}
	if pos := search.find(d.data, 2, want(field)); pos >= 0 {
		return deadlineAt(d.data, pos)
	}
	return 0
}

func (t *timedValue) isDue(field Element) bool {
	if field.IsInt {
		field.Str = field.Append(nil)
	}
	ms := t.deadline(t.pack, t.table, field.Str, new(packSearch))
	return ms != 0 && ms <= t.nowMs
}

// hiding returns t, or a copy that hides the fields that are past their deadline.
func (t *timedValue) hiding(nowMs int64) *timedValue {
	if !t.hasDue(nowMs) {
		return t
	}
	pack, d := t.view(new(fieldDeadlines))
	c := &struct {
		value timedValue
		timedParts
	}{timedParts: timedParts{pack: pack, deadlines: *d, nowMs: nowMs}}
	c.value = timedValue{timedParts: &c.timedParts, table: t.table}
	if d.order != nil {
		c.due = d.order.CountDue(nowMs)
	} else if d.isList() {
		c.due = sort.Search(d.len(), func(i int) bool { return d.list().Deadline(i) > nowMs })
	} else {
		c.due = d.zset().CountBelow(float64(nowMs), true)
	}
	return &c.value
}

// moved notes that the packed fields after pos have moved by delta bytes. t may be nil.
func (t *timedValue) moved(pos, delta int) {
	if t != nil {
		t.deadlines.list().Shift(pos, delta)
	}
}

// setDeadline sets when a field of a table expires; 0: never.
func (t *timedValue) setDeadline(w *Workspace, table *fieldTable, field []byte, unixMs int64, search *packSearch) {
	d := &t.deadlines
	if d.order == nil {
		if pos := search.find(d.data, 2, want(field)); pos >= 0 {
			d.data = packDelete(d.data, pos, 2)
			search.moved(0)
		} else if unixMs != 0 && d.outgrows(&w.Config.Limits, field) {
			d.seed = &w.Config.Seed
			d.spread(nil, table)
		}
	}
	switch {
	case d.order != nil:
		d.setOrdered(table, field, unixMs)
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
		case d.order == nil:
			name, _ = elementAt(d.data, packHead)
		default:
			name.Str = d.order.FirstName()
		}
		field = name.Append(field[:0])
		remove(field)
	}
	return limit
}

// HasDue reports whether a field of a hash or a member of a set is past its deadline.
func HasDue(rec keyspace.Record, nowMs int64) bool {
	t, ok := rec.Object().(*timedValue)
	return ok && t.hasDue(nowMs)
}
