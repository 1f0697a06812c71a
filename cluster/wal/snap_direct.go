package wal

import (
	"io"
	"unsafe"
)

// A snapshot is written once and rarely read. Copying it into the page cache costs more CPU time than encoding large
// values, and evicts the log's pages. So a SnapWriter writes aligned pieces, which the operating system's files pass to
// the disk directly where they can (snap_direct_linux.go).
const (
	directAlign = 4096
	directPiece = 1 << 20
)

// alignedWriter buffers a stream into chunks whose file offset, size and memory address are aligned for direct I/O.
// The first chunk passes through unbuffered, so a small snapshot needs no buffer.
type alignedWriter struct {
	to     io.Writer
	passed int    // bytes of the first, unbuffered chunk written so far
	piece  []byte // aligned buffer for the current chunk
}

func (w *alignedWriter) Write(p []byte) (n int, err error) {
	if w.passed < directPiece {
		n, err = w.to.Write(p[:min(len(p), directPiece-w.passed)])
		w.passed += n
	}
	for n < len(p) && err == nil {
		if w.piece == nil {
			// Direct I/O needs an aligned address, so the chunk is cut out of a larger allocation.
			b := make([]byte, directPiece+directAlign)
			at := (directAlign - misalignment(b)) % directAlign
			w.piece = b[at : at : at+directPiece]
		}
		k := min(len(p)-n, directPiece-len(w.piece))
		w.piece, n = append(w.piece, p[n:n+k]...), n+k
		if len(w.piece) == directPiece {
			err = w.flush()
		}
	}
	return n, err
}

func (w *alignedWriter) flush() (err error) {
	if len(w.piece) > 0 {
		_, err = w.to.Write(w.piece)
		w.piece = w.piece[:0]
	}
	return err
}

// misalignment returns by how many bytes b begins after an aligned address.
func misalignment(b []byte) int {
	return int(uintptr(unsafe.Pointer(unsafe.SliceData(b))) % directAlign)
}
