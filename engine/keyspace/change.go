package keyspace

import "bytes"

// restate stores key's record again with the same value but another encoding, version and deadline.
func (s *Space) restate(hash uint32, h handle, r Record, key []byte, encoding uint8, version uint64, deadline int64) Record {
	if old := r.deadline(); !s.pinned(h, r) && (deadline == old || s.changeDeadline(r, deadline)) {
		s.deadlines.change(hash, h, old, h, deadline)
		version &= versionMax
		s.latest = max(s.latest, version)
		r.restamp(encoding, version)
		return r
	}
	l := layout{typ: r.Type(), enc: encoding, version: version & versionMax, deadline: deadline, key: key}
	l.keep(r)
	return s.store(hash, &l, h, r)
}

// Touch sets the version of key. It returns false if the key is absent.
func (s *Space) Touch(key []byte, version uint64) bool {
	hash, h, r := s.locate(key)
	if h == 0 {
		return false
	}
	s.restate(hash, h, r, key, r.Encoding(), version, r.deadline())
	return true
}

// SetDeadline sets the deadline of key, or removes it if ms is 0, and sets the version. It returns false if the key is
// absent.
func (s *Space) SetDeadline(key []byte, ms int64, version uint64) bool {
	hash, h, r := s.locate(key)
	if h == 0 {
		return false
	}
	s.restate(hash, h, r, key, r.Encoding(), version, clampDeadline(ms))
	return true
}

// Extend returns the value bytes of key for writing in place, grown with zeros to newLen if they are shorter, and sets
// encoding and version. Growth is amortized. It returns false if the key is absent or holds an object, even an inlined
// one. The bytes may be written until the next call of any method of s.
func (s *Space) Extend(key []byte, newLen int, encoding uint8, version uint64) ([]byte, bool) {
	hash, h, r := s.locate(key)
	if h == 0 || r.word()&(flagObject|flagInlined) != 0 {
		return nil, false
	}
	return s.extend(hash, h, r, key, newLen, encoding, version), true
}

// Append adds tail to the value of key, and sets encoding and version. It returns false if the key is absent or holds
// an object. Unlike Extend, Append does not copy a big value that a snapshot, a reply or the log refers to, as long as
// the value has spare capacity: those readers never look beyond the length that they know.
func (s *Space) Append(key, tail []byte, encoding uint8, version uint64) bool {
	hash, h, r := s.locate(key)
	if h == 0 || r.word()&(flagObject|flagInlined) != 0 {
		return false
	}

	size := len(r.Value())
	isPinnedBigValue := r.word()&flagValSide != 0 && s.sidePinned(h, r.x)
	canShareArray := isPinnedBigValue && !r.x.lacksRoom && size+len(tail) <= cap(r.x.data)
	if !canShareArray {
		copy(s.extend(hash, h, r, key, size+len(tail), encoding, version)[size:], tail)
		return true
	}

	// The old and the new side entry will share one array, and a rollback may restore the old entry. The old entry
	// must therefore neither modify the bytes nor append to them.
	r.x.shared, r.x.lacksRoom = true, true
	l := layout{typ: r.Type(), enc: encoding, version: version & versionMax, deadline: r.deadline(), key: key}
	l.sideFlags = flagValSide
	s.putSide(&l, h, r, append(r.x.data, tail...))
	s.sides.entries[l.side].shared = true
	s.store(hash, &l, h, r)
	return true
}

// extend implements Extend after the lookup: it grows the value of record r to at least newLen bytes and returns the
// value for writing. The record must not hold an object.
func (s *Space) extend(hash uint32, h handle, r Record, key []byte, newLen int, encoding uint8, version uint64) []byte {
	value := r.Value()
	newLen = max(newLen, len(value))
	if newLen > valueInlineMax {
		return s.extendBig(hash, h, r, key, newLen, encoding, version)
	}

	// The length is unchanged and the record is not shared, so the caller can write in place.
	canReuseRecord := newLen == len(value) && !s.pinned(h, r)
	if canReuseRecord && (r.x == nil || !s.sidePinned(h, r.x)) {
		return s.restate(hash, h, r, key, encoding, version, r.deadline()).Value()
	}

	l := layout{typ: r.Type(), enc: encoding, version: version & versionMax, deadline: r.deadline(), key: key}
	l.value, l.valueLen = value, newLen
	s.putSide(&l, h, r)
	if len(value) >= roomyMin && encoding == r.Encoding() && l.size() > len(r.b) {
		// A value that grows repeatedly would move every few percent. So it moves to a slot with room: it is stored
		// longer than it is, and then shortened in place.
		l.valueLen = min(newLen+newLen/8, valueInlineMax)
		s.store(hash, &l, h, r)
		h, r = s.lookup(hash, key)
		l.value, l.valueLen = r.Value()[:newLen], newLen
	}
	return s.store(hash, &l, h, r).Value()
}

// roomyMin is the length from which Extend leaves room in the slot of a growing value.
const roomyMin = 1 << 10

