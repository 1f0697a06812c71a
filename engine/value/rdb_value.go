package value

import (
	"bytes"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/intset"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Read decodes a value that OpenRDB returned, and reports the work and memory to m. It chooses the in-memory encoding
// as commands would, regardless of the encoding in the payload. A decoded vector set has not been assigned an ID yet.
//
// ok is false if the payload is malformed or no command could have created the value: a field or member is duplicated,
// a score is NaN, a collection is empty, or a string is longer than stringBytesMax.
func (m RDBMeter) Read(w *Workspace, p []byte, version uint16, stringBytesMax int64) (v Stored, ok bool) {
	d := rdbReader{decoder: decoderIn(p), meter: m}
	v, ok = w.readRDB(&d, d.Byte(), version, stringBytesMax)
	return v, ok && d.done() == nil && d.finish(v)
}

// readRDB decodes a value from d. kind is the value's RDB type byte, which the caller has already read.
func (w *Workspace) readRDB(d *rdbReader, kind byte, version uint16, stringBytesMax int64) (v Stored, ok bool) {
	d.room = stringBytesMax
	d.itemRoom = stringBytesMax
	d.size = nil

	// Types from rdbHashValkey on need a recent version, and differ between Redis and Valkey. Valkey's versions allow
	// only rdbHashValkey, and Redis' versions only the other types.
	if kind >= rdbHashValkey && (version < rdbVersion74 || (version >= rdbVersionValkey) != (kind == rdbHashValkey)) {
		return v, false
	}
	if kind == rdbString {
		s := d.string()
		return Stored{Type: TypeString, Blob: s, Len: len(s)}, int64(len(s)) <= stringBytesMax
	}

	d.scratch = rdbScratches.Get().(*rdbScratch)
	defer func() {
		rdbScratches.Put(d.scratch)
		d.scratch = nil
	}()

	var packed []byte
	if isPackedKind(kind) {
		// A listpack or intset can often be copied as it is, instead of being rebuilt element by element.
		packed = d.transient(0)
		if v, elements := w.adopt(kind, packed); elements > 0 {
			return v, d.didEach(elements)
		}
	}
	return w.buildRDB(d, kind, packed, stringBytesMax)
}

// buildRDB decodes a non-string value element by element. If isPackedKind(kind) holds, packed is the listpack or
// intset that the caller has already read.
func (w *Workspace) buildRDB(d *rdbReader, kind byte, packed []byte, stringBytesMax int64) (v Stored, ok bool) {
	// Each collection starts as the empty value of a missing key. d.size lets the reader check the memory limit.
	switch kind {
	case rdbList, rdbListZiplist, rdbListQuick, rdbListQuick2:
		l := w.List(keyspace.Record{}, false, nil)
		d.size = l.Bytes
		if ok = d.list(kind, l) && l.Len() > 0; ok {
			v = w.StoredList(l)
		} else {
			w.list = workList{} // frees what was read so far
		}
	case rdbSet, rdbSetIntset, rdbSetListpack, rdbSetListpackTimed, rdbSetTimed:
		s := w.Set(keyspace.Record{}, false, nil)
		d.size = func() int { return tableBytes(s.table, s.timed) }
		ok = d.set(kind, packed, &s) && s.Len() > 0
		v = s.Stored()
	case rdbHash, rdbHashZipmap, rdbHashZiplist, rdbHashListpack,
		rdbHashValkey, rdbHashTimed, rdbHashListpackTimed, rdbHashNamesListpack, rdbHashNames:
		h := w.Hash(keyspace.Record{}, false, nil)
		d.size = func() int { return tableBytes(h.table, h.timed) }
		ok = d.hash(kind, packed, &h) && h.Len() > 0
		v = h.Stored()
	case rdbZset, rdbZset2, rdbZsetZiplist, rdbZsetListpack:
		z := w.Zset(keyspace.Record{}, false, nil)
		d.size = z.bigBytes
		ok = d.zset(kind, packed, &z) && z.Len() > 0
		v = z.Stored()
	case rdbStream, rdbStream2, rdbStream3, rdbStream4, rdbStream5: // an empty stream is valid
		var s *Stream
		s, ok = d.stream(kind)
		v = Stored{Type: TypeStream, Len: 1, Object: s}
	case rdbModule:
		v, ok = d.module(w.Config, stringBytesMax)
	}
	return v, ok
}

// texts returns a function that calls f with the text of an element. The text is valid
// during the call.
func texts(f func([]byte) bool) func(Element) bool {
	var buf []byte
	return func(e Element) bool {
		if !e.IsInt {
			return f(e.Str)
		}
		buf = e.Append(buf[:0])
		return f(buf)
	}
}

// pairs returns a callback that groups consecutive elements into pairs and passes each pair to f. The function
// complete reports whether no unpaired element is left.
func pairs(f func(a, b []byte) bool) (each func(Element) bool, complete func() bool) {
	var first []byte
	half := false
	each = texts(func(s []byte) bool {
		if half = !half; half {
			first = append(first[:0], s...)
			return true
		}
		return f(first, s)
	})
	return each, func() bool { return !half }
}

// times reads a count and calls f that many times, stopping if f returns false or reading fails. It allocates nothing
// based on the untrusted count. It invalidates strings that were read earlier.
func (d *rdbReader) times(f func() bool) bool { return d.repeat(d.number(), f) }

// repeat calls f n times and meters each call. It stops and returns false if f returns false or reading fails.
func (d *rdbReader) repeat(n uint64, f func() bool) bool {
	for ; n > 0 && !d.Failed; n-- {
		d.nextItem()
		if !f() || !d.did(1) {
			return false
		}
	}
	return !d.Failed
}

// list decodes a list of the given RDB type into l. A list of several nodes keeps the encoding name "quicklist".
func (d *rdbReader) list(kind byte, l *List) bool {
	add := func(s []byte) bool {
		l.Grow(elementSize(s), 1)
		l.PushBack(s)
		return true
	}
	nodes := 0
	each := texts(add)

	switch kind {
	case rdbList:
		return d.times(func() bool { s := d.string(); return !d.Failed && add(s) })
	case rdbListZiplist:
		return d.ziplist(each)
	case rdbListQuick:
		return d.times(func() bool {
			nodes++
			l.quick = l.quick || nodes > 1
			return d.ziplist(each)
		})
	}

	// In rdbListQuick2, each node is either a single plain element or a listpack.
	return d.times(func() bool {
		const plain, packed = 1, 2
		nodes++
		l.quick = l.quick || nodes > 1
		switch container, s := d.number(), d.transient(0); container {
		case plain:
			return !d.Failed && add(s)
		case packed:
			return d.listNode(s, l, each)
		}
		return false
	})
}

// set decodes a set of the given RDB type into v. packed is the intset or listpack that the caller has already read, if
// isPackedKind(kind) holds.
func (d *rdbReader) set(kind byte, packed []byte, v *Set) bool {
	switch kind {
	case rdbSetIntset:
		if !intset.Check(packed) {
			return false
		}
		for i := range intset.Len(packed) {
			v.Add(d.intText(intset.At(packed, i), 1))
			if !d.did(1) {
				return false
			}
		}
		return true
	case rdbSetListpack:
		return d.elementsOf(packed, texts(v.Add))
	case rdbSetListpackTimed: // the earliest deadline, then members and deadlines in turn; 0: none
		d.Uint64()
		add, complete := pairs(func(member, text []byte) bool {
			unixMs, ok := ParseInt(text)
			return ok && v.addUntil(member, uint64(unixMs))
		})
		return d.listpack(add) && complete()
	case rdbSetTimed: // as timedHash, without values
		first := d.Uint64()
		return first <= deadlineMsMax && d.times(func() bool {
			unixMs, member := d.deadline(first), d.string()
			return !d.Failed && v.addUntil(member, unixMs)
		})
	}
	return d.plainSet(v)
}

// addUntil adds a member that expires at unixMs, or never if unixMs is 0. It returns false if the member already
// exists or the deadline is out of range.
func (s *Set) addUntil(member []byte, unixMs uint64) bool {
	if unixMs > deadlineMsMax || !s.Add(member) {
		return false
	}
	s.SetDeadline(member, int64(unixMs))
	return true
}

// deadline reads an expiry time that is stored as an offset from first-1, and returns the absolute time. A stored 0
// means no deadline, and is returned as 0.
func (d *rdbReader) deadline(first uint64) (unixMs uint64) {
	if unixMs = d.number(); unixMs != 0 {
		unixMs += first - 1
	}
	return unixMs
}

// hash decodes a hash of the given RDB type into v. For rdbHashListpack, packed is the listpack, already read.
func (d *rdbReader) hash(kind byte, packed []byte, v *Hash) bool {
	// add takes fields and values in turn, and complete reports that no field is left without a value.
	add, complete := pairs(func(field, value []byte) bool { return v.Set(field, value) })
	switch kind {
	case rdbHashZipmap:
		return d.zipmap(add) && complete()
	case rdbHashZiplist:
		return d.ziplist(add) && complete()
	case rdbHashListpack:
		return d.elementsOf(packed, add) && complete()
	case rdbHashTimed:
		return d.timedHash(v)
	case rdbHashListpackTimed:
		return d.timedListpack(v)
	case rdbHashValkey:
		return d.valkeyHash(v)
	case rdbHashNamesListpack, rdbHashNames:
		return d.namesHash(kind, v)
	}
	return d.plainHash(v)
}

// timedHash decodes a Redis hash with field deadlines: the earliest deadline, a count, and then the relative deadline,
// name and value of each field.
func (d *rdbReader) timedHash(v *Hash) bool {
	first := d.Uint64()
	return first <= deadlineMsMax && d.times(func() bool {
		unixMs, field, value := d.deadline(first), d.string(), d.string()
		return !d.Failed && v.setUntil(field, value, unixMs)
	})
}

// timedListpack decodes a hash from a listpack of (field, value, deadline) triples, in which 0 means no deadline. It
// skips the redundant earliest deadline that precedes the listpack.
func (d *rdbReader) timedListpack(v *Hash) bool {
	d.Uint64()
	n := 0
	var field, value []byte
	ok := d.listpack(func(e Element) bool {
		n++
		switch n % 3 {
		case 1:
			field = e.Append(field[:0])
			return true
		case 2:
			value = e.Append(value[:0])
			return true
		}
		return e.IsInt && v.setUntil(field, value, uint64(e.Num))
	})
	return ok && n%3 == 0
}

// valkeyHash decodes a Valkey hash of (field, value, deadline) triples, in which -1 means no deadline. Valkey allows
// later deadlines than Foxtail, so they are capped at FieldDeadlineMax.
func (d *rdbReader) valkeyHash(v *Hash) bool {
	return d.times(func() bool {
		field, value, unixMs := d.string(), d.string(), int64(d.Uint64())
		return !d.Failed && unixMs >= -1 && v.setUntil(field, value, uint64(min(max(unixMs, 0), FieldDeadlineMax)))
	})
}

// namesHash reads the names of all fields, and then their values.
func (d *rdbReader) namesHash(kind byte, v *Hash) bool {
	const packed, plain = 0, 1
	var names [][]byte
	add := func(name []byte) bool {
		const sliceBytes = 32
		names = append(names, bytes.Clone(name))
		d.aside += sliceBytes + len(name)
		return true
	}
	set := func(value []byte) bool {
		if len(names) == 0 {
			return false
		}
		name := names[0]
		names = names[1:]
		return v.Set(name, value)
	}
	one := func(f func([]byte) bool) func() bool {
		return func() bool { s := d.string(); return !d.Failed && f(s) }
	}

	ok := false
	switch d.number() {
	case packed:
		ok = d.listpack(texts(add))
	case plain:
		ok = d.times(one(add))
	}
	if !ok {
		return false
	}

	if kind == rdbHashNames {
		for next := one(set); len(names) > 0; {
			d.nextItem()
			if !next() || !d.did(1) {
				return false
			}
		}
		return true
	}

	first := true // the first element is Redis' template ID, not a value
	return d.listpack(texts(func(value []byte) bool {
		if first {
			first = false
			return true
		}
		return set(value)
	})) && len(names) == 0
}

// setUntil adds a field that expires at unixMs, or never if unixMs is 0. It returns false if the field already existed
// or the deadline is out of range.
func (h *Hash) setUntil(field, value []byte, unixMs uint64) bool {
	if unixMs > deadlineMsMax || !h.Set(field, value) {
		return false
	}
	h.SetDeadline(field, int64(unixMs))
	return true
}

func (d *rdbReader) zset(kind byte, packed []byte, v *Zset) bool {
	if kind == rdbZset || kind == rdbZset2 {
		return d.plainZset(kind, v)
	}
	add, complete := pairs(func(member, text []byte) bool {
		score, ok := ParseFloat(text)
		return ok && !math.IsNaN(score) && v.Set(member, score)
	})
	if kind == rdbZsetZiplist {
		return d.ziplist(add) && complete()
	}
	return d.elementsOf(packed, add) && complete()
}
