package value

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/bloom"
	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
	"github.com/laurocaetano/foxtail/engine/internal/rdbmodule"
)

// Redis serializes a Bloom filter as follows. A number in parentheses is the encoding version that added the field.
//
//	filter = count layers flags(2) expansion(4) layer{layers}
//	layer  = capacity errorRate hashes bitsPerItem bits(1) log2Bits(1) BITS count
const (
	moduleBloom = "MBbloom--"

	bloomWithBits      = 1
	bloomWithFlags     = 2
	bloomWithExpansion = 4 // the encoding version that Foxtail writes

	bloomExpansionOld = 2
)

// IsBloomRDB reports whether a value from OpenRDB is a Bloom filter of Redis or Valkey, in any encoding.
func IsBloomRDB(p []byte) bool {
	name := rdbmodule.TypeOf(p)
	return name == moduleBloom || name == rdbmodule.ValkeyBloom
}

func appendModuleDouble(dst []byte, x float64) []byte {
	return binary.LittleEndian.AppendUint64(append(dst, moduleDouble), math.Float64bits(x))
}

func (d *rdbReader) moduleDouble() float64 {
	d.expect(moduleDouble)
	return math.Float64frombits(d.Uint64())
}

// appendRDBBloom appends f as a Redis module value: a header, and each layer's parameters, bits and item count. Bit
// arrays that are too large to compress are written in pieces.
func appendRDBBloom(dst []byte, f *bloom.Filter, out rdbOutput) []byte {
	if out.flush == nil && f.ArrayBytes() > lzfMax {
		dst = slices.Grow(dst, f.Bytes()) // growing in steps would copy the payload several times
	}
	dst = rdbmodule.AppendStart(dst, moduleBloom, bloomWithExpansion)
	dst = appendModuleNumbers(dst, f.Count(), uint64(f.Layers()), f.Flags(), f.Expansion())
	for i := range f.Layers() {
		l := f.Layer(i)
		dst = appendModuleDouble(appendModuleNumbers(dst, l.Capacity), l.ErrorRate)
		dst = appendModuleDouble(appendModuleNumbers(dst, l.Hashes), l.BitsPerItem)
		dst = appendModuleNumbers(dst, l.Bits, l.Log2Bits)
		if size := int(l.Bytes); size <= lzfMax {
			dst = out.moduleString(dst, f.AppendBits(make([]byte, 0, size), i, 0, size))
			out.wrote(size)
		} else {
			dst = appendRDBLen(append(dst, moduleString), size)
			for at := 0; at < size; at += rdbPieceBytes {
				dst = out.flush.ifFull(f.AppendBits(dst, i, at, min(rdbPieceBytes, size-at)))
				out.wrote(rdbPieceBytes)
			}
		}
		dst = appendModuleNumbers(dst, l.Count)
	}
	return append(dst, moduleEnd)
}

// bloomFilter decodes a Bloom filter from a Redis module value.
func (d *rdbReader) bloomFilter() (v Stored, ok bool) {
	_, encoding := rdbmodule.Split(d.number())
	count := d.moduleNumber()
	layers := d.moduleNumber()
	flags := uint64(0)
	expansion := uint64(bloomExpansionOld)
	if encoding >= bloomWithFlags {
		flags = d.moduleNumber()
	}
	if encoding >= bloomWithExpansion {
		expansion = d.moduleNumber()
	}

	f := bloom.WithoutLayers(flags, expansion)
	if f == nil || layers == 0 || encoding > bloomWithExpansion {
		return v, false
	}
	// The reader checks its memory limit against d.size while the filter grows.
	d.size = f.Bytes
	for range layers {
		d.nextItem()
		if !d.bloomLayer(f, encoding) {
			return v, false
		}
	}
	d.expect(moduleEnd)
	return Stored{Type: TypeBloom, Len: 1, Object: &Bloom{f}}, !d.Failed && f.Count() == count
}

// bloomLayer reads a layer into f. The bits go into their pages piece by piece, so no second copy is in memory.
func (d *rdbReader) bloomLayer(f *bloom.Filter, encoding uint64) bool {
	l := bloom.Layer{
		Capacity: d.moduleNumber(), ErrorRate: d.moduleDouble(),
		Hashes: d.moduleNumber(), BitsPerItem: d.moduleDouble(),
	}
	if encoding < bloomWithBits {
		l.Bits = exactmath.Uint64(float64(float64(l.Capacity) * l.BitsPerItem))
	} else if l.Bits, l.Log2Bits = d.moduleNumber(), d.moduleNumber(); l.Bits == 0 && l.Log2Bits > 0 {
		l.Bits = 1 << l.Log2Bits // early versions stored only the logarithm
	}

	d.expect(moduleString)
	bits := d.openString()
	l.Bytes = bits.size
	// reserve(0) checks the memory limit for the filter with its new layer.
	if d.Failed || f.AppendLayer(l) != nil || !d.reserve(0) {
		return false
	}
	return bits.each(func(offset int, piece []byte) { f.WriteBits(f.Layers()-1, offset, piece) }) &&
		f.SetLastCount(d.moduleNumber()) && d.did(1)
}
