package value

import (
	"bytes"
	"encoding/binary"
	"io"
)

// An RDB file is about as large as its data, and one value may be most of it. So no step needs all of the file, or all
// of a value's bytes, in the resident memory.

const (
	// OwnedStringMin is the length from which a string that EachParsed or RDBMeter.ReadPieces returns has its own
	// allocation, so that the caller may keep it without copying.
	OwnedStringMin = 1 << 20

	evictBytes     = 4 << 20
	evictAlignment = 64 << 10 // the largest size of a page
)

// evictRead passes the newly read part of the file to the Evict callback, once this part has reached evictBytes.
func (f *RDBFile) evictRead() {
	if f.Evict != nil && !f.d.Failed && f.at()-f.evicted >= evictBytes {
		f.evict(f.evicted, f.at())
		f.evicted = f.at()
	}
}

// evict passes data[from:to] to the Evict callback. It extends the range backwards, because earlier bytes may have
// been accessed again since their eviction.
func (f *RDBFile) evict(from, to int) {
	if f.Evict != nil {
		f.Evict(f.data[max(from-evictBytes, 0)&^(evictAlignment-1) : to])
	}
}

// eachPart passes data[from:to] to the callback in chunks, and lets each chunk leave resident memory afterwards.
func (f *RDBFile) eachPart(from, to int, do func(part []byte)) {
	for ; from < to; from += evictBytes {
		end := min(from+evictBytes, to)
		do(f.data[from:end])
		f.evict(from, end)
	}
}

// checksum continues a checksum with the data between two offsets.
func (f *RDBFile) checksum(sum uint64, from, to int) uint64 {
	f.eachPart(from, to, func(part []byte) { sum = continueChecksum(sum, part) })
	return sum
}

// copyRead returns a copy of the last n bytes that were read.
func (f *RDBFile) copyRead(n int) []byte {
	b := make([]byte, 0, n)
	f.eachPart(f.at()-n, f.at(), func(part []byte) { b = append(b, part...) })
	return b
}

// LongPayload streams a large DUMP payload from an RDB file. It can be read once, and only while the file's data
// remains valid.
type LongPayload struct {
	io.Reader
	Size int
}

// longPayload returns the payload of the value that was just read, which has size bytes in the file.
func (f *RDBFile) longPayload(kind byte, size int) *LongPayload {
	data := &fileReader{f, f.at() - size, f.at()}
	footer := binary.LittleEndian.AppendUint16(nil, f.Version)
	sum := uint64(0)
	if f.Values == RDBDumps {
		sum = continueChecksum(f.checksum(rdbChecksum([]byte{kind}), data.from, data.to), footer)
	}
	footer = binary.LittleEndian.AppendUint64(footer, sum)
	all := io.MultiReader(bytes.NewReader([]byte{kind}), data, bytes.NewReader(footer))
	return &LongPayload{all, 1 + size + rdbFooter}
}

// fileReader reads a byte range of an RDB file, and passes the bytes that it has read to RDBFile.Evict.
type fileReader struct {
	file     *RDBFile
	from, to int
}

// Read implements io.Reader.
func (r *fileReader) Read(p []byte) (n int, err error) {
	if r.from == r.to {
		return 0, io.EOF
	}
	r.file.eachPart(r.from, min(r.to, r.from+len(p)), func(part []byte) { n += copy(p[n:], part) })
	r.from += n
	return n, nil
}
