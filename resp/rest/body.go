package rest

import (
	"runtime"

	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// pieceMax is how many bytes the loop copies or encodes at a time (H6).
const pieceMax = 256 << 10

// blobReadMax is how many bytes of a body in a Blob the loop reads or hashes at a time.
const blobReadMax = 1 << 20

// body gathers the body of a request that does not come with its head.
type body struct {
	head    head
	max     int64 // of size
	refusal fault // the request is refused for this, and its body only passed over (H2)

	pieces [][]byte
	blob   wire.Blob // instead of pieces, if it has a Buf: the body may become an argument without a copy
	size   int64
	parsed int // the result of memory from the moment at which another goroutine owns pieces and blob; else 0

	left  int64 // of the body, or of the present chunk
	state chunkState
	line  chunkLine
}

var (
	errChunk    = malformed("a chunk or a trailer is malformed")
	errTooLarge = malformed("the body is larger than client-query-buffer-limit")
)

func newBody(h *head, max int64) *body {
	b := &body{head: *h, max: max, left: h.length}
	if h.chunked {
		b.state = atSize
	}
	return b
}

func (b *body) isWhole() bool { return b.state == atEnd }

// take takes what belongs to the body, and returns the rest.
func (b *body) take(in []byte) (rest []byte, f fault) {
	for len(in) > 0 && b.state != atEnd {
		if b.state != inData {
			if f = b.frame(in[0]); f != "" {
				return nil, f
			}
			in = in[1:]
			continue
		}
		n := min(b.left, int64(len(in)))
		if b.refusal == "" {
			b.keep(in[:n])
		}
		if in, b.left, b.size = in[n:], b.left-n, b.size+n; b.left == 0 {
			if b.state = atEnd; b.head.chunked {
				b.state = atDataCR
			}
		}
	}
	return in, ""
}

// isLarge reports whether the body, with fresh more bytes, needs the permission of the session to take memory.
func (b *body) isLarge(fresh int) bool {
	arrived := int(b.size) + fresh
	return b.refusal == "" && (arrived > input.SmallMax || wire.DeservesBlob(int(b.head.length), arrived))
}

// request describes the body, with fresh more bytes, to the budget for input.
func (b *body) request(fresh int) input.Request {
	arrived := int(b.size) + fresh
	size, copies := max(int(b.size+b.left), arrived), 1
	if b.head.chunked { // The pieces are joined at the end.
		copies++
	}
	if b.head.hasCommandsInBody() { // They are translated, read by the session, and copied into a log entry.
		copies += 3
	}
	return input.Request{Memory: copies * size, Largest: size, Lacking: size - arrived}
}

// reserve moves a large body of known length to a Blob, once enough of it has arrived, including fresh bytes that take
// has not got yet. room is the most that may be allocated for an announced length.
func (b *body) reserve(fresh int, room int64) {
	length := b.head.length
	if b.blob.Buf != nil || b.head.chunked || b.refusal != "" || length <= gatherMax || length > room ||
		!wire.DeservesBlob(int(length), int(b.size)+fresh) {
		return
	}
	b.blob = wire.NewBlob(int(length), len(b.head.path))
	rest := b.blob.Bytes()
	for _, piece := range b.pieces {
		rest = rest[copy(rest, piece):]
	}
	b.pieces = nil
}

// space returns where the next bytes of a body in a Blob belong. It is empty for any other body.
func (b *body) space() []byte {
	if b.blob.Buf == nil {
		return nil
	}
	return b.blob.Bytes()[b.size:][:min(b.left, blobReadMax)]
}

// memory is what the body holds.
func (b *body) memory() int {
	if b.parsed > 0 {
		return b.parsed
	}
	return max(int(b.size), len(b.blob.Buf))
}

// keep copies data, unless it was read into space. Without a Blob, memory is allocated as the bytes arrive.
func (b *body) keep(data []byte) {
	if b.blob.Buf != nil {
		copy(b.blob.Bytes()[b.size:], data)
		return
	}
	for len(data) > 0 {
		if n := len(b.pieces); n == 0 || len(b.pieces[n-1]) >= pieceMax {
			b.pieces = append(b.pieces, make([]byte, 0, min(b.size+int64(len(data)), pieceMax)))
		}
		last := &b.pieces[len(b.pieces)-1]
		n := min(len(data), pieceMax-len(*last))
		*last, data = append(*last, data[:n]...), data[n:]
	}
}

// bytes returns the body in one piece. It yields in between: a goroutine that copies can't be stopped, and when the
// garbage collector waits for it, so does the loop.
func (b *body) bytes() []byte {
	if b.blob.Buf != nil {
		return b.blob.Bytes()
	}
	if len(b.pieces) == 1 {
		return b.pieces[0]
	}
	b.blob = wire.NewBlob(int(b.size), len(b.head.path))
	all := b.blob.Bytes()[:0]
	for i, piece := range b.pieces {
		all, b.pieces[i] = append(all, piece...), nil
		runtime.Gosched()
	}
	return all
}
