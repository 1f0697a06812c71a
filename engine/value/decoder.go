package value

import (
	"errors"
	"io"

	"github.com/laurocaetano/foxtail/engine/binread"
)

var errMalformed = errors.New("malformed value")

// decoder reads the binary encoding of a value. Errors are sticky: after the first error, every read returns zero.
type decoder struct{ binread.Reader }

// decoderIn returns a decoder for bytes in memory.
func decoderIn(b []byte) decoder { return decoder{binread.Reader{Rest: b}} }

// decoderOf returns a decoder for the next size bytes of r.
func decoderOf(r io.Reader, size int) decoder { return decoder{binread.From(r, size)} }

func (d *decoder) version() {
	if d.Byte() != codecVersion {
		d.Fail()
	}
}

// done returns errMalformed if reading has failed or bytes are left.
func (d *decoder) done() error {
	if d.Failed || d.Left() != 0 {
		return errMalformed
	}
	return nil
}
