package value

import (
	"github.com/laurocaetano/foxtail/engine/internal/bloom"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Bloom is the keyspace object that holds a Bloom filter (TypeBloom).
type Bloom struct{ Filter *bloom.Filter }

// Clone implements keyspace.Object.
func (b *Bloom) Clone() keyspace.Object { return &Bloom{b.Filter.Clone()} }

// Bytes implements keyspace.Object.
func (b *Bloom) Bytes() int { return b.Filter.Bytes() }

// EncodePieces implements Piecewise. It writes the codec version, followed by the filter.
func (b *Bloom) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	return b.Filter.Encode(append(dst, codecVersion), flusher(flush).ifFull)
}

func decodeBloom(d *decoder) (keyspace.Object, error) {
	d.version()
	f := bloom.Decode(&d.Reader)
	if f == nil {
		return nil, errMalformed
	}
	return &Bloom{f}, nil
}
