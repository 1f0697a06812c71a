package vectors

import (
	"math"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

const (
	// signsFromDim is the number of dimensions from which vectors have signs. Below, their steps are hardly larger.
	signsFromDim = 33
	// A vector has a sign for each component, within these limits.
	minSigns, maxSigns = 128, 1536
)

// signTable has the signs of the vectors of a Store. They follow from the steps, and are in no snapshot.
type signTable struct {
	words  int  // of a vector; 0: the Store has no signs
	groups rows // the signs of kernel.Group slots
	// lengths has a float64 by slot, unless the metric is Cosine. All that it ever had are from shortest to longest.
	// These two depend on the past, so they may only save time, and never change a result.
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
		t.lengths, t.shortest = newRows(8, smallRowBlock), math.MaxFloat64
	}
	return t
}

func (t *signTable) vectorBytes() int { return 8*t.words + t.lengths.size }

func (t *signTable) clone() signTable {
	c := *t
	c.groups, c.lengths = t.groups.clone(), t.lengths.clone()
	return c
}

// of returns the signs of q, in its memory.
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

// levels sets out to the number of signs in which the slots from first on differ from own. Both first and len(out) are
// multiples of kernel.Group. A slot that is not set gets any level up to the number of signs.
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

// signDeviations is by how many standard deviations the level of a wanted vector may be too high before it is missed.
const signDeviations = 2.0

// highestCosines returns, for each level from 0 to signs, the highest cosine that a vector at this level is believed
// to have. It never rises with the level.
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
