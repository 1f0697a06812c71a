package value

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// timedHash is how a key keeps a hash once one of its fields has had a deadline. Most
// hashes never do, so their forms have no room for one.
type timedHash struct {
	pack      []byte      // as in Hash
	table     *fieldTable // nil: pack has the fields
	deadlines Zset        // of fields, in unix milliseconds

	// A read hides fields past their deadline that no entry has removed yet. It sets these
	// in a copy.
	nowMs int64
	due   int // how many fields are hidden
}

// Clone returns a copy that shares the parts of big tables until either side changes them.
func (t *timedHash) Clone() keyspace.Object {
	c := &timedHash{pack: bytes.Clone(t.pack), deadlines: Zset{pack: bytes.Clone(t.deadlines.pack)}}
	if t.table != nil {
		c.table = t.table.clone()
	}
	if z := t.deadlines.z; z != nil {
		c.deadlines.z = z.Clone().(*bigZset)
	}
	return c
}

// Bytes estimates the memory by lengths alone.
func (t *timedHash) Bytes() int {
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
func (t *timedHash) NextDeadlineMs() (ms int64) {
	t.deadlines.Ascend(0, func(e ZsetEntry) bool {
		ms = int64(e.Score)
		return false
	})
	return ms
}

func (t *timedHash) hasDue(nowMs int64) bool {
	ms := t.NextDeadlineMs()
	return ms != 0 && ms <= nowMs
}

func (t *timedHash) deadline(field []byte) int64 {
	ms, _ := t.deadlines.Score(field)
	return int64(ms)
}

func (t *timedHash) isDue(field Element) bool {
	ms := t.deadline(field.Append(nil))
	return ms != 0 && ms <= t.nowMs
}

func (h *Hash) hidesSome() bool { return h.timed != nil && h.timed.due > 0 }

func (h *Hash) hides(field Element) bool { return h.hidesSome() && h.timed.isDue(field) }

// Hide hides fields that are past their deadline. REQUIRES: h is from ReadHash.
func (h *Hash) Hide(nowMs int64) {
	if h.timed != nil && h.timed.hasDue(nowMs) {
		h.hideDue(nowMs)
	}
}

func (h *Hash) hideDue(nowMs int64) {
	t := *h.timed
	t.nowMs = nowMs
	t.due = t.deadlines.CountWhile(func(e ZsetEntry) bool { return int64(e.Score) <= nowMs })
	h.timed = &t
}

// Deadline returns when a field expires, in unix milliseconds; 0: never.
func (h *Hash) Deadline(field []byte) int64 {
	if h.timed == nil {
		return 0
	}
	return h.timed.deadline(field)
}

// SetDeadline sets when a field expires; 0: never. REQUIRES: h is from Workspace.Hash, and
// the field is there unless unixMs is 0.
func (h *Hash) SetDeadline(field []byte, unixMs int64) {
	switch {
	case h.timed == nil && unixMs == 0:
		return
	case h.timed == nil:
		h.pack = bytes.Clone(h.pack) // it is in the memory of h.work
		h.timed, h.kept = &timedHash{deadlines: Zset{pack: packNew(nil)}}, false
	}
	d := &h.timed.deadlines
	if unixMs == 0 {
		d.Delete(field)
		return
	}
	d.work = h.work
	d.Set(field, float64(unixMs))
	if d.z != nil {
		d.pack = nil
	}
}

// HasDue reports whether a field of a hash is past its deadline.
func HasDue(rec keyspace.Record, nowMs int64) bool {
	t, ok := rec.Object().(*timedHash)
	return ok && t.hasDue(nowMs)
}

// DeleteDue removes at most limit fields that are past their deadline, those with the earliest
// first, and returns how many. gone gets each. REQUIRES: h is from Workspace.Hash.
func (h *Hash) DeleteDue(nowMs int64, limit int, gone func(field []byte)) int {
	var field []byte
	for n := range limit {
		due := false
		h.timed.deadlines.Ascend(0, func(e ZsetEntry) bool {
			due = int64(e.Score) <= nowMs
			field = e.Member.Append(field[:0])
			return false
		})
		if !due {
			return n
		}
		h.Delete(field)
		gone(field)
	}
	return limit
}

// timedVersion begins the snapshot form of a timedHash, where codecVersion begins that of a
// table. Four byte strings follow: pack, table, and both forms of deadlines; two are empty.
const timedVersion = 2

func encodeHash(dst []byte, obj keyspace.Object) []byte {
	t, ok := obj.(*timedHash)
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

func decodeHash(b []byte) (keyspace.Object, error) {
	if len(b) == 0 || b[0] != timedVersion {
		return decodeTable(b)
	}
	d := decoder{b: b[1:]}
	t := &timedHash{pack: bytes.Clone(d.bytes())}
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
	if !t.complete() {
		return nil, errMalformed
	}
	return t, nil
}

// complete reports whether t has one form of each part, and only fields that are there have
// deadlines.
func (t *timedHash) complete() bool {
	if (t.table == nil) != pairsCheck(t.pack) || (t.deadlines.z == nil) != pairsCheck(t.deadlines.pack) {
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
	h, ok, last := Hash{pack: t.pack, table: t.table}, true, 0.0
	t.deadlines.Ascend(0, func(e ZsetEntry) bool {
		_, has := h.Get(e.Member.Append(nil))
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

// pairsCheck reports whether p is a well-formed blob of pairs.
func pairsCheck(p []byte) bool {
	if len(p) < packHead {
		return false
	}
	n, ok := elementsCheck(p[packHead:])
	return ok && n%2 == 0 && uint64(n) == uint64(binary.LittleEndian.Uint32(p))
}
