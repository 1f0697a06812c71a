package value

import (
	"encoding/binary"
	"io"
	"slices"
)

// RDBPieces is a payload in several pieces.
type RDBPieces [][]byte

// IsStringRDB reports whether a payload that begins with p is that of a string.
func IsStringRDB(p []byte) bool { return len(p) > 0 && p[0] == rdbString }

// Head returns a copy of enough of the beginning to tell the type, as MissingRDB and IsJSONRDB do.
func (p RDBPieces) Head() []byte {
	const headBytes = 16
	var head []byte
	for i := 0; i < len(p) && len(head) < headBytes; i++ {
		head = append(head, p[i][:min(len(p[i]), headBytes)]...)
	}
	return head
}

// cut returns a new list without the last n bytes, and these; fewer if there are not so many.
func (p RDBPieces) cut(n int) (rest RDBPieces, end []byte) {
	for rest = slices.Clone(p); len(end) < n && len(rest) > 0; {
		last := &rest[len(rest)-1]
		at := max(len(*last)-(n-len(end)), 0)
		if end, *last = slices.Concat((*last)[at:], end), (*last)[:at]; at == 0 {
			rest = rest[:len(rest)-1]
		}
	}
	return rest, end
}

// Read implements io.Reader. It removes the pieces that it has read, so that the collector can free them.
func (p *RDBPieces) Read(b []byte) (n int, err error) {
	if len(*p) == 0 {
		return 0, io.EOF
	}
	first := &(*p)[0]
	n = copy(b, *first)
	if *first = (*first)[n:]; len(*first) == 0 {
		*first, *p = nil, (*p)[1:]
	}
	return n, nil
}

// OpenPieces is Open for a payload in pieces. The value is a new list of the same bytes.
func (m RDBMeter) OpenPieces(p RDBPieces, trusted bool) (value RDBPieces, version uint16, ok bool) {
	value, footer := p.cut(rdbFooter)
	if len(footer) < rdbFooter {
		return nil, 0, false
	}
	version, want, sum := binary.LittleEndian.Uint16(footer), binary.LittleEndian.Uint64(footer[2:]), uint64(0)
	if trusted && want == 0 {
		return value, version, true
	}
	for _, piece := range value {
		for part := range slices.Chunk(piece, rdbPieceBytes) {
			sum = continueChecksum(sum, part)
			m.Work.did(1 + len(part)/checksumBytesPerStep)
		}
	}
	return value, version, continueChecksum(sum, footer[:2]) == want
}

// ReadPieces is Read for a value from OpenPieces. It empties the list while it builds the value, so that both together
// take about as much memory as the larger one. A string may refer to a piece.
func (m RDBMeter) ReadPieces(w *Workspace, p RDBPieces, version uint16, stringBytesMax int64) (v Stored, ok bool) {
	if len(p) == 1 && IsStringRDB(p[0]) {
		return m.Read(w, p[0], version, stringBytesMax)
	}
	size := 0
	for _, piece := range p {
		size += len(piece)
	}
	d := rdbReader{decoder: decoderOf(&p, size), meter: m}
	v, ok = w.readRDB(&d, d.Byte(), version, stringBytesMax)
	return v, ok && d.done() == nil && d.finish(v)
}
