package core

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"
)

// A block can be as long as the largest value. Such a block is decoded while it is read, and so before its checksum is
// known. No decoder trusts its input, and an error discards all that was built.

// restoreWindowBytes is how much of a long block is read at a time.
const restoreWindowBytes = 256 << 10

// isLongKind reports whether snapshot blocks of this kind can be arbitrarily large, and so are read incrementally.
// Their decoders must read only through the methods of payload.
func isLongKind(kind byte) bool {
	return kind == blockKeys || kind == blockScripts || kind == blockLocks
}

// readPayload reads the next bytes of the current block. After the last one it verifies the checksum.
func (b *blockReader) readPayload(p []byte) {
	unread := b.unread - uint64(len(p))
	b.unread = 0 // there is nothing to skip if reading fails
	b.read(p)
	b.crc = crc32.Update(b.crc, castagnoli, p)
	if b.err != nil {
		return
	}
	b.unread = unread
	if unread > 0 {
		return
	}
	var sum [4]byte
	b.read(sum[:])
	if b.err == nil && b.crc != binary.LittleEndian.Uint32(sum[:]) {
		b.fail("its checksum does not match")
	}
}

// appendPayload appends the next size bytes of the current block. size may be wrong, as the checksum comes last. So the
// buffer grows with the bytes that really exist.
func (b *blockReader) appendPayload(dst []byte, size uint64) []byte {
	for size > 0 && b.err == nil {
		at := len(dst)
		n := int(min(size, uint64(max(len(dst), restoreWindowBytes))))
		dst = slices.Grow(dst, n)[:at+n]
		b.readPayload(dst[at:])
		size -= uint64(n)
	}
	return dst
}

// skipUnread reads the rest of a long block, so that damage is reported as a wrong checksum.
func (b *blockReader) skipUnread() {
	var buf []byte
	for b.unread > 0 && b.err == nil {
		buf = b.appendPayload(buf[:0], min(b.unread, restoreWindowBytes))
	}
}

// left returns how many bytes of the block have not been decoded.
func (d *payload) left() int { return len(d.in.Rest) + int(min(d.b.unread, 1<<62)) }

// load brings the next n bytes of the block into memory, or all that are left. Slices that were decoded stay valid.
//
// binread.From can't do this job: it allocates for any length that fits the announced size of its input, and no
// checksum has confirmed the size of a long block yet.
func (d *payload) load(n int) {
	if len(d.in.Rest) < n && d.b.unread > 0 {
		d.refill(n)
	}
}

func (d *payload) refill(n int) {
	b := d.b
	rest := slices.Clone(d.in.Rest)
	b.payload = b.appendPayload(rest, min(uint64(max(n-len(rest), restoreWindowBytes)), b.unread))
	d.in.Rest = b.payload
	if b.err != nil {
		d.in.Fail()
	}
}

// confirmed validates the declared size of a large value, and returns the size, or 0 on failure. Such a value always
// ends its block, so the size must equal the bytes left. This keeps a corrupted size from causing a huge allocation.
func (d *payload) confirmed(size int) int {
	const sizeMax = 1 << 42 // more than any node has
	if size != d.left() || size > sizeMax {
		d.b.fail("a long value is not at its end")
		return 0
	}
	return size
}

// takeLong reads the next n bytes of the snapshot block into a newly allocated buffer.
func (d *payload) takeLong(n int) []byte {
	p := make([]byte, n)
	if _, err := io.ReadFull(d, p); err != nil {
		d.b.fail("bytes are missing")
	}
	return p
}

// Read implements io.Reader for the rest of the block.
func (d *payload) Read(p []byte) (n int, err error) {
	b := d.b
	if len(d.in.Rest) > 0 {
		n, _ = d.in.Read(p) // the error only says that p is empty
	} else if n = min(len(p), d.left(), restoreWindowBytes); n > 0 {
		b.readPayload(p[:n])
	} else if b.err == nil {
		return 0, io.EOF
	}
	return n, b.err
}
