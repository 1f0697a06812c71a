package value

import (
	"iter"

	"github.com/laurocaetano/foxtail/engine/internal/nameindex"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/vectors"
	"github.com/laurocaetano/foxtail/engine/vectors/filter"
)

// The range of the option M, as in Redis.
const (
	VectorMMin = 4
	VectorMMax = 4096
)

const (
	// vectorSetOverhead estimates the memory of an empty set beside its parts, and nameOverhead that of a name beside
	// its bytes: its end in a block, its place in a leaf, and the room that these have left.
	vectorSetOverhead = 512
	nameOverhead      = 11
	// vectorSetPadding is what the first pages of a set take beyond that.
	vectorSetPadding = 256
)

// VectorSet has elements with a name, a vector and maybe attributes. Its Index gives each a slot, by which the names
// and the attributes are kept. A slot is valid until its element is removed or gets another vector.
type VectorSet struct {
	id         uint64
	added      uint64
	index      *vectors.Index
	projection *vectors.Projection // nil: none
	names      nameindex.Index
	attributes filter.Columns
}

// NewVectorSet returns an empty set. p is the projection of REDUCE, or nil.
func NewVectorSet(id uint64, o vectors.IndexOptions, p *vectors.Projection) *VectorSet {
	return &VectorSet{id: id, index: vectors.NewIndex(o), projection: p, names: nameindex.New()}
}

// Clone implements keyspace.Object. It takes about the same time at any size.
func (s *VectorSet) Clone() keyspace.Object {
	return &VectorSet{
		id: s.id, added: s.added, index: s.index.Clone(), projection: s.projection,
		names: s.names.Clone(), attributes: s.attributes.Clone(),
	}
}

// Bytes implements keyspace.Object.
func (s *VectorSet) Bytes() int {
	n := vectorSetOverhead + int(s.index.Bytes()) + int(s.attributes.Bytes()) + s.names.Bytes() + s.Len()*nameOverhead
	if s.projection != nil {
		n += s.projection.Bytes()
	}
	return n
}

// Padding implements keyspace.Padded. It counts what free slots take beside used ones: all names of a block have their
// ends in it.
func (s *VectorSet) Padding() int {
	const bytesPerEnd = 4
	free := s.index.Slots() - s.Len()
	return vectorSetPadding + s.index.SpareBytes() + bytesPerEnd*min(free, (nameindex.NamesPerBlock-1)*s.Len())
}

// NeedsWork implements keyspace.Unfinished.
func (s *VectorSet) NeedsWork() bool { return s.index.NeedsWork() }

// ID returns what tells s from other sets that its key has held: links that were chosen for one don't fit another.
func (s *VectorSet) ID() uint64 { return s.id }

// SetID makes s another set than the one of which it is a copy.
func (s *VectorSet) SetID(id uint64) { s.id = id }

// Added returns how many vectors s has ever got.
func (s *VectorSet) Added() uint64 { return s.added }

// Index returns the vectors and their links. Only s may add or remove vectors.
func (s *VectorSet) Index() *vectors.Index { return s.index }

// Projection returns what turns the vectors of clients into those of s; nil if they are the same.
func (s *VectorSet) Projection() *vectors.Projection { return s.projection }

// Columns returns the attributes, to be read only.
func (s *VectorSet) Columns() *filter.Columns { return &s.attributes }

// Len returns the number of elements.
func (s *VectorSet) Len() int { return s.index.Len() }

// Dim returns the number of components of a vector, after the projection.
func (s *VectorSet) Dim() int { return s.index.Store().Options().Dim }

// Slot finds an element.
func (s *VectorSet) Slot(name []byte) (slot uint32, found bool) { return s.names.Find(name) }

// Name returns the name of an element, to be read until the next change of s.
func (s *VectorSet) Name(slot uint32) []byte { return s.names.Name(slot) }

// NameBytes returns the length of all names.
func (s *VectorSet) NameBytes() int { return s.names.Bytes() }

// Attributes returns those of an element; "" if it has none.
func (s *VectorSet) Attributes(slot uint32) string { return s.attributes.Get(slot) }

// SetAttributes replaces those of an element; "" removes them.
func (s *VectorSet) SetAttributes(slot uint32, json string) { s.attributes.Set(slot, json) }

// Add adds an element, or replaces its vector and keeps its attributes. The errors are those of vectors.Index.Add, and
// leave s as it was.
func (s *VectorSet) Add(name []byte, v []float32) (slot uint32, isNew bool, err error) {
	return s.AddWith(name, func(store *vectors.Store, slot uint32) error { return store.Set(slot, v) })
}

// AddWith is Add for a vector in its stored form, which set puts into the slot.
func (s *VectorSet) AddWith(name []byte, set func(*vectors.Store, uint32) error) (slot uint32, isNew bool, err error) {
	if slot, err = s.index.AddWith(set); err != nil {
		return 0, false, err
	}
	old, found := s.names.Find(name)
	if found {
		if attributes := s.attributes.Get(old); attributes != "" {
			s.attributes.Set(slot, attributes)
		}
		s.remove(name, old)
	}
	s.names.Insert(name, slot)
	s.added++
	return slot, !found, nil
}

// Remove removes an element, and reports whether it was there.
func (s *VectorSet) Remove(name []byte) bool {
	slot, found := s.names.Find(name)
	if found {
		s.remove(name, slot)
	}
	return found
}

func (s *VectorSet) remove(name []byte, slot uint32) {
	s.names.Remove(name, slot)
	s.attributes.Clear(slot)
	s.index.Remove(slot)
}

// Rank returns how many names are below a name, and whether that is there itself.
func (s *VectorSet) Rank(name []byte) (rank int, found bool) { return s.names.Rank(name) }

// From returns the slots in the order of their names, but for the first rank ones.
func (s *VectorSet) From(rank int) iter.Seq[uint32] {
	return func(yield func(uint32) bool) { s.names.Walk(rank, yield) }
}

func (s *VectorSet) nameAt(rank int) (name []byte) {
	for slot := range s.From(rank) {
		return s.Name(slot)
	}
	return nil
}

// Random returns a name, each with the same probability. REQUIRES: s is not empty.
func (s *VectorSet) Random(r Rand) []byte { return s.nameAt(int(r.Uint64N(uint64(s.Len())))) }

// RandomSome gives f n different names, each with the same probability. REQUIRES: s has so many.
func (s *VectorSet) RandomSome(r Rand, n int, f func(name []byte)) {
	left := s.Len()
	if n > left/8 { // a walk through all costs less than so many searches
		for slot := range s.From(0) {
			if r.Uint64N(uint64(left)) < uint64(n) {
				f(s.Name(slot))
				n--
			}
			left--
		}
		return
	}
	for drawn := make(map[int]bool, n); len(drawn) < n; {
		if rank := int(r.Uint64N(uint64(left))); !drawn[rank] {
			drawn[rank] = true
			f(s.nameAt(rank))
		}
	}
}
