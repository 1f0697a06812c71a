package value

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// timedValue is how a key keeps a hash or a set once one of its fields has had a deadline. Most
// never do, so their forms have no room for one. The fields of a set are its members.
type timedValue struct {
	pack      []byte      // as in Hash, or as a Set of the kind setPack has it
	table     *fieldTable // nil: pack has the fields
	deadlines Zset        // of fields, in unix milliseconds

	// A read hides fields past their deadline that no entry has removed yet. It sets these
	// in a copy.
	nowMs int64
	due   int // how many fields are hidden
}

func newTimedValue() *timedValue { return &timedValue{deadlines: Zset{pack: packNew(nil)}} }

// Clone returns a copy that shares the parts of big tables until either side changes them.
func (t *timedValue) Clone() keyspace.Object {
	c := &timedValue{pack: bytes.Clone(t.pack), deadlines: Zset{pack: bytes.Clone(t.deadlines.pack)}}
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
	n := 192 + len(t.pack) + len(t.deadlines.pack)
	if t.table != nil {
		n += t.table.Bytes()
	}
	if t.deadlines.z != nil {
		n += t.deadlines.z.Bytes()
	}
	return n
}

// NextDeadlineMs returns when the first field expires; 0: none does.
func (t *timedValue) NextDeadlineMs() (ms int64) {
	t.deadlines.Ascend(0, func(e ZsetEntry) bool {
		ms = int64(e.Score)
		return false
	})
	return ms
}

func (t *timedValue) hasDue(nowMs int64) bool {
	ms := t.NextDeadlineMs()
	return ms != 0 && ms <= nowMs
}

// deadline returns when a field expires; 0: never. t may be nil.
func (t *timedValue) deadline(field []byte) int64 {
	if t == nil {
		return 0
	}
	ms, _ := t.deadlines.Score(field)
	return int64(ms)
}

func (t *timedValue) isDue(field Element) bool {
	if field.IsInt {
		field.Str = field.Append(nil)
	}
	ms := t.deadline(field.Str)
	return ms != 0 && ms <= t.nowMs
}

// hiding returns t, or a copy that hides the fields that are past their deadline.
func (t *timedValue) hiding(nowMs int64) *timedValue {
	if !t.hasDue(nowMs) {
		return t
	}
	c := *t
	c.nowMs = nowMs
	c.due = c.deadlines.CountWhile(func(e ZsetEntry) bool { return int64(e.Score) <= nowMs })
	return &c
}

// setDeadline sets when a field expires; 0: never.
func (t *timedValue) setDeadline(w *Workspace, field []byte, unixMs int64) {
	d := &t.deadlines
	if unixMs == 0 {
		d.Delete(field)
		return
	}
	d.work = w
	d.Set(field, float64(unixMs))
	if d.z != nil {
		d.pack = nil
	}
}

// popDue calls remove for at most limit fields that are past their deadline, the earliest first, and returns for how
// many. remove must remove the field with its deadline.
func (t *timedValue) popDue(nowMs int64, limit int, remove func(field []byte)) int {
	var field []byte
	for n := range limit {
		due := false
		t.deadlines.Ascend(0, func(e ZsetEntry) bool {
			due = int64(e.Score) <= nowMs
			field = e.Member.Append(field[:0])
			return false
		})
		if !due {
			return n
		}
		remove(field)
	}
	return limit
}

// store takes the changed fields, and says in s how the key keeps t. kept: the key has t already.
func (t *timedValue) store(s *Stored, pack []byte, table *fieldTable, kept bool) {
	t.pack, t.table, t.deadlines.pack = fitted(pack), table, fitted(t.deadlines.pack)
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

// encodeFields encodes the object of a hash or a set.
func encodeFields(dst []byte, obj keyspace.Object) []byte {
	t, ok := obj.(*timedValue)
	if !ok {
		return encodeTable(dst, obj)
	}
	var table, deadlines []byte
	if t.table != nil {
		table = encodeTable(nil, t.table)
	}
	if t.deadlines.z != nil {
		deadlines = encodeZset(nil, t.deadlines.z)
	}
	dst = append(dst, timedVersion)
	dst = appendBytes(appendBytes(dst, t.pack), table)
	return appendBytes(appendBytes(dst, t.deadlines.pack), deadlines)
}

func decodeHash(b []byte) (keyspace.Object, error) { return decodeFields(b, 2) }

func decodeSet(b []byte) (keyspace.Object, error) { return decodeFields(b, 1) }

// decodeFields decodes the object of a hash or a set, whose pack has width elements for each field.
func decodeFields(b []byte, width int) (keyspace.Object, error) {
	if len(b) == 0 || b[0] != timedVersion {
		return decodeTable(b)
	}
	d := decoder{b: b[1:]}
	t := &timedValue{pack: bytes.Clone(d.bytes())}
	table := d.bytes()
	t.deadlines.pack = bytes.Clone(d.bytes())
	deadlines := d.bytes()
	if err := d.done(); err != nil {
		return nil, err
	}
	if len(table) > 0 {
		o, err := decodeTable(table)
		if err != nil {
			return nil, err
		}
		t.table = o.(*fieldTable)
	}
	if len(deadlines) > 0 {
		o, err := decodeZset(deadlines)
		if err != nil {
			return nil, err
		}
		t.deadlines.z = o.(*bigZset)
	}
	if !t.complete(width) {
		return nil, errMalformed
	}
	return t, nil
}

// complete reports whether t has one form of each part, and only fields that are there have
// deadlines.
func (t *timedValue) complete(width int) bool {
	if (t.table == nil) != groupsCheck(t.pack, width) || (t.deadlines.z == nil) != groupsCheck(t.deadlines.pack, 2) {
		return false
	}
	if t.deadlines.z == nil {
		for pos := packHead; pos < len(t.deadlines.pack); {
			ms, next := elementAt(t.deadlines.pack, elementSkip(t.deadlines.pack, pos))
			if !ms.IsInt {
				return false
			}
			pos = next
		}
	}
	ok, last := true, 0.0
	t.deadlines.Ascend(0, func(e ZsetEntry) bool {
		field, has := e.Member.Append(nil), false
		if t.table != nil {
			_, has = t.table.get(field)
		} else {
			has = packFind(t.pack, packHead, width, want(field)) >= 0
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
