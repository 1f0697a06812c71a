package search

import (
	"iter"
	"math/bits"
	"slices"
)

// maxFew is the largest number of documents that a chunk stores as a sorted list. A larger chunk uses a bitmap. The
// bitmap becomes a list again only at three quarters of maxFew, so that repeatedly adding and removing one document
// does not convert the chunk each time.
const maxFew = 2048

// block has a bit for each of blockSize documents.
type block [blockWords]uint64

// docSet is a copy-on-write set of document numbers in the layout of a roaring bitmap. Nil is the empty set. Methods
// that modify the set return the set to use from then on, and do not affect frozen copies of the index.
type docSet struct {
	made   epoch
	count  int
	chunks []chunk // in the order of their numbers
}

// chunk holds the members of a docSet that lie in one aligned range of blockSize document numbers.
type chunk struct {
	made   epoch
	number int32
	count  int32
	few    []uint16 // the low 16 bits of the document numbers, sorted
	many   *block   // a bitmap that replaces few in a large chunk
}

func (s *docSet) len() int {
	if s == nil {
		return 0
	}
	return s.count
}

func (s *docSet) find(doc uint32) (int, bool) {
	number := int32(doc / blockSize)
	if int(number) < len(s.chunks) && s.chunks[number].number == number {
		return int(number), true
	}
	return slices.BinarySearchFunc(s.chunks, number, func(c chunk, n int32) int { return int(c.number - n) })
}

// writable returns a version of the set that may be modified in epoch now, and the position of the chunk for doc. It
// creates the set and the chunk if they are missing, and copies them if they are from an earlier epoch.
func (s *docSet) writable(now epoch, doc uint32) (*docSet, int) {
	if s == nil {
		s = &docSet{made: now}
	} else if s.made != now {
		s = &docSet{now, s.count, slices.Clone(s.chunks)}
	}
	i, ok := s.find(doc)
	if !ok {
		s.chunks = slices.Insert(s.chunks, i, chunk{made: now, number: int32(doc / blockSize)})
	}
	if c := &s.chunks[i]; c.made != now {
		c.made, c.few = now, slices.Clone(c.few)
		if c.many != nil {
			c.many = new(*c.many)
		}
	}
	return s, i
}

func (s *docSet) has(doc uint32) bool {
	if s == nil {
		return false
	}
	i, ok := s.find(doc)
	if !ok {
		return false
	}
	c, low := &s.chunks[i], uint16(doc)
	if c.many != nil {
		return c.many[low/64]&(1<<(low%64)) != 0
	}
	_, ok = slices.BinarySearch(c.few, low)
	return ok
}

// place returns the insertion position of the value low in the sorted, non-empty list few. Documents are usually
// spread evenly, so it first tries a small window around the interpolated position. A binary search of the whole list
// would miss the cache several times.
func place(few []uint16, low uint16) int {
	const reach = 24
	guess := int(low) * len(few) / blockSize
	from, to := max(guess-reach, 0), min(guess+reach, len(few)-1)
	if low < few[from] || few[to] < low {
		from, to = 0, len(few)
	}
	at, _ := slices.BinarySearch(few[from:to], low)
	return from + at
}

// with adds a document that the set does not have.
func (s *docSet) with(now epoch, doc uint32) *docSet {
	s, i := s.writable(now, doc)
	// A chunk stores the low 16 bits of its documents: in the sorted list few, or in the bitmap many once few is full.
	c, low := &s.chunks[i], uint16(doc)
	if len(c.few) == maxFew {
		many := new(block)
		c.addTo(many)
		c.few, c.many = nil, many
	}
	if c.many != nil {
		c.many[low/64] |= 1 << (low % 64)
	} else if n := len(c.few); n == 0 || c.few[n-1] < low {
		c.few = append(c.few, low)
	} else {
		c.few = slices.Insert(c.few, place(c.few, low), low)
	}
	c.count++
	s.count++
	return s
}

// without removes a document that the set has.
func (s *docSet) without(now epoch, doc uint32) *docSet {
	if s.count == 1 {
		return nil
	}

	s, i := s.writable(now, doc)
	c, low := &s.chunks[i], uint16(doc)
	c.count--
	s.count--

	switch {
	case c.count == 0:
		if s.chunks = slices.Delete(s.chunks, i, i+1); cap(s.chunks) > 2*len(s.chunks) {
			s.chunks = slices.Clone(s.chunks)
		}
	case c.many == nil:
		at := place(c.few, low)
		if c.few = slices.Delete(c.few, at, at+1); cap(c.few) > 2*len(c.few)+8 {
			c.few = slices.Clone(c.few)
		}
	default:
		c.many[low/64] &^= 1 << (low % 64)
		// The margin below maxFew keeps a chunk from changing its form with every addition and removal.
		if c.count <= maxFew*3/4 {
			c.few = make([]uint16, 0, c.count)
			for n := range ones(c.many[:], 0) {
				c.few = append(c.few, uint16(n))
			}
			c.many = nil
		}
	}
	return s
}

// put returns the set with doc included if isIn is true, and excluded otherwise.
func (s *docSet) put(now epoch, doc uint32, isIn bool) *docSet {
	switch {
	case s.has(doc) == isIn:
		return s
	case isIn:
		return s.with(now, doc)
	}
	return s.without(now, doc)
}

// move renumbers a member of the set from one document number to another. It does nothing if the old number is not in
// the set. The new number must not be in the set.
func (s *docSet) move(now epoch, from, to uint32) *docSet {
	if !s.has(from) {
		return s
	}
	return s.with(now, to).without(now, from)
}

// all yields the documents in order.
func (s *docSet) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		if s == nil {
			return
		}
		for _, c := range s.chunks {
			first := uint32(c.number) * blockSize
			for _, low := range c.few {
				if !yield(first + uint32(low)) {
					return
				}
			}
			if c.many != nil {
				for doc := range ones(c.many[:], first) {
					if !yield(doc) {
						return
					}
				}
			}
		}
	}
}

// least returns the first document of a set that is not empty.
func (s *docSet) least() uint32 {
	for doc := range s.all() {
		return doc
	}
	return 0
}

func (c *chunk) addTo(b *block) {
	for _, low := range c.few {
		b[low/64] |= 1 << (low % 64)
	}
	if c.many != nil {
		b.or(c.many)
	}
}

func (b *block) or(other *block) {
	for i, word := range other[:] {
		b[i] |= word
	}
}

// ones yields the positions of the bits that are set, counted from first.
func ones(words []uint64, first uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for i, word := range words {
			for ; word != 0; word &= word - 1 {
				if !yield(first + uint32(i*64+bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

func countOnes(words []uint64) (n int) {
	for _, word := range words {
		n += bits.OnesCount64(word)
	}
	return n
}

// numbering allocates numbers from 0. It always takes the lowest free number, so that existing pages fill up before
// new pages are allocated. Frozen copies of an index never read the free set, so it needs no copy-on-write and always
// uses epoch 1.
type numbering struct {
	end  uint32
	free *docSet
}

func (n *numbering) take() uint32 {
	if n.free == nil {
		n.end++
		return n.end - 1
	}
	number := n.free.least()
	n.free = n.free.without(1, number)
	return number
}

func (n *numbering) release(number uint32) {
	if n.free = n.free.with(1, number); n.free.count == int(n.end) {
		*n = numbering{}
	}
}

// trim lowers end to just above the greatest number in use.
func (n *numbering) trim() {
	for n.free.has(n.end - 1) {
		n.end--
		n.free = n.free.without(1, n.end)
	}
}
