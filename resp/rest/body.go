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

// body accumulates a request body that is large, is chunked, or did not arrive together with the headers.
type body struct {
	head    head
	max     int64 // the size limit of the body, in bytes
	refusal fault // if set, the body is discarded and this error is sent (H2)

	pieces [][]byte
	blob   wire.Blob // if allocated, replaces pieces, so that the body can become an argument without a copy
	size   int64
	// parsed is the body's memory use when it was handed to the background parser, and 0 before. From then on, the
	// loop must not touch pieces and blob.
	parsed int

	left  int64 // bytes still expected for the body, or for the current chunk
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

// take consumes the input bytes that belong to the body, and returns the remaining input.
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
		// The body of a refused request is consumed, but not stored.
		if b.refusal == "" {
			b.keep(in[:n])
		}
		if in, b.left, b.size = in[n:], b.left-n, b.size+n; b.left == 0 {
			b.state = atEnd
			if b.head.chunked {
				b.state = atDataCR
			}
		}
	}
	return in, ""
}

// isLarge reports whether the body is so large that the session must approve its memory use. The argument fresh counts
// bytes that were read but not yet added to the body.
func (b *body) isLarge(fresh int) bool {
	arrived := int(b.size) + fresh
	return b.refusal == "" && (arrived > input.SmallMax || wire.DeservesBlob(int(b.head.length), arrived))
}

// request returns the body's memory requirements, for the node's input budget. The argument fresh counts bytes that
// were read but not yet added to the body.
func (b *body) request(fresh int) input.Request {
	arrived := int(b.size) + fresh
	size := max(int(b.size+b.left), arrived)
	copies := 1
	if b.head.chunked { // The pieces are joined at the end.
		copies++
	}
	if b.head.hasCommandsInBody() { // The commands are translated, read by the session, and copied into an entry.
		copies += 3
	}
	return input.Request{Memory: copies * size, Largest: size, Lacking: size - arrived}
}

// reserve moves a large body of known length into one contiguous buffer (a Blob), once enough of it has arrived. The
// argument fresh counts bytes that were read but not yet added. Nothing is allocated if Content-Length exceeds the
// argument room.
func (b *body) reserve(fresh int, room int64) {
	if b.blob.Buf != nil || b.head.chunked || b.refusal != "" {
		return
	}

	length := b.head.length
	isLarge := length > gatherMax
	fits := length <= room
	if !isLarge || !fits || !wire.DeservesBlob(int(length), int(b.size)+fresh) {
		return
	}

	b.blob = wire.NewBlob(int(length), len(b.head.path))
	rest := b.blob.Bytes()
	for _, piece := range b.pieces {
		rest = rest[copy(rest, piece):]
	}
	b.pieces = nil
}

// space returns the part of the body's contiguous buffer into which the socket can read next. It returns nil if the
// body has no such buffer.
func (b *body) space() []byte {
	if b.blob.Buf == nil {
		return nil
	}
	return b.blob.Bytes()[b.size:][:min(b.left, blobReadMax)]
}

// memory returns the number of bytes of memory that the body uses.
func (b *body) memory() int {
	if b.parsed > 0 {
		return b.parsed
	}
	return max(int(b.size), len(b.blob.Buf))
}

// keep appends data to the stored body. Unless the body has a preallocated buffer, memory is allocated only as bytes
// arrive.
func (b *body) keep(data []byte) {
	if b.blob.Buf != nil {
		copy(b.blob.Bytes()[b.size:], data)
		return
	}
	for len(data) > 0 {
		if n := len(b.pieces); n == 0 || len(b.pieces[n-1]) >= pieceMax {
			// Twice the bytes that have arrived often hold the whole body, which then needs no second copy.
			size := min(2*(b.size+int64(len(data))), b.size+b.left, pieceMax)
			b.pieces = append(b.pieces, make([]byte, 0, size))
		}
		last := &b.pieces[len(b.pieces)-1]
		n := min(len(data), pieceMax-len(*last))
		*last, data = append(*last, data[:n]...), data[n:]
	}
}

// bytes returns the body as one slice. It yields between pieces, because a memory copy cannot be preempted, and a
// garbage collector that waits for the copy would stall the event loop.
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
