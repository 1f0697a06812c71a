package keyspace

import (
	"bytes"
	"math"
	"math/bits"
	"runtime"
	"slices"
)

// deadlineItem is an entry of an expiry index. It pairs a record with the time at which the key, or the earliest
// element of its value, expires.
type deadlineItem struct {
	ms  int64
	ref Ref
}

func newDeadlineItem(ms int64, hash uint32, h handle) deadlineItem {
	return deadlineItem{ms, Ref(hash)<<32 | Ref(h)}
}

// Timed is an Object whose elements can expire individually, such as a hash with field TTLs. A caller that changes
// such an object through Mutate must call ElementsChanged afterwards.
type Timed interface {
	Object
	NextDeadlineMs() int64 // earliest deadline of any element, or 0 if no element expires
}

// elementMs returns the earliest deadline of the object's elements in Unix milliseconds, or 0 if no element expires.
func elementMs(obj Object) int64 {
	if t, ok := obj.(Timed); ok {
		return t.NextDeadlineMs()
	}
	return 0
}

// isTiedWith reports whether two items have the same deadline and hash, so that their keys must be compared to order
// them (K8).
func (d deadlineItem) isTiedWith(o deadlineItem) bool {
	return d.ms == o.ms && d.ref.Hash() == o.ref.Hash()
}

// deadlines is an expiry index, which contains exactly the records that have a deadline (K1). Its tree orders items of
// equal time and hash by their handles, which differ between replicas. Keys must therefore be read through itemAt and
// ascend, which order such ties by key (K8).
type deadlines struct {
	tree    deadlineTree     // lacks the changes in queue, so readers get it from current
	queue   []deadlineChange // fewer than queueMax
	addedMs int64            // the last inserted deadline that findPaths has seen

	n            int // n and the sum include the queued changes
	sumHi, sumLo uint64
}

// itemAt returns the item at a zero-based rank in the order (deadline, hash, key), which is the same on all replicas
// (K8). REQUIRES: 0 <= rank < d.n.
func (s *Space) itemAt(d *deadlines, rank int) deadlineItem {
	items := d.current().from(rank)
	it, first := items[0], rank
	for first > 0 && d.current().from(first - 1)[0].isTiedWith(it) {
		first--
	}
	if first == rank && len(items) > 1 && !items[1].isTiedWith(it) {
		return it
	}
	var room [2]deadlineItem
	return s.appendTies(room[:0], d, first)[rank-first]
}

// appendTies collects the item at the given rank and all following items with the same deadline and hash, and returns
// them sorted by key. The buffer ties must be empty.
func (s *Space) appendTies(ties []deadlineItem, d *deadlines, rank int) []deadlineItem {
	for ; rank < d.n; rank++ {
		it := d.current().from(rank)[0]
		if len(ties) > 0 && !it.isTiedWith(ties[0]) {
			break
		}
		ties = append(ties, it)
	}
	slices.SortFunc(ties, func(a, b deadlineItem) int {
		return bytes.Compare(s.At(a.ref).Key(), s.At(b.ref).Key())
	})
	return ties
}

// ascend calls f for each item from the given rank on, in the order (deadline, hash, key) (K8), until f returns false.
// REQUIRES: the first item differs from its predecessor in deadline or hash.
func (s *Space) ascend(d *deadlines, rank int, f func(deadlineItem) bool) {
	var room [2]deadlineItem
	for rank < d.n {
		// Items with equal deadline and hash are tied, and must be ordered by key. Each round visits either the items
		// before the next tie, or one group of ties. A leaf's last item is held back, because it may tie with the next
		// leaf.
		items, untied := d.current().from(rank), 0
		for untied+1 < len(items) && !items[untied].isTiedWith(items[untied+1]) {
			untied++
		}
		items = items[:untied]
		if untied == 0 {
			items = s.appendTies(room[:0], d, rank)
		}
		for _, it := range items {
			if !f(it) {
				return
			}
		}
		rank += len(items)
	}
}

// change updates d when a record gets another handle or deadline (0: none).
func (d *deadlines) change(hash uint32, from handle, fromMs int64, to handle, toMs int64) {
	if fromMs|toMs != 0 && (from != to || fromMs != toMs) {
		d.move(hash, from, fromMs, to, toMs)
	}
}

func (d *deadlines) move(hash uint32, from handle, fromMs int64, to handle, toMs int64) {
	if fromMs != 0 {
		d.enqueue(deadlineChange{item: newDeadlineItem(fromMs, hash, from)})
		d.n--
		var borrow uint64
		d.sumLo, borrow = bits.Sub64(d.sumLo, uint64(fromMs), 0)
		d.sumHi -= borrow
	}
	if toMs != 0 {
		d.enqueue(deadlineChange{item: newDeadlineItem(toMs, hash, to), isAdded: true})
		d.countAdded(toMs)
	}
}

