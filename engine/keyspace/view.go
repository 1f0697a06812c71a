package keyspace

import (
	"bytes"
	"slices"
)

// View returns the snapshot as a Space for Get, Len, Range and Prefix only. One goroutine at a time may call these,
// until Release, while the space changes.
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

// search finds a key without the index, which no snapshot has.
func (s *Space) search(key []byte) (rec Record, found bool) {
	s.Range(key, nil, false, func(r Record) bool {
		rec, found = r, string(r.Key()) == string(key)
		return false
	})
	return rec, found
}

// merged is Range without a change of the leaves: it mixes the keys that wait with those that walk finds there.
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

// waitingKeys goes through the keys of a Range that are in buckets.
type waitingKeys struct {
	s        *Space
	from, to []byte
	reverse  bool
	rest     []handle // of the present bucket
	next     int      // bucket
}

// pop returns the next record; after the last, one without bytes.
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
	if last := len(w.rest) - 1; w.reverse {
		h, w.rest = w.rest[last], w.rest[:last]
	} else {
		w.rest = w.rest[1:]
	}
	return w.s.record(h)
}

// sortBucket returns the handles of the keys of b in order. It keeps them there, in memory that no other space reads.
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

// position returns how many of some sorted records are below key.
func (s *Space) position(handles []handle, key []byte) int {
	i, _ := slices.BinarySearchFunc(handles, key, func(h handle, key []byte) int {
		return bytes.Compare(s.record(h).Key(), key)
	})
	return i
}
