package vectors

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// Raw is a vector as Redis keeps it: the reply of VEMB RAW, and its form in RDB files.
type Raw struct {
	// Data has, in little-endian order, a step for each component (Bytes), words of 64 bits (Bits), or the components
	// divided by Length (Floats).
	Data   []byte
	Length float32 // the vector's norm, clamped to the largest float32
	Range  float32 // Bytes: the component of a step of 127, divided by Length
}

// RawBytes returns the length of Raw.Data.
func (s *Store) RawBytes() int {
	switch s.options.Form {
	case Bits:
		return s.bodyBytes
	case Floats:
		return 4 * s.options.Dim
	}
	return s.options.Dim
}

// Raw returns the vector of a slot. Its Data is appended to buffer.
func (s *Store) Raw(buffer []byte, slot uint32) Raw {
	body := s.checkedBody(slot)
	head := headOf(body)
	r := Raw{Data: buffer, Length: saturate(head.length)}
	if s.options.Form == Floats {
		for _, f := range s.floatsOf(slot) {
			if r.Length > 0 {
				f /= r.Length
			}
			r.Data = binary.LittleEndian.AppendUint32(r.Data, math.Float32bits(f))
		}
		return r
	}

	r.Data, r.Range = append(buffer, unsafe.Slice((*byte)(body), s.RawBytes())...), head.peak
	// Range is relative to Length, so it must be rescaled if the norm did not fit into a float32.
	if r.Length > 0 && float64(r.Length) != head.length {
		r.Range = float32(float64(head.peak) * head.length / float64(r.Length))
	}
	return r
}

// SetRaw validates a vector in Redis' representation and stores it in slot. After an error, the Store is unchanged.
func (s *Store) SetRaw(slot uint32, r Raw) error {
	if len(r.Data) != s.RawBytes() {
		return ErrDim
	}
	if !IsFinite([]float32{r.Length, r.Range}) {
		return ErrNotFinite
	}
	return s.setData(slot, r.Data, vectorHead{length: float64(r.Length), peak: r.Range}, float64(r.Length))
}

// EncodedBytes returns how many bytes AppendEncoded appends.
func (s *Store) EncodedBytes() int {
	if s.options.Form == Floats {
		return s.RawBytes()
	}
	return s.RawBytes() + 8 + 4
}

// AppendEncoded appends the serialized vector in slot to b. The enclosing format must provide a version and a
// checksum.
func (s *Store) AppendEncoded(b []byte, slot uint32) []byte {
	body := s.checkedBody(slot)
	if s.options.Form == Floats {
		for _, f := range s.floatsOf(slot) {
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(f))
		}
		return b
	}
	b = append(b, unsafe.Slice((*byte)(body), s.RawBytes())...)
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(headOf(body).length))
	return binary.LittleEndian.AppendUint32(b, math.Float32bits(headOf(body).peak))
}

// SetEncoded validates the output of AppendEncoded and stores the vector in slot. After an error, the Store is
// unchanged.
func (s *Store) SetEncoded(slot uint32, b []byte) error {
	if len(b) != s.EncodedBytes() {
		return ErrDamaged
	}
	var head vectorHead
	if rest := b[s.RawBytes():]; len(rest) > 0 {
		head.length = math.Float64frombits(binary.LittleEndian.Uint64(rest))
		head.peak = math.Float32frombits(binary.LittleEndian.Uint32(rest[8:]))
	}
	return s.setData(slot, b[:s.RawBytes()], head, 1)
}

// setData validates and stores a serialized vector. For quantized forms, head supplies the norm and peak, and the
// scale is recomputed. For the form Floats, each component is multiplied by factor.
func (s *Store) setData(slot uint32, data []byte, head vectorHead, factor float64) error {
	const maxLength = 0x1p136 // of MaxDim times the greatest float32
	hasValidLength := head.length >= 0 && head.length <= maxLength
	hasValidPeak := head.peak >= 0 && head.peak <= math.MaxFloat32
	if !hasValidLength || !hasValidPeak {
		return ErrDamaged
	}

	q := spareQueries.Get().(*Query)
	defer spareQueries.Put(q)

	if s.options.Form == Floats {
		q.floats = resized(q.floats, s.options.Dim)
		for i := range q.floats {
			f := math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
			// The difference is NaN if f is infinite or NaN.
			if f-f != 0 {
				return ErrNotFinite
			}
			q.floats[i] = saturate(float64(f) * factor)
		}
		return s.Set(slot, q.floats)
	}

	q.head, q.steps = head, resized(q.steps, s.bodyBytes)
	clear(q.steps)
	if s.options.Form == Bits {
		for i, b := range data[:(s.options.Dim+7)/8] {
			q.steps[i] = int8(b & (1<<min(s.options.Dim-8*i, 8) - 1)) // bits beyond the last component would count
		}
	} else {
		for i, b := range data {
			q.steps[i] = max(int8(b), -kernel.MaxStep)
		}
		q.head.scale = scaleOf(q.steps)
	}
	s.put(slot, q)
	return nil
}
