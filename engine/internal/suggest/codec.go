package suggest

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// The snapshot form of a dictionary is: version n (length text score(4) length payload){n}. The enclosing block of the
// snapshot has the checksum.
const codecVersion = 1

// pieceBytes is the size from which an encoder passes its output on.
const pieceBytes = 64 << 10

var errMalformed = errors.New("the suggestion dictionary is malformed or has an unknown version")

// EncodePieces implements value.Piecewise.
func (d *Dictionary) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	dst = binary.AppendUvarint(append(dst, codecVersion), uint64(d.Len()))
	for s := range d.All {
		dst = binary.LittleEndian.AppendUint32(appendText(dst, s.Text, flush), math.Float32bits(s.Score))
		dst = appendText(dst, s.Payload, flush)
	}
	return dst
}

func appendText(dst []byte, text string, flush func([]byte) []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(text)))
	for text != "" {
		n := min(len(text), pieceBytes)
		if dst, text = append(dst, text[:n]...), text[n:]; flush != nil && len(dst) >= pieceBytes {
			dst = flush(dst)
		}
	}
	return dst
}

// Decode reads the output of EncodePieces.
func Decode(r *binread.Reader) (keyspace.Object, error) {
	if r.Byte() != codecVersion {
		return nil, errMalformed
	}
	d := new(Dictionary)
	for i := range r.Count(1) {
		r.Advance()
		text, score := r.OwnBytes(), math.Float32frombits(r.Uint32())
		// The length does not grow if the text is a duplicate or is invalid.
		d.Add(text, score, false, r.Text())
		if r.Failed || d.Len() != i+1 {
			return nil, errMalformed
		}
	}
	return d, nil
}
