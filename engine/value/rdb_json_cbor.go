package value

import "github.com/laurocaetano/foxtail/engine/internal/cbor"

// textOfCBOR converts a document from the CBOR encoding of Redis 8.8 to JSON text, and meters the work and memory
// used.
func (d *rdbReader) textOfCBOR(p []byte, bytesMax int64) (text []byte, ok bool) {
	in := decoderIn(p)
	c := &cbor.Converter{In: &in.Reader, Outer: &d.Reader, BytesPerStep: lzfBytesPerStep, BytesMax: bytesMax}
	c.Did = func(steps int) { d.did(steps) }
	d.size = c.Len
	text, ok = c.Convert()
	return text, ok && in.done() == nil
}
