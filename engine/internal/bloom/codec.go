package bloom

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// The header is the first chunk of BF.SCANDUMP. Its numbers are little-endian, with these widths in bytes:
//
//	header = count:8 layers:4 flags:4 expansion:4 layer{layers}
//	layer  = bytes:8 bits:8 count:8 errorRate:8 bitsPerItem:8 hashes:4 capacity:8 log2Bits:1
//
// A snapshot has the header, and then for each page of each layer either pageZero, or pageStored and the page.
const (
	pageZero   = 0
	pageStored = 1
)

// AppendHeader appends all parameters of the filter.
func (f *Filter) AppendHeader(dst []byte) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint32(le.AppendUint64(dst, f.count), uint32(len(f.layers)))
	dst = le.AppendUint32(le.AppendUint32(dst, uint32(f.flags)), uint32(f.expansion))
	for i := range f.layers {
		l := &f.layers[i]
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, l.Bytes), l.Bits), l.Count)
		dst = le.AppendUint64(le.AppendUint64(dst, math.Float64bits(l.ErrorRate)), math.Float64bits(l.BitsPerItem))
		dst = append(le.AppendUint64(le.AppendUint32(dst, uint32(l.Hashes)), l.Capacity), byte(l.Log2Bits))
	}
	return dst
}

// FromHeader returns the filter that a header describes, with all bits zero, or nil if the header is invalid.
func FromHeader(header []byte) *Filter {
	r := binread.Reader{Rest: header}
	f := readHeader(&r)
	if r.Left() == 0 {
		return f
	}
	return nil
}

// readHeader decodes the output of AppendHeader: the numbers of items and layers, the flags, the expansion, and the
// parameters of each layer. It returns nil for an invalid header.
func readHeader(r *binread.Reader) *Filter {
	count, layers := r.Uint64(), r.Uint32()
	f := WithoutLayers(uint64(r.Uint32()), uint64(r.Uint32()))
	if f == nil || layers == 0 {
		return nil
	}

	for range layers {
		l := Layer{
			Bytes: r.Uint64(), Bits: r.Uint64(), Count: r.Uint64(),
			ErrorRate: math.Float64frombits(r.Uint64()), BitsPerItem: math.Float64frombits(r.Uint64()),
			Hashes: uint64(r.Uint32()), Capacity: r.Uint64(), Log2Bits: uint64(r.Byte()),
		}
		if r.Failed || f.AppendLayer(l) != nil {
			return nil
		}
	}

	if f.count != count {
		return nil
	}
	return f
}

// Encode appends the filter's snapshot encoding to dst. After each page, it passes the buffer to drain, which may
// flush it, and continues with the buffer that drain returns.
func (f *Filter) Encode(dst []byte, drain func([]byte) []byte) []byte {
	dst = f.AppendHeader(dst)
	for i := range f.layers {
		a := &f.layers[i].array
		for n := range a.pageCount() {
			if page := a.page(n); isZero(page) {
				dst = drain(append(dst, pageZero))
			} else {
				dst = drain(append(append(dst, pageStored), page...))
			}
		}
	}
	return dst
}

// Decode reads the snapshot form, and returns nil for bytes that Encode cannot have written.
func Decode(r *binread.Reader) *Filter {
	f := readHeader(r)
	if f == nil {
		return nil
	}
	for i := range f.layers {
		a := &f.layers[i].array
		for n := range a.pageCount() {
			r.Advance()
			kind := r.Byte()
			if r.Failed || kind > pageStored {
				return nil
			}
			if kind == pageStored {
				// Encode writes a page of zeros as pageZero, so a stored page must have a set bit.
				if page := a.ownPage(n, f.owner); !r.ReadInto(page) || isZero(page) {
					return nil
				}
			}
		}
	}
	return f
}
