package vectors

import (
	"errors"
	"math"
	"sync"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// MaxDim is the greatest number of components of a vector.
const MaxDim = 1 << 16

// Form is the quantization with which a Store keeps its vectors. The numeric values are stored in snapshots.
type Form uint8

const (
	Bytes  Form = iota // an integer from -127 to 127 per component: Q8
	Bits               // whether each component is above 0: BIN
	Floats             // the exact components, plus a Q8 copy for searching: NOQUANT
)

// Metric selects the distance function. The numeric values are stored in snapshots.
type Metric uint8

const (
	Cosine Metric = iota // 1 - cosine, from 0 to 2. A vector of zeros is at 1 from all others
	IP                   // 1 - inner product
	L2                   // the square of the Euclidean distance
)

// StoreOptions are fixed for the life of a Store.
type StoreOptions struct {
	Dim    int
	Form   Form
	Metric Metric
}

// The errors of vectors that a Store refuses.
var (
	ErrDim       = errors.New("the vector has the wrong number of components")
	ErrNotFinite = errors.New("a component of the vector is not finite")
	ErrDamaged   = errors.New("the stored form of the vector is damaged")
)

// Check returns an error if the options are invalid.
func (o StoreOptions) Check() error {
	hasValidDim := o.Dim >= 1 && o.Dim <= MaxDim
	hasKnownKinds := o.Form <= Floats && o.Metric <= L2
	metricFitsForm := o.Form != Bits || o.Metric == Cosine
	if !hasValidDim || !hasKnownKinds || !metricFitsForm {
		return errors.New("invalid dimensions, form or metric of vectors")
	}
	return nil
}

// vectorHead holds the scaling factors of a quantized vector. It is stored directly before the components, so that one
// cache miss loads both.
type vectorHead struct {
	length float64 // the original norm, with float32 precision but a wider range
	scale  float32 // 1 / norm of the quantized components; 0 if all are 0
	peak   float32 // greatest component / length
}

const vectorHeadBytes = int(unsafe.Sizeof(vectorHead{}))

// headOf returns the header that precedes the quantized components at body.
func headOf(body unsafe.Pointer) *vectorHead {
	return (*vectorHead)(unsafe.Add(body, -vectorHeadBytes))
}

// Store holds vectors in numbered slots that the caller chooses. An empty slot takes little memory, but contiguous
// slots are searched faster. Concurrent reads are safe while no goroutine modifies the Store. Methods that read a slot
// require that it holds a vector.
type Store struct {
	options   StoreOptions
	bodyBytes int // the size of one quantized vector, with padding
	count     int
	slots     int
	records   rows // by slot: a vectorHead and the body
	floats    rows // by slot, in the form Floats
	present   rows // a word for 64 slots
	signs     signTable
}

// NewStore returns an empty Store. The options must pass Check.
func NewStore(o StoreOptions) *Store {
	s := &Store{options: o, bodyBytes: roundUp(o.Dim, kernel.Width), present: newRows(8, smallRowBlock)}
	switch o.Form {
	case Bits:
		s.bodyBytes = roundUp(o.Dim, 64) / 8
	case Floats:
		s.floats = newRows(roundUp(4*o.Dim, 8), largeRowBlock)
	}
	s.records = newRows(vectorHeadBytes+s.bodyBytes, largeRowBlock)
	s.signs = newSignTable(o)
	return s
}

func roundUp(n, unit int) int { return (n + unit - 1) / unit * unit }

// Options returns the options of s.
func (s *Store) Options() StoreOptions { return s.options }

// Len returns the number of slots that are set.
func (s *Store) Len() int { return s.count }

// Slots returns an exclusive upper bound on the slot numbers that were ever set.
func (s *Store) Slots() int { return s.slots }

// VectorBytes returns the memory of one vector.
func (s *Store) VectorBytes() int { return s.records.size + s.floats.size + s.signs.vectorBytes() }

// Bytes returns the memory of s. It depends only on the options and on Len, so it is the same on all nodes.
func (s *Store) Bytes() int {
	const empty = 512
	return empty + s.count*s.VectorBytes()
}

// Clone returns a copy that shares all memory until either side changes it. One goroutine may use the copy while
// another one changes s. Clone counts as a change of s, unless s is a clone that was never changed.
func (s *Store) Clone() *Store {
	c := *s
	c.records = s.records.clone()
	c.floats = s.floats.clone()
	c.present = s.present.clone()
	c.signs = s.signs.clone()
	return &c
}

// Has reports whether a slot is set.
func (s *Store) Has(slot uint32) bool { return s.word(int(slot/64), nil)>>(slot%64)&1 != 0 }

// word returns a bitmap of the occupied slots from 64*i to 64*i+63, intersected with the filter within unless that is
// nil.
func (s *Store) word(i int, within *Bitmap) uint64 {
	mask := uint64(math.MaxUint64)
	if within != nil {
		if mask = within.Word(i); mask == 0 {
			return 0
		}
	}
	if p, _ := s.present.run(uint32(i)); p != nil {
		return mask & *(*uint64)(p)
	}
	return 0
}

// words fills out with the bitmap of occupied slots, intersected with the filter within unless that is nil.
func (s *Store) words(within *Bitmap, out []uint64) {
	for i := 0; i < len(out); {
		p, n := s.present.run(uint32(i))
		n = min(n, len(out)-i)
		if p == nil {
			clear(out[i:][:n])
		} else {
			copy(out[i:], unsafe.Slice((*uint64)(p), n))
		}
		i += n
	}
	if within != nil {
		for i := range out {
			out[i] &= within.Word(i)
		}
	}
}

// spareQueries pools the buffers in which vectors are quantized before they are stored.
var spareQueries = sync.Pool{New: func() any { return new(Query) }}

// Set stores v at a slot, in place of what was there. After ErrDim or ErrNotFinite nothing has changed.
func (s *Store) Set(slot uint32, v []float32) error {
	q := spareQueries.Get().(*Query)
	defer spareQueries.Put(q)
	if err := s.Prepare(q, v); err != nil {
		return err
	}
	s.put(slot, q)
	return nil
}

// put stores the vector of a query.
func (s *Store) put(slot uint32, q *Query) {
	word := s.word(int(slot/64), nil)
	isNew := word>>(slot%64)&1 == 0
	body := unsafe.Add(s.records.put(slot, isNew, s.Has), vectorHeadBytes)
	*headOf(body) = q.head
	copy(s.stepsAt(body), q.steps)
	if s.options.Form == Floats {
		copy(unsafe.Slice((*float32)(s.floats.put(slot, isNew, s.Has)), s.options.Dim), q.floats)
	}
	s.signs.set(s, slot, q)
	if isNew {
		*(*uint64)(s.present.put(slot/64, word == 0, s.hasWord)) = word | 1<<(slot%64)
		s.count++
		s.slots = max(s.slots, int(slot)+1)
	}
}

// Clear removes the vector in slot, if there is one, and frees its memory.
func (s *Store) Clear(slot uint32) {
	if !s.Has(slot) {
		return
	}
	s.count--
	*(*uint64)(s.present.change(slot / 64)) &^= 1 << (slot % 64)
	if !s.hasWord(slot / 64) {
		s.present.remove(slot/64, s.hasWord)
	}
	clear(unsafe.Slice((*byte)(s.records.change(slot)), s.records.size))
	s.records.remove(slot, s.Has)
	if s.options.Form == Floats {
		s.floats.remove(slot, s.Has)
	}
	s.signs.clear(s, slot)
}

// Move moves the vector of a slot to a slot that is not set.
func (s *Store) Move(from, to uint32) {
	q := spareQueries.Get().(*Query)
	defer spareQueries.Put(q)
	s.PrepareSlot(q, from)
	s.put(to, q)
	s.Clear(from)
}

// hasWord reports whether any of the slots from 64*i on is set.
func (s *Store) hasWord(i uint32) bool { return s.word(int(i), nil) != 0 }

// hasGroup reports whether any slot of a group of signs is set.
func (s *Store) hasGroup(group uint32) bool {
	slot := group * kernel.Group
	return s.word(int(slot/64), nil)>>(slot%64)&(1<<kernel.Group-1) != 0
}

// Reserve makes every slot number below slots a valid argument for Distances and SlotDistances, which treat an empty
// slot as a zero vector.
func (s *Store) Reserve(slots int) { s.records.reserve(uint32(max(slots, 0)), s.Has) }

func (s *Store) body(slot uint32) unsafe.Pointer {
	return unsafe.Add(s.records.at(slot), vectorHeadBytes)
}

// checkedBody returns the address of a slot's quantized components, and panics if the slot is empty. Hot paths use
// body, which omits the check.
func (s *Store) checkedBody(slot uint32) unsafe.Pointer {
	if !s.Has(slot) {
		panic("vectors: the slot is not set")
	}
	return s.body(slot)
}

func (s *Store) stepsAt(body unsafe.Pointer) []int8 { return unsafe.Slice((*int8)(body), s.bodyBytes) }

func (s *Store) floatsOf(slot uint32) []float32 {
	return unsafe.Slice((*float32)(s.floats.at(slot)), s.options.Dim)
}

// Vector appends the dequantized components of the vector in slot to v. For the form Bits, each component is 1 or -1.
func (s *Store) Vector(v []float32, slot uint32) []float32 {
	body := s.checkedBody(slot)
	steps, head := s.stepsAt(body), headOf(body)
	switch s.options.Form {
	case Floats:
		return append(v, s.floatsOf(slot)...)
	case Bits:
		for i := range s.options.Dim {
			v = append(v, float32(steps[i/8]>>(i%8)&1*2-1))
		}
	default:
		unit := float64(head.peak) * head.length / kernel.MaxStep
		for _, step := range steps[:s.options.Dim] {
			v = append(v, saturate(float64(step)*unit))
		}
	}
	return v
}

// saturate returns the finite float32 that is nearest to f.
func saturate(f float64) float32 {
	if math.Abs(f) > math.MaxFloat32 {
		f = math.Copysign(math.MaxFloat32, f)
	}
	return float32(f)
}