func (d *deadlines) countAdded(ms int64) {
	d.n++
	var carry uint64
	d.sumLo, carry = bits.Add64(d.sumLo, uint64(ms), 0)
	d.sumHi += carry
}

// Expires returns the number of keys with a deadline.
func (s *Space) Expires() int { return s.deadlines.n }

// HasDeadlines reports whether any key, or any element of a collection, has a deadline.
func (s *Space) HasDeadlines() bool { return s.deadlines.n > 0 || s.elements.n > 0 }

// DeadlineSumMs returns the sum of all deadlines in milliseconds as the high and low word of 128 bits, for the average
// time to live.
func (s *Space) DeadlineSumMs() (hi, lo uint64) { return s.deadlines.sumHi, s.deadlines.sumLo }

// NextDeadline returns the earliest deadline.
func (s *Space) NextDeadline() (int64, bool) { return s.deadlines.msAt(0) }

// msAt returns the deadline at a zero-based rank. It returns false if the rank is past the last item.
func (d *deadlines) msAt(rank int) (int64, bool) {
	if rank >= d.n {
		return 0, false
	}
	return d.current().from(rank)[0].ms, true
}

// NextDeadlineAfter returns the earliest deadline later than ms among the keys and the first-expiring element of each
// collection.
func (s *Space) NextDeadlineAfter(ms int64) (next int64, ok bool) {
	for _, d := range []*deadlines{&s.deadlines, &s.elements} {
		if at, has := d.after(ms); has && (!ok || at < next) {
			next, ok = at, true
		}
	}
	return next, ok
}

func (d *deadlines) after(ms int64) (int64, bool) {
	return d.msAt(d.current().rankAfter(newDeadlineItem(max(ms, 0), math.MaxUint32, math.MaxUint32)))
}

// ElementsChanged updates the expiry index of elements for a key. It must be called after a Timed object was changed
// through Mutate. REQUIRES: the key exists and holds an object.
func (s *Space) ElementsChanged(key []byte) {
	hash, h, r := s.locate(key)
	before := r.firstElement()
	r.x.elementMs = elementMs(r.x.obj)
	s.changeElements(hash, h, before, h, r.firstElement())
}

// firstElement holds the earliest deadline of a record's elements, and the record's value type. It is the zero value
// if no element expires.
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

// changeElements updates the expiry index of elements and its per-type counters when a record's handle or earliest
// element deadline changes.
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

// NextElement returns the record that contains the next element to expire, and the deadline of this element. It
// returns false if no element has a deadline.
func (s *Space) NextElement() (Record, int64, bool) {
	if s.elements.n == 0 {
		return Record{}, 0, false
	}
	d := s.itemAt(&s.elements, 0)
	return s.At(d.ref), d.ms, true
}

// RandomExpiring returns a key with a deadline, chosen by the random number r; false only if there is none.
func (s *Space) RandomExpiring(r uint64) (Ref, bool) {
	n := s.deadlines.n
	if n == 0 {
		return 0, false
	}
	return s.itemAt(&s.deadlines, int(r%uint64(n))).ref, true
}

// EachExpiring calls f for the keys with a deadline, the earliest first, until it returns false.
func (s *Space) EachExpiring(f func(Ref) bool) {
	s.ascend(&s.deadlines, 0, func(d deadlineItem) bool { return f(d.ref) })
}

// PopDue removes at most max keys whose deadline is not after nowMs, in the order (ms, hash, key) (K8), and returns how
// many. f, if not nil, sees each record before it is removed and must not change s.
func (s *Space) PopDue(nowMs int64, max int, version uint64, f func(Record)) int {
	n := 0
	for loaded := 0; n < max && s.deadlines.n > 0; n++ {
		d := s.itemAt(&s.deadlines, 0)
		if d.ms > nowMs {
			break
		}
		// loaded counts the keys that have been prefetched into the CPU cache.
		if n == loaded {
			loaded += s.loadDue(nowMs, min(max-n, PrefetchMax))
		}
		r := s.At(d.ref)
		if f != nil {
			f(r)
		}
		s.remove(d.ref.Hash(), handle(d.ref), r, version&versionMax)
	}
	return n
}

// loadDue gets the records and index slots of the first keys that are due into the CPU cache, with cache misses that
// overlap. It returns how many keys it has loaded.
func (s *Space) loadDue(nowMs int64, most int) (n int) {
	items, sum := s.deadlines.current().from(0), uint64(0)
	for ; n < min(most, len(items)) && items[n].ms <= nowMs; n++ {
		g := s.index.segment(items[n].ref.Hash())
		sum += g.slots[g.home(items[n].ref.Hash())] + uint64(s.arena.at(handle(items[n].ref))[0])
	}
	runtime.KeepAlive(sum)
	return n
}
