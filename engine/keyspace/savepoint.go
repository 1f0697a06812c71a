package keyspace

import (
	"maps"
	"math/bits"
	"slices"
)

// Savepoint is a state to which a Space can be rolled back. Unlike a Snapshot, it cannot be read, and so copies
// nothing: until Release, the Space keeps the records that it replaces, and notes the records that it creates (K10).
//
// Savepoints nest. Rollback and Release also end all later savepoints of the Space.
type Savepoint struct {
	space     *Space
	depth     int // index of the savepoint's layer in journal.layers
	serial    uint64
	forgotten uint64 // journal.forgotten when the savepoint was taken
}

// journal is the undo log of a Space. It records the changes since the oldest savepoint, in one layer per savepoint.
type journal struct {
	layers []layer // new changes go to the last layer; layers in the spare capacity are reused
	serial uint64  // serial number of the most recent savepoint

	// forgotten counts the events that can remove a modified key from the journal: a rollback, and the deletion or
	// replacement of a record that was created after a savepoint.
	forgotten uint64
}

// layer records how to undo the changes between one savepoint (the earlier state) and the next savepoint or the
// present (the later state). Its size depends on how many keys differ, not on how often they changed.
type layer struct {
	// serial identifies the layer's savepoint. It is 0 once the savepoint is released; the layer is then undone
	// together with the layer below.
	serial   uint64
	created  handleSet // records created since the savepoint
	replaced []handle  // records that were live at the savepoint and have been replaced or deleted

	floor     uint64 // value of deletions.floor at the savepoint
	deletions []oldDeletion
}

// oldDeletion saves the previous version in one slot of the deletions table, so that a rollback can restore it.
type oldDeletion struct {
	slot    int
	version uint64
}

const (
	// releaseMax is the most records of a layer that Release handles one by one, which takes about a millisecond.
	// Release leaves a larger layer to Maintain, or to the savepoint below.
	releaseMax = 8192
	// layerKept is the largest capacity, in entries, at which a layer's buffers are kept for reuse by the next
	// savepoint.
	layerKept = 256
)

// Savepoint marks the current state so that Rollback can restore it. It takes constant time, and usually allocates
// nothing. Objects that Mutate returned earlier must not be modified after this call.
func (s *Space) Savepoint() Savepoint {
	s.recountDirty()
	j := &s.journal
	depth := len(j.layers)
	j.layers = slices.Grow(j.layers, 1)[:depth+1]
	j.serial++
	l := &j.layers[depth]
	l.serial, l.floor = j.serial, s.deleted.floor
	return Savepoint{s, depth, j.serial, j.forgotten}
}

func (p Savepoint) isLive() bool {
	layers := p.space.journal.layers
	return p.depth < len(layers) && layers[p.depth].serial == p.serial
}

// Rollback undoes all changes since the savepoint, which remains usable. It passes each reverted key to the callback,
// in no fixed order and possibly more than once. The callback may read the Space and release snapshots. Modified
// objects are discarded without being read, so Rollback is safe after an interrupted modification.
func (p Savepoint) Rollback(restored func(key []byte)) {
	if !p.isLive() {
		panic("keyspace: rollback to a savepoint that has ended")
	}
	j := &p.space.journal
	j.forgotten++
	for {
		p.space.undo(j.top(), restored)
		if len(j.layers) == p.depth+1 {
			return
		}
		j.pop()
	}
}

// ReportsAllChanges returns true if Rollback will pass every key modified since the savepoint to its callback. Rollback
// omits a key that already has its earlier state, because the key was created and deleted, or was rolled back before.
// The result is conservative: it may be false although no key is omitted.
func (p Savepoint) ReportsAllChanges() bool { return p.space.journal.forgotten == p.forgotten }

// Release ends this savepoint and all later savepoints, and keeps their changes. It takes bounded time per savepoint.
// A second Release does nothing.
func (p Savepoint) Release() {
	if !p.isLive() {
		return
	}
	s, j := p.space, &p.space.journal
	if p.depth == 0 {
		// This is the outermost savepoint, so no rollback can need the replaced records any more.
		for ; len(j.layers) > 0; j.pop() {
			s.discardReplaced(j.top())
		}
		return
	}

	// An outer savepoint must still be able to undo these changes. Small layers are merged into the layer below. A
	// large layer stays, and the serial number 0 marks it as released.
	for i := p.depth; i < len(j.layers); i++ {
		j.layers[i].serial = 0
	}
	for ; len(j.layers) > p.depth && j.top().size() <= releaseMax; j.pop() {
		s.mergeLayer(j.top(), &j.layers[len(j.layers)-2])
	}
}

func (j *journal) isOn() bool  { return len(j.layers) > 0 }
func (j *journal) top() *layer { return &j.layers[len(j.layers)-1] }

func (j *journal) pop() {
	j.top().reset()
	j.layers = j.layers[:len(j.layers)-1]
}

// keeps reports whether the live record h predates the newest savepoint, and so must stay unmodified for a rollback.
func (j *journal) keeps(h handle) bool { return j.isOn() && !j.top().created.has(h) }

// noteCreated registers a new record so that a rollback removes it. It does nothing if there is no savepoint.
func (j *journal) noteCreated(h handle) {
	if j.isOn() {
		j.top().created.add(h)
	}
}

