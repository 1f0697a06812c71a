package vectors

import (
	"math"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

const (
	// signsFromDim is the minimum dimension for which sign bits are stored. With fewer dimensions, the quantized
	// vector is hardly larger than its sign bits.
	signsFromDim = 33
	// minSigns and maxSigns bound the number of sign bits per vector, which is otherwise the dimension rounded up to
	// 64.
	minSigns, maxSigns = 128, 1536
)

// signTable holds the sign bits of the vectors of a Store. They are derived from the quantized components, so
// snapshots omit them.
type signTable struct {
	words  int  // the 64-bit words per vector; 0 if the Store has no sign bits
	groups rows // the signs of kernel.Group slots
	// lengths holds the norm of each slot's vector as a float64, unless the metric is Cosine. shortest and longest
	// bound all norms ever stored. These bounds depend on history, so they may save time but must never change a
	// result.
	lengths           rows
	shortest, longest float64
}

func newSignTable(o StoreOptions) (t signTable) {
	if o.Form == Bits || o.Dim < signsFromDim {
		return t
	}
	t.words = min(max(roundUp(o.Dim, 64), minSigns), maxSigns) / 64
	t.groups = newRows(8*t.words*kernel.Group, largeRowBlock)
	if o.Metric != Cosine {
		t.lengths = newRows(8, smallRowBlock)
		t.shortest = math.MaxFloat64
	}
	return t
}

func (t *signTable) vectorBytes() int { return 8*t.words + t.lengths.size }

func (t *signTable) clone() signTable {
	c := *t
	c.groups = t.groups.clone()
	c.lengths = t.lengths.clone()
	return c
}

// of computes the sign bits of q. The result is stored in q's scratch memory.
func (t *signTable) of(q *Query) []uint64 {
	m := &q.signs
	m.rotated, m.own = resized(m.rotated, 2*max(roundUp(len(q.steps), 64), minSigns)), resized(m.own, t.words)
	kernel.RotatedSigns(q.steps, m.rotated, m.own)
	return m.own
}

// set stores the signs of a slot of s. REQUIRES: if the slot is new, s does not have it yet.
func (t *signTable) set(s *Store, slot uint32, q *Query) {
	if t.words == 0 {
		return
	}
	row := t.groups.put(slot/kernel.Group, !s.hasGroup(slot/kernel.Group), s.hasGroup)
	group := unsafe.Slice((*uint64)(row), t.words*kernel.Group)
	for i, word := range t.of(q) {
		group[i*kernel.Group+int(slot%kernel.Group)] = word
	}
	if t.lengths.size > 0 {
		*(*float64)(t.lengths.put(slot, !s.Has(slot), s.Has)) = q.head.length
		t.shortest, t.longest = min(t.shortest, q.head.length), max(t.longest, q.head.length)
	}
}

// clear removes the signs of a slot that s no longer has.
func (t *signTable) clear(s *Store, slot uint32) {
	if t.words > 0 && !s.hasGroup(slot/kernel.Group) {
		t.groups.remove(slot/kernel.Group, s.hasGroup)
	}
	if t.lengths.size > 0 {
		t.lengths.remove(slot, s.Has)
	}
}

func (t *signTable) length(slot uint32) float64 { return *(*float64)(t.lengths.at(slot)) }

// levels fills out with the Hamming distances between the sign bits in own and those of consecutive slots, starting at
// slot first. Both first and len(out) must be multiples of kernel.Group. An empty slot gets an arbitrary value up to
// the number of sign bits.
func (t *signTable) levels(own []uint64, first int, out []uint16) {
	for len(out) > 0 {
		p, groups := t.groups.run(uint32(first / kernel.Group))
		n := min(groups*kernel.Group, len(out))
		if p == nil {
			clear(out[:n])
		} else {
			kernel.Levels(own, unsafe.Slice((*uint64)(p), n*t.words), out)
		}
		first, out = first+n, out[n:]
	}
}

// signDeviations is the safety margin of a sign-bit search, in standard deviations. A vector is missed only if its
// Hamming distance from the query exceeds the expected value by more than this margin.
const signDeviations = 2.0

// highestCosines returns, for each Hamming distance from 0 to signs, an upper confidence bound on the cosine
// similarity of a vector at that distance. The values never increase with the distance.
func highestCosines(cosines []float64, signs int) []float64 {
	cosines = resized(cosines, signs+1)
	n, z := float64(signs), signDeviations
	for level := range cosines {
		// The lower end of Wilson's interval for the probability that a sign differs, which is angle / pi.
		k := max(float64(level)-0.5, 0)
		spread := float64(z * math.Sqrt(k*(n-k)/n+float64(z*z/4)))
		cosines[level] = cosineOf(float64(math.Pi * (k + float64(z*z/2) - spread) / (n + float64(z*z))))
	}
	return cosines
}

// cosineOf is math.Cos from 0 to pi, with the same digits on all processors.
func cosineOf(angle float64) float64 {
	sum := 1.0
	for i := 20.0; i > 0; i -= 2 {
		sum = 1 - sum*angle*angle/(i*(i-1))
	}
	return sum
}
