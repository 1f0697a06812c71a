package vectors

import (
	"cmp"
	"errors"
	"slices"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

const (
	// DefaultLinkFrom is the number of vectors at which an Index starts to build a graph. With an effort of 100, a
	// graph search takes as long as comparing 2000 vectors, and inserting a vector takes as long as two searches
	// (BenchmarkIndex).
	DefaultLinkFrom = 4096

	defaultM      = 16
	defaultEffort = 200
	maxM          = 4096
	maxWidth      = 128 // the maximum list width, so an M above 64 acts as 64
	maxStarts     = 32
	maxSlots      = 1 << 31 // a beamItem has 31 bits for the slot
)

// ErrFull is the error of an Index that has no slot left.
var ErrFull = errors.New("too many vectors")

// IndexOptions are fixed for the life of an Index.
type IndexOptions struct {
	StoreOptions
	// M is the number of links that a new vector chooses. With links that lead back it gets fewer than twice as many.
	// 0 stands for 16.
	M int
	// LinkFrom is the number of vectors at which the index starts to build a graph; 0 selects DefaultLinkFrom. The
	// graph is dropped below half of this number. Values below the default are for tests, and make searches use the
	// graph even where a scan is cheaper.
	LinkFrom int
}

// Check returns an error if the options are invalid.
func (o IndexOptions) Check() error {
	hasValidM := o.M == 0 || o.M >= 2 && o.M <= maxM
	if !hasValidM || o.LinkFrom < 0 {
		return errors.New("invalid options of links")
	}
	return o.StoreOptions.Check()
}

// Index is a Store that chooses its slots and, if it is large, has a graph that leads searches to near vectors.
//
// The whole Index is replicated state: the same calls of Add, Remove and Apply give the same slots, results and
// snapshots on every node. None of these methods computes distances. Searches find a new vector immediately, because
// they also scan the vectors that are waiting for links. One node computes graph edits by calling Work on a clone, and
// all nodes install them with Apply. Intervening writes are safe, because only edits change links, and only edits free
// slots while edits may be in flight. A slot goes through these states:
//
//	free --Add--> waiting --edits--> linked --Remove--> removed --edits--> doomed --edits--> free
//
// Searches pass through removed and doomed vectors, and do not return them. A vector that is removed while it waits
// is freed by edits, unless those that link it are on their way.
//
// Any number of goroutines may read an Index that none changes.
type Index struct {
	options IndexOptions
	effort  int
	store   *Store

	slots   uint32  // an exclusive upper bound on all slots ever used
	used    slotSet // not free
	live    slotSet // used, and not removed
	linked  slotSet // used, and not waiting
	doomed  slotSet // linked and removed, and freed by the present round of compaction
	removed int     // how many are linked and not live
	lowFree uint32  // no slot below is free; no part of the state

	isLinking  bool // the index has links, or is to get them
	layers     [layers]lists
	starts     []uint32 // the linked vectors of the highest levels, the highest first; never changed in place
	compaction compaction
	edits      uint64
	stamp      uint64 // a hash of all edits applied so far
}

// NewIndex returns an empty Index. The options must pass Check.
func NewIndex(o IndexOptions) *Index {
	o.M, o.LinkFrom = cmp.Or(o.M, defaultM), cmp.Or(o.LinkFrom, DefaultLinkFrom)
	x := &Index{options: o, effort: defaultEffort, store: NewStore(o.StoreOptions)}
	x.dropLinks()
	return x
}

// dropLinks discards the graph, so that all vectors are unlinked.
func (x *Index) dropLinks() {
	x.linked = slotSet{}
	x.doomed = slotSet{}
	x.removed = 0
	x.starts = nil
	for level := range levels {
		x.layers[level] = lists{width: uint32(min(2*x.options.M, maxWidth)), shift: uint8(level * levelBits)}
	}
	x.layers[twinLayer] = lists{width: 2}
}

// Clone returns a copy that shares all memory with x until either changes it. Other goroutines may read x meanwhile.
func (x *Index) Clone() *Index {
	c := *x
	c.store = x.store.Clone()
	c.used = x.used.clone()
	c.live = x.live.clone()
	c.linked = x.linked.clone()
	c.doomed = x.doomed.clone()
	for i := range x.layers {
		c.layers[i].pages = x.layers[i].pages.clone()
	}
	return &c
}

// Options returns the options of x, with the defaults filled in.
func (x *Index) Options() IndexOptions { return x.options }

// Store returns the vectors, for reading only. It also has those that are removed and not yet freed.
func (x *Index) Store() *Store { return x.store }

// SetEffort sets the number of neighbour candidates (efConstruction in HNSW) for all vectors that get links from now
// on. Work keeps the number between 32 and 1024.
func (x *Index) SetEffort(effort int) { x.effort = min(max(effort, 1), maxSlots-1) }

// Len returns the number of vectors.
func (x *Index) Len() int { return x.live.count }

// Slots returns an exclusive upper bound on the slot numbers ever used.
func (x *Index) Slots() int { return int(x.slots) }

// Has reports whether a slot has a vector that is not removed.
func (x *Index) Has(slot uint32) bool { return x.live.has(slot) }

// Waiting returns the number of vectors that are not in the graph. For an index too small to have a graph, this equals
// Len.
func (x *Index) Waiting() int { return x.Len() - (x.linked.count - x.removed) }

// Bytes returns the memory of x. It comes from counts, so it is the same on all nodes. It counts the list of each
// vector before Work has filled it, so that edits do not take memory which no write was checked for.
func (x *Index) Bytes() int64 {
	const empty = 1024
	n := empty + int64(x.store.Bytes()) + int64(x.slots/2)
	if x.isLinking {
		list := 4*int64(x.layers[0].width) + 8/listsPerPage
		n += int64(x.used.count) * (list + list>>levelBits)
	}
	return n
}

// SpareBytes bounds the memory that free slots take, which Bytes leaves out. A slot shares its group of signs and its
// page of lists with its neighbours, and these stay as long as one of them is used.
func (x *Index) SpareBytes() int {
	used, free := x.used.count, int(x.slots)-x.used.count
	n := min(free+kernel.Group-1, (kernel.Group-1)*used) * 8 * x.store.signs.words
	if x.isLinking {
		n += min(free, (listsPerPage-1)*used) * 4 * int(x.layers[0].width)
	}
	return n
}

// Add stores a vector in the lowest free slot, and returns the slot's number. After an error, the index is unchanged.
func (x *Index) Add(v []float32) (slot uint32, err error) {
	return x.AddWith(func(s *Store, slot uint32) error { return s.Set(slot, v) })
}

// AddWith allocates the lowest free slot, calls set to store a vector there, and returns the slot. If set returns an
// error, it must leave the Store unchanged.
func (x *Index) AddWith(set func(s *Store, slot uint32) error) (slot uint32, err error) {
	if slot = x.used.firstAbsent(x.lowFree); slot >= maxSlots {
		return 0, ErrFull
	}
	if err := set(x.store, slot); err != nil {
		return 0, err
	}
	x.used.add(slot)
	x.live.add(slot)
	x.slots, x.lowFree = max(x.slots, slot+1), slot+1
	x.isLinking = x.isLinking || x.Len() >= x.options.LinkFrom
	return slot, nil
}

// Remove removes the vector of a slot, if it has one. In an index without links the slot is free at once.
func (x *Index) Remove(slot uint32) {
	if !x.live.has(slot) {
		return
	}
	x.live.remove(slot)
	if !x.isLinking {
		x.free(slot)
	} else if x.linked.has(slot) {
		x.removed++
	}
}

func (x *Index) markLinked(slot uint32) {
	x.linked.add(slot)
	if !x.live.has(slot) {
		x.removed++
	}
}

// free frees a slot that is used and not live.
func (x *Index) free(slot uint32) {
	if x.linked.has(slot) {
		for layer := range layersOf(slot) {
			x.layers[layer].set(slot, 0, nil)
		}
		x.linked.remove(slot)
		x.doomed.remove(slot)
		x.removed--
	}
	x.used.remove(slot)
	x.store.Clear(slot)
	x.lowFree = min(x.lowFree, slot)
}

// Links appends to links the next duplicate of slot's vector, if any, and slot's neighbours on the lowest graph level.
// Removed vectors are omitted.
func (x *Index) Links(slot uint32, links []uint32) []uint32 {
	start := len(links)
	for _, layer := range [...]int{twinLayer, 0} {
		for _, to := range x.layers[layer].of(slot) {
			if to != slot && x.live.has(to) && !slices.Contains(links[start:], to) {
				links = append(links, to)
			}
		}
	}
	return links
}

// nextTwin returns the vector that follows a slot in a chain of equal ones.
func (x *Index) nextTwin(slot uint32) (next uint32, exists bool) {
	if list := x.layers[twinLayer].of(slot); len(list) > 0 {
		return list[0], true
	}
	return 0, false
}

// isFollower reports whether a vector is a duplicate that is chained to an identical vector instead of being in the
// graph. Such a vector is marked by a single link to itself.
func (x *Index) isFollower(slot uint32) bool {
	list := x.layers[0].of(slot)
	return len(list) == 1 && list[0] == slot
}
