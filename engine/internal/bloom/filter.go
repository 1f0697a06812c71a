package bloom

import (
	"errors"
	"math"
	"slices"
)

// The flags of a filter, with the values that Redis stores.
const (
	flagExactSize  = 1 // sizes are not rounded up to a power of two
	flagHash64     = 4
	flagNonScaling = 8
)

// The reasons why a filter cannot be created or take an item.
var (
	ErrFull       = errors.New("the non-scaling filter is full")
	ErrParameters = errors.New("the parameters of the filter are invalid")
	ErrTooLarge   = errors.New("the filter would exceed the size limit")
)

// The ranges of Options in commands and directives, as in Redis. A higher error rate below 1 counts as ErrorRateMax.
const (
	ErrorRateMax = 0.25
	CapacityMax  = 1 << 30
	ExpansionMax = 32768
)

// Options are the parameters of a new filter.
type Options struct {
	ErrorRate  float64
	Capacity   int64
	Expansion  int64 // the factor between the capacities of consecutive layers
	NonScaling bool
}

// Filter is a scalable Bloom filter.
type Filter struct {
	flags, expansion uint64
	layers           []layer
	owner            *owner

	// Sums over all layers.
	count, capacity    uint64
	arrayBytes, probes int
}

// New returns an empty filter. Pages are allocated when their first bit is set.
func New(o Options) (*Filter, error) {
	f := &Filter{flags: flagExactSize | flagHash64, expansion: uint64(o.Expansion), owner: new(owner)}
	if o.NonScaling {
		f.flags |= flagNonScaling
	} else {
		o.ErrorRate /= 2
	}
	return f, f.grow(uint64(o.Capacity), o.ErrorRate)
}

// WithoutLayers returns a filter with the given stored parameters and no layers, or nil if the parameters are invalid.
// The caller must call AppendLayer before it uses the filter.
func WithoutLayers(flags, expansion uint64) *Filter {
	if flags&^(flagExactSize|flagHash64|flagNonScaling) != 0 || expansion > math.MaxUint32 {
		return nil
	}
	return &Filter{flags: flags, expansion: expansion, owner: new(owner)}
}

// AppendLayer adds a layer whose bits are all zero. The parameters may come from untrusted input.
func (f *Filter) AppendLayer(l Layer) error {
	switch {
	case l.Bytes > uint64(BytesMax-f.arrayBytes):
		return ErrTooLarge
	case !l.isValid() || len(f.layers) == layersMax:
		return ErrParameters
	}
	f.layers = append(f.layers, layer{l, newBitArray(int(l.Bytes), f.owner)})
	f.count, f.capacity = f.count+l.Count, f.capacity+l.Capacity
	f.arrayBytes, f.probes = f.arrayBytes+int(l.Bytes), f.probes+int(l.Hashes)
	return nil
}

// SetLastCount sets the item count of the last layer to n, and reports whether n is valid. The count is set separately
// because an RDB file stores it after the layer's bits.
func (f *Filter) SetLastCount(n uint64) bool {
	if n > countMax {
		return false
	}
	f.count, f.last().Count = f.count-f.last().Count+n, n
	return true
}

func (f *Filter) grow(capacity uint64, errorRate float64) error {
	l, err := planLayer(capacity, errorRate, f.flags)
	if err != nil {
		return err
	}
	return f.AppendLayer(l)
}

func (f *Filter) last() *layer { return &f.layers[len(f.layers)-1] }

// Clone returns a copy that shares all pages with f.
func (f *Filter) Clone() *Filter {
	clone := *f
	clone.layers, clone.owner, f.owner = slices.Clone(f.layers), new(owner), new(owner)
	return &clone
}

// Contains reports whether the item may have been added.
func (f *Filter) Contains(item []byte) bool { return f.contains(f.hashOf(item)) }

func (f *Filter) contains(h hash) bool {
	for i := len(f.layers) - 1; i >= 0; i-- { // the last layer is the largest
		if f.layers[i].contains(h) {
			return true
		}
	}
	return false
}

