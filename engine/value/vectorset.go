package value

import (
	"iter"

	"github.com/laurocaetano/foxtail/engine/internal/nameindex"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/vectors"
	"github.com/laurocaetano/foxtail/engine/vectors/filter"
)

// VectorMMin and VectorMMax limit the M option of VADD, the number of graph links per vector, as in Redis.
const (
	VectorMMin = 4
	VectorMMax = 4096
)

const (
	// vectorSetOverhead is the estimated fixed memory of a vector set. nameOverhead is the memory per element name
	// beyond its bytes: its end offset, its entry in the name index, and spare capacity.
	vectorSetOverhead = 512
	nameOverhead      = 11
	// vectorSetPadding is the memory of a set's first pages that vectorSetOverhead does not cover.
	vectorSetPadding = 256
)

// VectorSet is a Redis vector set, whose elements have a name, a vector and optional attributes. The Index assigns
// each element a slot number, under which its name and attributes are stored. A slot is valid until the element is
// removed or its vector is replaced.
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

// Bytes implements keyspace.Object. It estimates the memory of the index, names, attributes and projection.
func (s *VectorSet) Bytes() int {
	n := vectorSetOverhead + int(s.index.Bytes()) + int(s.attributes.Bytes()) + s.names.Bytes() + s.Len()*nameOverhead
	if s.projection != nil {
		n += s.projection.Bytes()
	}
	return n
}

// Padding implements keyspace.Padded. It estimates the memory of unused slots, each of which still occupies an end
// offset in its block of names.
func (s *VectorSet) Padding() int {
	const bytesPerEnd = 4
	free := s.index.Slots() - s.Len()
	return vectorSetPadding + s.index.SpareBytes() + bytesPerEnd*min(free, (nameindex.NamesPerBlock-1)*s.Len())
}

// Footprint estimates the heap of the set, including its unused slots. A changed formula needs a new feature level.
func (s *VectorSet) Footprint() int {
	n := s.Bytes() + s.Padding()
	return n + n/16
}

// NeedsWork implements keyspace.Unfinished. It reports whether the search graph has deferred work, such as linking new
// vectors.
func (s *VectorSet) NeedsWork() bool { return s.index.NeedsWork() }

// ID returns a number that distinguishes s from other vector sets that the same key has held. It prevents graph links
// computed for one set from being applied to another.
func (s *VectorSet) ID() uint64 { return s.id }

// SetID gives s a new identity, so that a copied set is not mistaken for its original.
func (s *VectorSet) SetID(id uint64) { s.id = id }

// Added returns the number of vectors ever added to s, including replacements.
func (s *VectorSet) Added() uint64 { return s.added }

// Index returns the index that holds the vectors and their search graph. Callers must add and remove vectors through
// s, not through the index.
func (s *VectorSet) Index() *vectors.Index { return s.index }

// Projection returns the dimensionality reduction (REDUCE) that is applied to input vectors, or nil if there is none.
func (s *VectorSet) Projection() *vectors.Projection { return s.projection }

// Columns returns the attributes, to be read only.
func (s *VectorSet) Columns() *filter.Columns { return &s.attributes }

// Len returns the number of elements.
func (s *VectorSet) Len() int { return s.index.Len() }

// Dim returns the number of components of a vector, after the projection.
func (s *VectorSet) Dim() int { return s.index.Store().Options().Dim }

// Slot returns the slot number of the element with the given name.
func (s *VectorSet) Slot(name []byte) (slot uint32, found bool) { return s.names.Find(name) }

// Name returns the name of an element, to be read until the next change of s.
func (s *VectorSet) Name(slot uint32) []byte { return s.names.Name(slot) }

// NameBytes returns the length of all names.
func (s *VectorSet) NameBytes() int { return s.names.Bytes() }

// Attributes returns the JSON attributes of the element in a slot, or "" if it has none.
func (s *VectorSet) Attributes(slot uint32) string { return s.attributes.Get(slot) }

// SetAttributes replaces the JSON attributes of the element in a slot. An empty string removes them.
func (s *VectorSet) SetAttributes(slot uint32, json string) { s.attributes.Set(slot, json) }

// Add adds an element, or replaces its vector and keeps its attributes. The errors are those of vectors.Index.Add, and
// leave s as it was.
func (s *VectorSet) Add(name []byte, v []float32) (slot uint32, isNew bool, err error) {
	return s.AddWith(name, func(store *vectors.Store, slot uint32) error { return store.Set(slot, v) })
}

// AddWith adds an element or replaces its vector, keeping its attributes. The callback set writes the vector into the
// given slot of the store, so the vector can be supplied in its stored form.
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

// Rank returns the number of element names that sort before name, and whether name itself is present.
func (s *VectorSet) Rank(name []byte) (rank int, found bool) { return s.names.Rank(name) }

// From iterates over the elements' slots in name order, starting at the given zero-based rank.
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

// RandomSome calls f with n distinct element names, chosen uniformly at random. REQUIRES: n <= s.Len().
func (s *VectorSet) RandomSome(r Rand, n int, f func(name []byte)) {
	left := s.Len()
	if n > left/8 { // a walk through all costs less than so many searches
		// This is selection sampling: each element is taken with the probability (still wanted) / (still left).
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