// noteDeletion enters the deletion of a key in the table of deletions.
func (s *Space) noteDeletion(hash uint32, version uint64) {
	i := int(hash >> 16)
	slot := s.deleted.slot(i)
	if version <= *slot {
		return
	}
	if s.journal.isOn() {
		l := s.journal.top()
		l.deletions = append(l.deletions, oldDeletion{i, *slot})
	}
	*slot = version
}

func (l *layer) size() int { return l.created.n + len(l.replaced) + len(l.deletions) }

// takeReplaced keeps a replaced or deleted record in layer l for a rollback. It returns false if the record was
// created after the layer's savepoint; the caller must then discard the record.
func (j *journal) takeReplaced(l *layer, h handle) bool {
	if l.created.remove(h) {
		j.forgotten++
		return false
	}
	l.replaced = append(l.replaced, h)
	return true
}

// reset empties the layer, and keeps small buffers for reuse.
func (l *layer) reset() {
	l.created.reset()
	if l.replaced = l.replaced[:0]; cap(l.replaced) > layerKept {
		l.replaced = nil
	}
	if l.deletions = l.deletions[:0]; cap(l.deletions) > layerKept {
		l.deletions = nil
	}
}

// discardReplaced releases the old records that a layer kept for a rollback. If there are many, they are queued and
// freed later.
func (s *Space) discardReplaced(l *layer) {
	if len(l.replaced) <= releaseMax {
		for _, h := range l.replaced {
			s.discard(h, s.record(h))
		}
		return
	}
	to := &s.limbo
	if sn := s.newest(); sn != nil {
		to = &sn.limbo
		to.retained.Possible += sn.data // counting the records would take as long as freeing them
	}
	to.join(&limbo{chunks: [][]handle{l.replaced}, n: len(l.replaced)})
	l.replaced = nil
}

// mergeLayer adds the changes of l to the layer below it.
func (s *Space) mergeLayer(l, below *layer) {
	for _, h := range l.replaced {
		if !s.journal.takeReplaced(below, h) {
			s.discard(h, s.record(h))
		}
	}
	below.created.addAll(&l.created)
	below.deletions = append(below.deletions, l.deletions...)
}

// undo reverts the changes of the last layer.
// It reinstates the records that were replaced or deleted, removes the keys that were created, and calls restored for
// each of these keys.
func (s *Space) undo(l *layer, restored func(key []byte)) {
	for _, h := range l.replaced {
		old := s.record(h)
		hash := s.hashOf(old.Key())
		if now, r := s.lookup(hash, old.Key()); now != 0 {
			l.created.remove(now)
			s.unlink(hash, now, r)
			s.discard(now, r)
		}
		s.link(hash, h, old)
		s.noteUnfinished(old.Key(), old.Object())
		restored(old.Key())
	}

	for h := range l.created.each {
		r := s.record(h)
		s.unlink(s.hashOf(r.Key()), h, r)
		restored(r.Key())
		s.discard(h, r)
	}

	for _, d := range slices.Backward(l.deletions) {
		*s.deleted.slot(d.slot) = d.version
	}
	s.deleted.floor = l.floor
	l.reset()
}

// handleSet is a set of handles, as a bitmap for each page: records that are created together share pages.
type handleSet struct {
	pages map[uint32][4]uint64 // no bitmap is empty
	n     int
	peak  int // largest len(pages) since the map was allocated
}

func (t *handleSet) has(h handle) bool { return t.pages[h>>8][h&255>>6]>>(h&63)&1 != 0 }

// add adds h. REQUIRES: the set lacks h.
func (t *handleSet) add(h handle) {
	slots := t.pages[h>>8]
	slots[h&255>>6] |= 1 << (h & 63)
	t.put(h>>8, slots)
	t.n++
}

func (t *handleSet) put(page uint32, slots [4]uint64) {
	if t.pages == nil {
		t.pages = map[uint32][4]uint64{}
	}
	t.pages[page] = slots
	t.peak = max(t.peak, len(t.pages))
}

// addAll adds the handles of other. REQUIRES: the set has none of them.
func (t *handleSet) addAll(other *handleSet) {
	for page, slots := range other.pages {
		for i, word := range t.pages[page] {
			slots[i] |= word
		}
		t.put(page, slots)
	}
	t.n += other.n
}

// remove deletes h from the set and reports whether it was present.
func (t *handleSet) remove(h handle) bool {
	slots, bit := t.pages[h>>8], uint64(1)<<(h&63)
	if slots[h&255>>6]&bit == 0 {
		return false
	}
	slots[h&255>>6] &^= bit
	if slots == [4]uint64{} {
		delete(t.pages, h>>8)
	} else {
		t.pages[h>>8] = slots
	}
	t.n--
	return true
}

// each yields the handles in ascending order, so that seeded test runs are reproducible.
func (t *handleSet) each(yield func(handle) bool) {
	for _, page := range slices.Sorted(maps.Keys(t.pages)) {
		for i, word := range t.pages[page] {
			for ; word != 0; word &= word - 1 {
				if !yield(page<<8 | uint32(64*i+bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

func (t *handleSet) reset() {
	if t.peak > layerKept {
		*t = handleSet{}
	} else if t.n > 0 {
		clear(t.pages)
		t.n = 0
	}
}
