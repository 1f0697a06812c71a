package value

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/nameindex"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/vectors"
)

// The snapshot form of a vector set:
//
//	set        = version id added index projection (slot name attributes)*
//	projection = 0 | inputs n float{n}
//
// Package vectors defines the encoding of the index, which includes the number of elements. The elements follow in
// name order. n is 0 for a projection that generates its default matrix.

// EncodePieces implements Piecewise. It writes the index, the projection, and each element's name and attributes.
func (s *VectorSet) EncodePieces(buf []byte, flush func([]byte) []byte) []byte {
	buf = binary.AppendUvarint(binary.AppendUvarint(append(buf, codecVersion), s.id), s.added)
	buf = appendProjection(s.index.Encode(buf, flush), s.projection, flush)
	for slot := range s.From(0) {
		buf = s.appendElement(binary.AppendUvarint(buf, uint64(slot)), slot, flush)
	}
	return buf
}

func (s *VectorSet) appendElement(dst []byte, slot uint32, out flusher) []byte {
	return out.bytes(out.bytes(dst, s.Name(slot)), stringBytes(s.Attributes(slot)))
}

func appendProjection(dst []byte, p *vectors.Projection, out flusher) []byte {
	if p == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.In())), uint64(len(p.Matrix())))
	for _, f := range p.Matrix() {
		dst = out.ifFull(binary.LittleEndian.AppendUint32(dst, math.Float32bits(f)))
	}
	return dst
}

// ContentsPieces streams the client-visible contents of s through flush, for computing a digest. It returns the last
// piece, as Piecewise.EncodePieces does.
func (s *VectorSet) ContentsPieces(dst []byte, flush func([]byte) []byte) []byte {
	o := s.index.Options()
	dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, byte(o.Form)), uint64(o.Dim)), uint64(o.M))
	dst = appendProjection(dst, s.projection, flush)
	for slot := range s.From(0) {
		dst = s.index.Store().AppendEncoded(s.appendElement(dst, slot, flush), slot)
	}
	return dst
}

// decodeVectorSet reads a vector set from a snapshot. The index and the projection are followed by the slot, name and
// attributes of each element, in the order of the names. Each vector must get exactly one name.
func decodeVectorSet(d *decoder) (keyspace.Object, error) {
	d.version()
	s := &VectorSet{id: d.Uvarint(), added: d.Uvarint(), names: nameindex.New()}
	var err error
	if s.index, err = vectors.ReadIndex(&d.Reader); err == nil {
		s.projection, err = decodeProjection(d, s.Dim())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}

	isNamed := make([]bool, s.index.Slots())
	var last []byte
	for i := range s.Len() {
		d.Advance()
		slot, name := d.Uvarint(), d.Bytes()
		if d.Failed || slot >= uint64(len(isNamed)) {
			return nil, errMalformed
		}
		awaitsName := !isNamed[slot] && s.index.Has(uint32(slot))
		if !awaitsName {
			return nil, errMalformed
		}
		if i > 0 && string(name) <= string(last) {
			return nil, errMalformed
		}

		isNamed[slot] = true
		last = append(last[:0], name...)
		s.names.Insert(name, uint32(slot))
		if attributes := d.Text(); attributes != "" {
			s.attributes.Set(uint32(slot), attributes)
		}
	}

	if s.Len() == 0 {
		d.Fail()
	}
	return s, nil
}

// next reads n bytes. It may reuse the input buffer, which invalidates slices from earlier reads.
func (d *decoder) next(n int) (b []byte, ok bool) {
	d.Advance()
	b = d.Take(uint64(n))
	return b, !d.Failed
}

// decodeProjection reads the input dimension, which is 0 if there is no projection, and a counted matrix of 4-byte
// floats. An empty matrix selects the default projection. out is the output dimension.
func decodeProjection(d *decoder, out int) (*vectors.Projection, error) {
	in := int(min(d.Uvarint(), math.MaxInt32))
	if in == 0 {
		return nil, nil
	}

	var matrix []float32
	if n := d.Count(4); n > 0 {
		matrix = make([]float32, n)
	}
	for i := range matrix {
		b, ok := d.next(4)
		if !ok {
			return nil, errMalformed
		}
		matrix[i] = math.Float32frombits(binary.LittleEndian.Uint32(b))
	}
	return vectors.NewProjection(in, out, matrix)
}
