package seal

import (
	"encoding/binary"
	"io"
	"net"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// A zstd stream is a sequence of independent frames, so a frame that is compressed once can be part of several files.

const (
	skippableMagic       = 0x184d2a50 // begins a frame that every zstd decoder ignores
	skippableHeaderBytes = 8          // the magic number 4 | the size of the contents 4
)

// frameEncoder is not pooled, because the garbage collector would empty the pool between the files of an archive.
var frameEncoder = sync.OnceValue(func() *zstd.Encoder { return newZstdEncoder(1) })

// AppendFrame compresses plain into one zstd frame, and appends that frame to b.
func AppendFrame(b, plain []byte) []byte { return frameEncoder().EncodeAll(plain, b) }

// AppendPlain decompresses consecutive frames, and appends their contents to b.
func AppendPlain(b, frames []byte) ([]byte, error) {
	// A pooled decoder will not do, because DecodeAll waits for ever if the decoder has left a stream unfinished.
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	return z.DecodeAll(frames, b)
}

// SealFrames returns the sealed form of a file whose contents are compressed already, and an upper bound for its size.
// Each element of frames holds whole frames.
func (k *Key) SealFrames(frames ...[]byte) (sealed io.Reader, bytesMax int64, err error) {
	var stream net.Buffers
	streamBytes := skippableHeaderBytes
	for _, b := range frames {
		stream = append(stream, b)
		streamBytes += len(b)
	}

	fillBytes := (paddingBytes - streamBytes%paddingBytes) % paddingBytes
	padding := binary.LittleEndian.AppendUint32(nil, skippableMagic)
	padding = binary.LittleEndian.AppendUint32(padding, uint32(fillBytes))
	stream = append(stream, padding, make([]byte, fillBytes))

	sealed, err = age.EncryptReader(&stream, k.recipient)
	return sealed, k.SealedBytesMax(int64(streamBytes)), err
}
