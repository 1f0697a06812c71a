package value

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/vectors"
)

// The snapshot form of a vector set:
//
//	set        = version id added index projection (slot name attributes)*
//	projection = 0 | inputs n float{n}
//
// Package vectors has the form of the index, which says how many elements follow. They are in the order of their names.
// n is 0 for a projection with its own matrix.

// pieceBytes is the size after which EncodePieces hands a piece over.
const pieceBytes = 64 << 10

func encodeVectorSet(dst []byte, obj keyspace.Object) []byte {
	return obj.(*VectorSet).EncodePieces(dst, func(all []byte) []byte { return all })
}

// EncodePieces implements Piecewise.
func (s *VectorSet) EncodePieces(buf []byte, flush func([]byte) []byte) []byte {
	buf = binary.AppendUvarint(binary.AppendUvarint(append(buf, codecVersion), s.id), s.added)
	buf = appendProjection(s.index.Encode(buf, flush), s.projection)
	for slot := range s.From(0) {
		if buf = s.appendElement(binary.AppendUvarint(buf, uint64(slot)), slot); len(buf) >= pieceBytes {
			buf = flush(buf)
		}
	}
	return buf
}

func (s *VectorSet) appendElement(dst []byte, slot uint32) []byte {
	attributes := s.Attributes(slot)
	return append(binary.AppendUvarint(appendBytes(dst, s.Name(slot)), uint64(len(attributes))), attributes...)
}

func appendProjection(dst []byte, p *vectors.Projection) []byte {
	if p == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.In())), uint64(len(p.Matrix())))
	for _, f := range p.Matrix() {
		dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(f))
	}
	return dst
}

// AppendContents appends what clients have put into s, for a digest. It depends neither on slots nor on links.
func (s *VectorSet) AppendContents(dst []byte) []byte {
	o := s.index.Options()
	dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, byte(o.Form)), uint64(o.Dim)), uint64(o.M))
	dst = appendProjection(dst, s.projection)
	for slot := range s.From(0) {
		dst = s.index.Store().AppendEncoded(s.appendElement(dst, slot), slot)
	}
	return dst
}

func decodeVectorSet(b []byte) (keyspace.Object, error) {
	d := decoder{b: b}
	d.version()
	s := &VectorSet{id: d.uvarint(), added: d.uvarint(), names: newNameIndex()}
	var err error
	if s.index, d.b, err = vectors.DecodeIndex(d.b); err == nil {
		s.projection, err = decodeProjection(&d, s.Dim())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	isNamed := make([]bool, s.index.Slots())
	var last []byte
	for i := range s.Len() {
		slot, name, attributes := d.uvarint(), d.bytes(), d.bytes()
		if slot >= uint64(len(isNamed)) || isNamed[slot] || !s.index.Has(uint32(slot)) ||
			i > 0 && string(name) <= string(last) {
			return nil, errMalformed
		}
		isNamed[slot], last = true, name
		if s.names.insert(name, uint32(slot)); len(attributes) > 0 {
			s.attributes.Set(uint32(slot), string(attributes))
		}
	}
	if s.Len() == 0 {
		d.fail()
	}
	return s, d.done()
}

func decodeProjection(d *decoder, out int) (*vectors.Projection, error) {
	in := int(min(d.uvarint(), math.MaxInt32))
	if in == 0 {
		return nil, nil
	}
	var matrix []float32
	for b := d.take(4 * uint64(d.count(4))); len(b) > 0; b = b[4:] {
		matrix = append(matrix, math.Float32frombits(binary.LittleEndian.Uint32(b)))
	}
	return vectors.NewProjection(in, out, matrix)
}
