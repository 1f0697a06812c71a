package seal

import (
	"bytes"
	"io"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

const (
	// paddingBytes divides the size of every zstd stream, because age reports the same error for a truncated file as
	// for a changed last chunk. The number is prime, so that the loss of whole disk blocks shows too.
	paddingBytes = 251

	windowBytes = 1 << 20   // An encoder with this window takes 3 MB.
	blockBytes  = 128 << 10 // the size of a zstd block, and of each read from the source

	chunkBytes = 64 << 10 // age encrypts its payload in chunks of this size
	tagBytes   = 16       // age appends an authentication tag of this size to each chunk
)

// encoder is the state for sealing one file, which is reused because a backup may write many files.
type encoder struct {
	zstd   *zstd.Encoder
	block  []byte
	sealed bytes.Buffer // the output that has not been read yet
}

var encoders = sync.Pool{New: func() any {
	return &encoder{zstd: newZstdEncoder(paddingBytes), block: make([]byte, blockBytes)}
}}

// newZstdEncoder returns an encoder that pads its output to a multiple of the given size.
//
// No other option has helped, on logs with JSON values and with random values:
//   - SpeedDefault saves 9 % of the size of JSON, but doubles the time, and takes nearly four times as long for random
//     values.
//   - Windows from 64 KiB to 4 MiB change the time for JSON by at most 10 %, and a small window misses repeated values.
//   - Omitting the entropy coding of literals saves at most 11 % of the time for JSON, and 36 % for random values. But
//     only that coding shrinks values such as hexadecimal tokens.
//   - Converting the output of the faster Snappy encoder to zstd saves no time for JSON, and adds up to 31 % of size.
func newZstdEncoder(multipleBytes int) *zstd.Encoder {
	// The options are valid, so there is no error. A checksum is not needed, because age authenticates the stream.
	z, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(windowBytes), zstd.WithEncoderPadding(multipleBytes), zstd.WithEncoderCRC(false))
	return z
}

// SealedBytesMax returns an upper bound for the sealed size of a file. Data that cannot be compressed grows by less
// than 0.1 %.
func (k *Key) SealedBytesMax(plainBytes int64) int64 {
	return k.headerBytes + plainBytes + plainBytes/1000 + 2*paddingBytes
}

// Seal passes a reader with the sealed form of plain to store, and returns the result of store. If plain fails, that
// reader returns the same error, and never the end of a valid file. Only calls of the reader read plain.
func (k *Key) Seal(plain io.Reader, store func(sealed io.Reader) error) error {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)

	e.sealed.Reset()
	encrypter, err := age.Encrypt(&e.sealed, k.recipient)
	if err != nil {
		return err
	}
	e.zstd.Reset(encrypter)
	return store(&sealingReader{encoder: e, plain: plain, encrypter: encrypter})
}

type sealingReader struct {
	*encoder
	plain     io.Reader
	encrypter io.Closer
	err       error // follows the buffered output; io.EOF once the file is finished
}

// Read implements io.Reader.
func (r *sealingReader) Read(p []byte) (int, error) {
	for r.sealed.Len() == 0 && r.err == nil {
		r.err = r.sealMore()
	}
	if r.sealed.Len() == 0 {
		return 0, r.err
	}
	return r.sealed.Read(p)
}

// sealMore seals the next part of the source. It returns io.EOF after it has finished the file.
func (r *sealingReader) sealMore() error {
	n, readErr := r.plain.Read(r.block)
	if _, err := r.zstd.Write(r.block[:n]); err != nil {
		return err
	}
	if readErr != io.EOF {
		return readErr
	}

	if err := r.zstd.Close(); err != nil {
		return err
	}
	if err := r.encrypter.Close(); err != nil {
		return err
	}
	return io.EOF
}
