package keyspace

import (
	"bytes"
	"math/bits"
	"sort"
)

// deadlineItem is a key with a deadline, or with an element that has one. The order is (ms, hash, key) (K8); the key is
// read only if the rest is equal.
type deadlineItem struct {
	ms   int64
	hash uint32
	h    handle
}

func (d deadlineItem) ref() Ref { return Ref(d.hash)<<32 | Ref(d.h) }

// Timed is an Object with elements that expire before the key: a hash with such fields. After a change by Mutate, the
// caller calls ElementsChanged.
type Timed interface {
	Object
	NextDeadlineMs() int64 // of the element that expires first; 0: none does
}

// elementMs returns when the first element of an object expires; 0: none does.
func elementMs(obj Object) int64 {
	if t, ok := obj.(Timed); ok {
		return t.NextDeadlineMs()
	}
	return 0
}

// deadlines keeps exactly the records with a deadline (K1). No snapshot copies its tree, so the comparison may read the
// arena.
type deadlines struct {
	tree         deadlineTree
	sumHi, sumLo uint64
}

func (s *Space) newDeadlines() deadlines {
	return deadlines{tree: newDeadlineTree(func(a, b deadlineItem) bool {
		if a.ms != b.ms {
			return a.ms < b.ms
		}
		if a.hash != b.hash {
			return a.hash < b.hash
		}
		return a.h != b.h && bytes.Compare(s.record(a.h).Key(), s.record(b.h).Key()) < 0
	})}
}

// change updates d when a record gets another handle or deadline (0: none). REQUIRES: both handles still hold the
// record.
func (d *deadlines) change(hash uint32, from handle, fromMs int64, to handle, toMs int64) {
	if fromMs|toMs != 0 && (from != to || fromMs != toMs) {
		d.move(hash, from, fromMs, to, toMs)
	}
}

func (d *deadlines) move(hash uint32, from handle, fromMs int64, to handle, toMs int64) {
	if fromMs != 0 {
		if _, ok := d.tree.Delete(deadlineItem{fromMs, hash, from}); !ok {
			panic("keyspace: a record is not in the deadlines")
		}
		var borrow uint64
		d.sumLo, borrow = bits.Sub64(d.sumLo, uint64(fromMs), 0)
		d.sumHi -= borrow
	}
	if toMs != 0 {
		d.tree.Set(deadlineItem{toMs, hash, to})
		var carry uint64
		d.sumLo, carry = bits.Add64(d.sumLo, uint64(toMs), 0)
		d.sumHi += carry
	}
}

// Expires returns the number of keys with a deadline.
func (s *Space) Expires() int { return s.deadlines.tree.Len() }

// HasDeadlines reports whether a key or an element of one expires.
func (s *Space) HasDeadlines() bool { return s.deadlines.tree.Len() > 0 || s.elements.tree.Len() > 0 }

// DeadlineSumMs returns the sum of all deadlines in milliseconds as the high and low word of 128 bits, for the average
// time to live.
func (s *Space) DeadlineSumMs() (hi, lo uint64) { return s.deadlines.sumHi, s.deadlines.sumLo }

// NextDeadline returns the earliest deadline.
func (s *Space) NextDeadline() (int64, bool) {
	d, ok := s.deadlines.tree.Min()
	return d.ms, ok
}

// NextDeadlineAfter returns the earliest time after ms at which a key or an element of one expires.
func (s *Space) NextDeadlineAfter(ms int64) (next int64, ok bool) {
	for _, d := range []*deadlines{&s.deadlines, &s.elements} {
		if at, has := d.after(ms); has && (!ok || at < next) {
			next, ok = at, true
		}
	}
	return next, ok
}

func (d *deadlines) after(ms int64) (int64, bool) {
	first, ok := d.tree.Min()
	if !ok || first.ms > ms {
		return first.ms, ok
	}
	i := sort.Search(d.tree.Len(), func(i int) bool {
		at, _ := d.tree.GetAt(i)
		return at.ms > ms
	})
	next, ok := d.tree.GetAt(i)
	return next.ms, ok
}

// ElementsChanged must be called after a Timed object was changed by Mutate. REQUIRES: key is there and has an object.
func (s *Space) ElementsChanged(key []byte) {
	hash := s.hashOf(key)
	h, r := s.lookup(hash, key)
	before := r.firstElement()
	r.x.elementMs = elementMs(r.x.obj)
	s.changeElements(hash, h, before, h, r.firstElement())
}

// firstElement says when the first element of a record expires, and what type the record has. It is zero if none does.
type firstElement struct {
	ms   int64
	kind uint8
}

func (r Record) firstElement() firstElement {
	if ms := r.elementMs(); ms != 0 {
		return firstElement{ms, r.Type()}
	}
	return firstElement{}
}

// changeElements is deadlines.change for the elements of a record.
func (s *Space) changeElements(hash uint32, from handle, before firstElement, to handle, after firstElement) {
	if before.ms|after.ms != 0 {
		s.moveElements(hash, from, before, to, after)
	}
}

func (s *Space) moveElements(hash uint32, from handle, before firstElement, to handle, after firstElement) {
	s.elements.change(hash, from, before.ms, to, after.ms)
	if before.ms != 0 {
		s.withElements[before.kind]--
	}
	if after.ms != 0 {
		s.withElements[after.kind]++
	}
}

// WithExpiringElements returns the number of keys of a type that have an element with a deadline.
func (s *Space) WithExpiringElements(kind uint8) int { return s.withElements[kind] }

// NextElement returns the key whose object has the element that expires first, and when.
func (s *Space) NextElement() (Record, int64, bool) {
	d, ok := s.elements.tree.Min()
	if !ok {
		return Record{}, 0, false
	}
	return s.record(d.h), d.ms, true
}

// RandomExpiring returns a key with a deadline, chosen by the random number r; false only if there is none.
func (s *Space) RandomExpiring(r uint64) (Ref, bool) {
	n := s.deadlines.tree.Len()
	if n == 0 {
		return 0, false
	}
	d, _ := s.deadlines.tree.GetAt(int(r % uint64(n)))
	return d.ref(), true
}

// EachExpiring calls f for the keys with a deadline, the earliest first, until it returns false.
func (s *Space) EachExpiring(f func(Ref) bool) {
	s.deadlines.tree.Scan(func(d deadlineItem) bool { return f(d.ref()) })
}

// PopDue removes at most max keys whose deadline is not after nowMs, in the order (ms, hash, key) (K8), and returns how
// many. f, if not nil, sees each record before it is removed and must not change s.
func (s *Space) PopDue(nowMs int64, max int, version uint64, f func(Record)) int {
	n := 0
	for ; n < max; n++ {
		d, ok := s.deadlines.tree.Min()
		if !ok || d.ms > nowMs {
			break
		}
		r := s.record(d.h)
		if f != nil {
			f(r)
		}
		s.remove(d.hash, d.h, r, version&versionMax)
	}
	return n
}

// PartsChanged is another name of ElementsChanged.
func (s *Space) PartsChanged(key []byte) { s.ElementsChanged(key) }

// NextPart is another name of NextElement.
func (s *Space) NextPart() (Record, int64, bool) { return s.NextElement() }