// Add adds an item, unless Contains is true for the item. After an error the filter is unchanged.
func (f *Filter) Add(item []byte) (isNew bool, err error) {
	h := f.hashOf(item)
	if f.contains(h) {
		return false, nil
	}

	if f.Room() == 0 {
		if !f.IsScaling() {
			return false, ErrFull
		}
		capacity := f.last().Capacity
		if f.expansion > 0 && capacity > countMax/f.expansion {
			return false, ErrTooLarge
		}
		// Each new layer has half the error rate of the previous layer, so that the sum of all rates stays bounded.
		if err := f.grow(capacity*f.expansion, f.last().ErrorRate/2); err != nil {
			return false, err
		}
	}

	l := f.last()
	for i := range l.Hashes {
		l.array.set(l.position(h, i), f.owner)
	}
	l.Count++
	f.count++
	return true, nil
}

// Room returns how many new items the filter takes before it needs another layer.
func (f *Filter) Room() uint64 { return f.last().Capacity - min(f.last().Count, f.last().Capacity) }

// Count returns how many items were added.
func (f *Filter) Count() uint64 { return f.count }

// Capacity returns the sum of the capacities of all layers.
func (f *Filter) Capacity() uint64 { return f.capacity }

// Flags returns the filter's option bits as Redis stores them, and as WithoutLayers accepts them.
func (f *Filter) Flags() uint64 { return f.flags }

// Expansion returns the factor between the capacities of consecutive layers.
func (f *Filter) Expansion() uint64 { return f.expansion }

// IsScaling reports whether the filter adds a layer when it is full.
func (f *Filter) IsScaling() bool { return f.flags&flagNonScaling == 0 }

// HashBits returns the width of the hash function: 32 or 64.
func (f *Filter) HashBits() int {
	if f.flags&flagHash64 != 0 {
		return 64
	}
	return 32
}

// Layers returns the number of layers.
func (f *Filter) Layers() int { return len(f.layers) }

// Layer returns the parameters of a layer.
func (f *Filter) Layer(i int) Layer { return f.layers[i].Layer }

// Probes returns the maximum number of bits that one lookup tests.
func (f *Filter) Probes() int { return f.probes }

// CopiedBytes returns an upper bound on the bytes of pages that are allocated or copied when the given number of items
// is added to the last layer.
func (f *Filter) CopiedBytes(items int) int {
	return int(min(uint64(items)*f.last().Hashes*pageBytes, f.last().Bytes))
}

// ArrayBytes returns the size of the bit arrays of all layers.
func (f *Filter) ArrayBytes() int { return f.arrayBytes }

// Bytes returns the memory that the filter takes when all pages are allocated.
func (f *Filter) Bytes() int {
	const filterOverhead, layerOverhead, pageOverhead = 96, 192, 28
	return filterOverhead + layerOverhead*len(f.layers) + f.arrayBytes + f.arrayBytes/pageBytes*pageOverhead
}

// Locate converts a byte offset in the concatenated bit arrays of all layers to a layer and an offset in that layer.
// ok is false if the offset is out of range.
func (f *Filter) Locate(offset int64) (layer, offsetInLayer int, ok bool) {
	for i := 0; i < len(f.layers) && offset >= 0; i++ {
		size := int64(f.layers[i].Bytes)
		if offset < size {
			return i, int(offset), true
		}
		offset -= size
	}
	return 0, 0, false
}

// AppendBits appends size bytes of a layer's bit array. REQUIRES: these bytes are within the layer.
func (f *Filter) AppendBits(dst []byte, layer, offset, size int) []byte {
	return f.layers[layer].array.appendTo(dst, offset, size)
}

// WriteBits overwrites bytes of a layer's bit array. REQUIRES: data ends within the layer.
func (f *Filter) WriteBits(layer, offset int, data []byte) {
	f.layers[layer].array.write(offset, data, f.owner)
}
