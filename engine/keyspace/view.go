package keyspace

import (
	"bytes"
	"slices"
)

// View returns the snapshot as a read-only Space that supports only Get, Len, Range and Prefix. One goroutine at a
// time may use the view until Release, even while the original Space changes.
func (sn *Snapshot) View() *Space {
	v := &Space{seed: sn.seed, epoch: sn.epoch, frozen: true}
	v.arena.pages, v.sides.entries = sn.pages, sn.sides
	v.index.init()
	v.order.init()
	v.order.tree = sn.tree
	v.index.n = sn.n
	v.unsorted.buckets = sn.waiting
	v.unsorted.all = slices.Clone(sn.waiting.all) // each view sorts for itself
	return v
}

// search looks up a key by an ordered search. Snapshot views use it because they have no hash index.
func (s *Space) search(key []byte) (rec Record, found bool) {
	s.Range(key, nil, false, func(r Record) bool {
		rec, found = r, string(r.Key()) == string(key)
		return false
	})
	return rec, found
}

// merged calls f for the keys in [from, to) in order, without modifying the ordered tree. It merges the keys of the
// unsorted buckets with the tree's keys, which the function walk supplies.
func (s *Space) merged(from, to []byte, reverse bool, f func(Record) bool, walk func(func(Record) bool)) {
	w := waitingKeys{s: s, from: from, to: to, reverse: reverse, next: s.unsorted.firstOf(from, to, reverse)}
	waiting, more := w.pop(), true
	walk(func(r Record) bool {
		for ; waiting.b != nil && (bytes.Compare(waiting.Key(), r.Key()) < 0) != reverse; waiting = w.pop() {
			if more = f(waiting); !more {
				return false
			}
		}
		more = f(r)
		return more
	})
	for more && waiting.b != nil && f(waiting) {
		waiting = w.pop()
	}
}

// waitingKeys is an ordered iterator over the keys in [from, to) that are still in unsorted buckets.
type waitingKeys struct {
	s        *Space
	from, to []byte
	reverse  bool
	rest     []handle // handles of the current bucket that have not been returned yet
	next     int      // index of the next bucket to read
}

// pop returns the next record, or the zero Record at the end.
func (w *waitingKeys) pop() Record {
	for all := w.s.unsorted.all; len(w.rest) == 0; {
		if w.next < 0 || w.next == len(all) {
			return Record{}
		}

		handles := w.s.sortBucket(&all[w.next])
		start, end := w.s.position(handles, w.from), len(handles)
		if w.to != nil {
			end = w.s.position(handles, w.to)
		}
		w.rest = handles[start:max(start, end)]

		switch {
		case w.reverse && start == 0:
			w.next--
		case !w.reverse && end == len(handles):
			w.next++
		default: // the Range ends here
			w.next = -1
		}
	}

	h := w.rest[0]
	last := len(w.rest) - 1
	if w.reverse {
		h, w.rest = w.rest[last], w.rest[:last]
	} else {
		w.rest = w.rest[1:]
	}
	return w.s.record(h)
}

// sortBucket returns the live handles of bucket b in key order. It caches the result in b as a new slice, because the
// old slice may be shared with a snapshot.
func (s *Space) sortBucket(b *bucket) []handle {
	if !b.sorted {
		handles := make([]handle, b.n)
		for i, k := range s.sortKeys(s.unsorted.keysOf(b)) {
			handles[i] = k.h
		}
		s.unsorted.setHandles(b, handles)
		b.sorted = true
	}
	return b.handles
}

// position returns the index of the first record whose key is not less than key. The handles must be sorted by key.
func (s *Space) position(handles []handle, key []byte) int {
	i, _ := slices.BinarySearchFunc(handles, key, func(h handle, key []byte) int {
		return bytes.Compare(s.record(h).Key(), key)
	})
	return i
}
