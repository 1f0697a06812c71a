package keyspace

import (
	"bytes"
	"errors"
	"slices"
)

// ErrUnsorted is returned by Load for a stream whose keys are not strictly ascending.
var ErrUnsorted = errors.New("keyspace: load: keys not strictly ascending")

// ErrNotEmpty is returned by Load on a space that holds keys.
var ErrNotEmpty = errors.New("keyspace: load: space is not empty")

// loadLeaf is the size in bytes of the leaves that Load fills. It is below the maximum, so that the next insertion
// grows the leaf instead of splitting it.
const loadLeaf = 1792

// loader bulk-loads a Space from keys in ascending order. It appends to the ordered tree as keys arrive, and builds
// the hash index at the end.
type loader struct {
	s     *Space
	leaf  leaf
	last  []byte     // copy of the previous key
	slots [][]uint64 // hash<<32 | handle, in chunks, so that growing copies nothing
	n     int
	due   []deadlineItem // the deadlines that are not in the tree yet
}

// Load fills an empty space from a stream of strictly ascending keys, until next returns false. It copies keys and
// values; the objects belong to the space. After an error the space must not be used.
func (s *Space) Load(next func() (Item, bool)) error {
	if s.index.n > 0 || len(s.snapshots) > 0 || s.journal.isOn() {
		return ErrNotEmpty
	}
	b := loader{s: s}
	for {
		it, ok := next()
		if !ok {
			break
		}
		if b.n > 0 && bytes.Compare(b.last, it.Key) >= 0 {
			return ErrUnsorted
		}
		b.add(&it)
	}
	b.flush()
	b.flushDeadlines()
	s.index.load(b.slots, b.n)
	return nil
}

// add stores one loaded key, and collects its entries for the ordered tree, the deadlines and the hash index, which are
// built in bulk. The key is new, so putSide gets no old record.
func (b *loader) add(it *Item) {
	s := b.s
	l := layout{typ: it.Type, enc: it.Encoding, version: it.Version & versionMax, deadline: clampDeadline(it.DeadlineMs), key: it.Key}
	switch {
	case it.Object != nil:
		l.sideFlags = flagObject
		s.putSide(&l, 0, Record{})
		x := s.sides.entries[l.side]
		x.obj, x.elementMs = it.Object, elementMs(it.Object)
		x.measure()
		s.sides.objects += x.bytes
		if needsWork(it.Object) {
			s.unfinished.add(string(it.Key))
		}
	case len(it.Value) > valueInlineMax:
		l.sideFlags = flagValSide
		if !it.OwnsValue {
			it.Value = bytes.Clone(it.Value)
		}
		s.putSide(&l, 0, Record{}, it.Value)
	default:
		l.value, l.valueLen = it.Value, len(it.Value)
		s.putSide(&l, 0, Record{})
	}

	h := s.arena.alloc(l.size())
	l.write(s.arena.at(h), false)
	s.count(s.record(h), 1)
	if it.Blessed {
		s.setBlessed(s.record(h), true)
	}

	hash := s.hashOf(it.Key)
	s.latest = max(s.latest, l.version)
	if l.deadline != 0 {
		b.noteDeadline(newDeadlineItem(l.deadline, hash, h))
	}
	s.changeElements(hash, 0, firstElement{}, h, s.record(h).firstElement())

	b.append(it.Key, h)
	b.note(uint64(hash)<<32 | uint64(h))
	b.last = append(b.last[:0], it.Key...)
}

// loadDeadlines is the number of deadlines that Load sorts before it inserts them. In the order of the keys, each
// insertion would wait for a leaf that is not in the CPU cache.
const loadDeadlines = 1 << 20

func (b *loader) noteDeadline(d deadlineItem) {
	if len(b.due) == cap(b.due) { // append grows by a quarter, and would allocate five times the final size
		b.due = slices.Grow(b.due, min(3*len(b.due), loadDeadlines-len(b.due)))
	}
	b.due = append(b.due, d)
	if len(b.due) == loadDeadlines {
		b.flushDeadlines()
	}
}

func (b *loader) flushDeadlines() {
	sortDeadlines(b.due)
	for _, d := range b.due {
		b.s.deadlines.current().insert(d, 0)
		b.s.deadlines.countAdded(d.ms)
	}
	b.due = b.due[:0]
}

const loadChunk = 1 << 15

func (b *loader) note(slot uint64) {
	if b.n%loadChunk == 0 {
		b.slots = append(b.slots, make([]uint64, 0, min(loadChunk, 256+b.n)))
	}
	last := &b.slots[len(b.slots)-1]
	*last = append(*last, slot)
	b.n++
}

// append adds a key, which must be greater than all earlier keys, to the leaf being built. A new leaf starts with its
// whole separator as the common prefix, which shrinks as keys are added.
func (b *loader) append(key []byte, h handle) {
	if b.leaf != nil && b.leaf.n() == b.leaf.cap() {
		b.flush()
	}
	if b.leaf == nil {
		sep := sepOf(key, commonPrefix(b.last, key))
		room := (loadLeaf - leafStart(len(sep))) / 8
		if leafStart(len(sep)) > leafBlock/8 {
			room = leafKeys
		}
		b.leaf = b.s.newLeaf(sep, room)
		b.leaf.setPrefix(len(sep))
	}
	addKey(b.leaf, b.leaf.n(), key, h)
}

// flush appends the leaf that is being built, if any, to the ordered tree.
func (b *loader) flush() {
	l := b.leaf
	if l == nil {
		return
	}
	b.leaf = nil
	b.s.order.tree.Load(itemOf(l))
	b.s.order.bytes += len(l)
	b.s.order.leaves++
}
