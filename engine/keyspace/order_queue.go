package keyspace

import "runtime"

// moves is the queue of the records that have moved to another slot, but whose leaves still have the old handle (K1).
// The old slot may be free or hold another key, so flushMoves must run before a leaf is read, shared or changed.
type moves struct {
	from, to [queueMax]handle // from is the handle in the leaf, and to is the handle of the live record
	n        int
}

// orderMove replaces a key's handle in its unsorted bucket, or queues that change for the ordered tree, after the
// record has moved to another slot.
func (s *Space) orderMove(key []byte, from, to handle) {
	if s.arena.isWaiting(from) {
		s.removeUnsorted(key, from)
		s.addUnsorted(key, to)
		return
	}

	m := &s.order.moves
	// If the record's previous move is still queued, the tree has an even older handle, so only the target changes.
	for i, h := range m.to[:m.n] {
		if h == from {
			m.to[i] = to
			return
		}
	}
	m.from[m.n], m.to[m.n] = from, to
	m.n++
	if m.n == queueMax {
		s.applyMoves()
	}
}

// flushMoves makes the leaves hold the handles of the live records.
func (s *Space) flushMoves() {
	if s.order.moves.n > 0 {
		s.applyMoves()
	}
}

// leafSearch is the state of a search for a key in its leaf.
type leafSearch struct {
	heads, handles leafWords // only those that are in use
	head           uint32
	at             int // not beyond the key's position
}

// applyMoves writes the queued handles to their leaves. Within the leaves, each loop does one step for all moves, so
// that the cache misses of that step overlap.
func (s *Space) applyMoves() {
	m := &s.order.moves
	var keys [queueMax][]byte
	for i, h := range m.to[:m.n] {
		keys[i] = s.record(h).Key()
	}
	var leaves [queueMax]leaf
	for i, key := range keys[:m.n] {
		leaves[i] = s.order.leafFor(key)
	}

	// The sum only serves to load parts of the leaves into the CPU cache before they are needed.
	sum := uint32(0)
	for _, l := range leaves[:m.n] {
		sum += uint32(l.n())
	}

	var room [queueMax]leafSearch
	searches := room[:m.n]
	for i, l := range leaves[:m.n] {
		if s.leafPinned(l) {
			l = s.writableLeaf(keys[i]) // An earlier move may have copied the leaf already.
		}
		x := &searches[i]
		// A head is the four bytes of a key after the leaf's common prefix. A handle takes four bytes too.
		x.heads, x.handles = l.heads()[:4*l.n()], l.handles()[:4*l.n()]
		x.head = headOf(keys[i], l.prefix())
	}

	const scanned = 8 // Comparing this many handles is faster than more steps.
	for step := leafKeys / 2; step >= scanned; step /= 2 {
		for i := range searches {
			x := &searches[i]
			next := min(x.at+step, len(x.heads)/4-1)
			// This is one step of a binary search. The mask advances x.at only if the head at next is below the wanted
			// head.
			x.at += (next - x.at) &^ notAbove(uint64(x.head), uint64(x.heads.at(next)))
		}
	}

	for i := range searches {
		x := &searches[i]
		sum += x.handles.at(x.at) + x.handles.at(min(x.at+scanned, len(x.handles)/4-1))
	}
	runtime.KeepAlive(sum)

	// All positions are found before any is written, because the new handle of one key may be the old one of another.
	for i := range searches {
		x := &searches[i]
		for x.handles.at(x.at) != m.from[i] {
			x.at++
		}
	}
	for i := range searches {
		searches[i].handles.set(searches[i].at, m.to[i])
	}
	m.n = 0
}

// writableLeaf returns the leaf that holds key. It first replaces the leaf by a copy if a snapshot may read it (K2).
func (s *Space) writableLeaf(key []byte) leaf {
	l := s.order.leafFor(key)
	if s.leafPinned(l) {
		l = s.copyLeaf(l, l.n())
		s.putLeaf(l)
	}
	return l
}
