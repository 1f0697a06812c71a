package value

import (
	"encoding/binary"
	"sync"

	"github.com/laurocaetano/foxtail/engine/internal/lzf"
)

// compressor holds reusable buffers for writing LZF-compressed RDB strings.
type compressor struct {
	lzf.Compressor
	body []byte // buffer in which appendRDBPack assembles a listpack
}

const (
	lzfMin = lzf.Min
	lzfMax = lzf.Max
	lzfLit = lzf.LiteralsMax
)

var lzfPool = sync.Pool{New: func() any { return new(compressor) }}

// appendRDBRaw writes a string as it is, or compressed where that is shorter.
func appendRDBRaw(dst, s []byte) []byte {
	if len(s) > lzfMin && len(s) <= lzfMax {
		z := lzfPool.Get().(*compressor)
		defer lzfPool.Put(z)
		return z.appendRaw(dst, s)
	}
	return append(appendRDBLen(dst, len(s)), s...)
}

func (z *compressor) appendRaw(dst, s []byte) []byte {
	short := z.Compress(s)
	if short == nil {
		return append(appendRDBLen(dst, len(s)), s...)
	}
	dst = appendRDBLen(append(dst, rdbSpecial|rdbLZF), len(short))
	return append(appendRDBLen(dst, len(s)), short...)
}

// appendRDBPack writes elements as one string that holds a Redis listpack.
func appendRDBPack(dst, elements []byte, n int) []byte {
	z := lzfPool.Get().(*compressor)
	defer lzfPool.Put(z)
	size := len(elements) + rdbPackOverhead
	body := binary.LittleEndian.AppendUint32(z.body[:0], uint32(size))
	body = binary.LittleEndian.AppendUint16(body, uint16(min(n, 1<<16-1)))
	body = append(append(body, elements...), rdbPackEnd)
	if cap(body) <= bufferBytesMax {
		z.body = body
	}
	return z.appendRaw(dst, body)
}