// extendBig grows a value to n bytes and returns it for writing, when n is too large for an arena slot. The value is
// kept in the side table, and is copied first if it is shared.
func (s *Space) extendBig(hash uint32, h handle, r Record, key []byte, n int, encoding uint8, version uint64) []byte {
	value := r.Value()
	if r.word()&flagValSide != 0 && !s.sidePinned(h, r.x) {
		if n > len(value) {
			s.count(r, -1)
			s.growBig(r.x, n)
			s.count(r, 1)
		}
		return s.restate(hash, h, r, key, encoding, version, r.deadline()).x.data
	}
	data := grown(value, n)
	l := layout{typ: r.Type(), enc: encoding, version: version & versionMax, deadline: r.deadline(), key: key, sideFlags: flagValSide}
	s.putSide(&l, h, r, data)
	return s.store(hash, &l, h, r).x.data
}

// bigCap returns the capacity to allocate for a large value whose length changes from old to n bytes. A growing value
// gets one eighth extra.
func bigCap(old, n int) int {
	if n == old {
		return n
	}
	return n + n/8
}

// grown returns a copy of a big value, extended with zeros to n bytes.
func grown(value []byte, n int) []byte {
	size := bigCap(len(value), n)
	if len(value) < n/2 { // fresh memory from the system is zero already, and clearing it would fault every page in
		return append(make([]byte, 0, size), value...)[:n]
	}
	// When make has no capacity argument and copy follows directly, Go clears only the bytes that are not copied.
	data := make([]byte, size)
	copy(data, value)
	return data[:n]
}

func (s *Space) growBig(x *side, n int) {
	old := len(x.data)
	if n > cap(x.data) {
		data := grown(x.data, n)
		s.sides.bytes += cap(data) - cap(x.data)
		x.data = data
	} else {
		x.data = x.data[:n]
		clear(x.data[old:])
	}
}

// Mutate returns the object of key for change in place, cloned first if a snapshot or savepoint has it, and sets the
// version. It returns false if the key is absent or holds bytes. The object may be changed until its key changes, a
// snapshot or savepoint is taken, or heldMax other objects of s are handed out.
func (s *Space) Mutate(key []byte, version uint64) (Object, bool) {
	hash, h, r := s.locate(key)
	if h == 0 || r.word()&flagObject == 0 {
		return nil, false
	}

	if !s.sidePinned(h, r.x) {
		r = s.restate(hash, h, r, key, r.Encoding(), version, r.deadline())
	} else {
		l := layout{typ: r.Type(), enc: r.Encoding(), version: version & versionMax, deadline: r.deadline(), key: key, sideFlags: flagObject}
		clone := r.x.obj.Clone()
		s.putSide(&l, h, r)
		x := s.sides.entries[l.side]
		x.obj, x.elementMs = clone, r.x.elementMs
		x.measure()
		s.sides.objects += x.bytes
		r = s.store(hash, &l, h, r)
	}

	// The caller will change the object, so its size must be measured again later.
	s.markDirty(r.x)
	s.noteUnfinished(r.Key(), r.x.obj)
	return r.x.obj, true
}

// Rename moves a value from one key to another, with its type, encoding, deadline and protection from eviction. It
// overwrites the destination key and sets its version. An object is moved, not cloned. Rename returns false if the
// source key is absent.
func (s *Space) Rename(from, to []byte, version uint64) bool {
	hash := s.hashOf(from)
	h, r := s.lookup(hash, from)
	if h == 0 {
		return false
	}
	if bytes.Equal(from, to) {
		return s.Touch(from, version)
	}

	toHash := s.hashOf(to)
	th, tr := s.lookup(toHash, to)
	l := layout{typ: r.Type(), enc: r.Encoding(), version: version & versionMax, deadline: r.deadline(), key: to}
	_, v, end := offsets(r.b)
	l.value, l.valueLen = r.b[v:end], end-v
	l.sideFlags = r.word() & (flagValSide | flagObject)
	s.recountDirty()
	s.putSide(&l, th, tr)

	if r.x != nil && l.sideFlags&(flagValSide|flagObject) != 0 {
		// The new side entry shares the value with the old entry. It inherits the old epoch, so that the value is not
		// modified in place while a snapshot can see the old entry (K2).
		x := s.sides.entries[l.side]
		x.epoch = r.x.epoch
		if j := &s.journal; j.isOn() && (r.x.refs > 1 || j.keeps(h)) { // a rollback may bring the old entry back
			r.x.shared = true
		}
		if l.sideFlags&flagValSide != 0 {
			x.data = r.x.data
		}
		x.obj, x.bytes, x.elementMs, x.shared = r.x.obj, r.x.bytes, r.x.elementMs, r.x.shared
		// The spare capacity of a large value passes to the new entry, so the old entry must not append in place.
		x.heap, x.lacksRoom, r.x.lacksRoom = r.x.heap, r.x.lacksRoom, true
		s.sides.bytes += cap(x.data)
		s.sides.objects += x.bytes
	}

	blessed := r.Blessed()
	stored := s.store(toHash, &l, th, tr)
	s.setBlessed(stored, blessed)
	s.noteUnfinished(stored.Key(), stored.Object())
	// Storing the destination key leaves the source handle valid, so the source record is fetched again by handle.
	s.remove(hash, h, s.record(h), version&versionMax)
	return true
}
