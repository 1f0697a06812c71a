package value

import "github.com/laurocaetano/foxtail/engine/internal/cbor"

// textOfCBOR converts a document of Redis 8.8 to JSON, and counts the work and the memory.
func (d *rdbReader) textOfCBOR(p []byte, bytesMax int64) (text []byte, ok bool) {
	in := decoderIn(p)
	c := &cbor.Converter{In: &in.Reader, Outer: &d.Reader, BytesPerStep: lzfBytesPerStep, BytesMax: bytesMax}
	c.Did, d.size = func(steps int) { d.did(steps) }, c.Len
	text, ok = c.Convert()
	return text, ok && in.done() == nil
}
