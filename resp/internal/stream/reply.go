// Package stream sends replies that are too large to be kept in memory.
//
// A read on a frozen view writes to a Reply, and knows nothing of streaming. The first run of the read buffers the
// reply. If the reply outgrows the buffer, the run continues and only measures the size, so that a runaway request
// gets an ordinary error before any byte is sent. A second run on the same view then produces the reply piece by piece.
// That run is a coroutine, which is suspended after each piece, and takes no CPU and no thread while the client reads.
//
// Relay passes on such a reply from another node.
package stream

import (
	"iter"

	"github.com/laurocaetano/foxtail/resp/wire"
)

// PieceBytes is the size of all pieces of a reply but the last.
const PieceBytes = 256 << 10

// Read describes the read that produces a reply.
type Read struct {
	// Write runs the read. All calls must see the same state.
	Write func(r *Reply)
	// Yield lets other work run, and reports whether the read is canceled.
	Yield func() (stop bool)
	// Buffer gets a reply that has at most BufferMax bytes and fits into the writer's budget. Write may also reply to
	// Buffer directly. Such a reply is never streamed.
	Buffer    *wire.Writer
	BufferMax int
	// SizeMax is the size above which a reply is refused.
	SizeMax int
}

// State is the result of Reply.Step.
type State uint8

// All states but Suspended are final.
const (
	Canceled  State = iota // Yield has stopped the read.
	TooLarge               // The reply is refused.
	Buffered               // Buffer has the whole reply.
	Suspended              // Piece returns the next piece, and more will follow.
	Streamed               // Piece returns the last piece.
)

// Reply is an engine.Reply that is buffered or streamed, depending on its size. One goroutine at a time may use it.
type Reply struct {
	read    Read
	encoder wire.Writer // holds short values until flush
	resume  func() (State, bool)
	suspend func(State) bool // nil in the first run

	piece      []byte
	size       int // of the output of the current run
	measured   int // the size after the first run
	isCanceled bool
}

// New returns the reply to a read that has not started.
func New(read Read) *Reply { return &Reply{read: read} }

// Step runs the read to its end, or until a piece is complete. After the result Suspended, the caller must call Step
// again even if the read is canceled, because the coroutine would otherwise never end.
func (r *Reply) Step() State {
	if r.resume == nil {
		// The first run tries to buffer the whole reply. If the reply exceeds BufferMax, its output is dropped, and the
		// read runs again as a coroutine that yields one piece at a time.
		r.read.Buffer.BeginLimited(r.read.BufferMax)
		state := r.run(Buffered)
		r.measured = max(r.size, r.read.Buffer.Len())
		if dropped := r.read.Buffer.EndLimited(); state != Buffered || !dropped {
			return state
		}

		r.resume, _ = iter.Pull(func(suspend func(State) bool) {
			r.suspend = suspend
			r.piece = make([]byte, 0, PieceBytes)
			suspend(r.run(Streamed))
		})
	}

	state, _ := r.resume()
	if state != Suspended {
		r.resume() // The coroutine returns.
	}
	return state
}

// Piece returns the output of the last Step, which is valid until the next one.
func (r *Reply) Piece() []byte { return r.piece }

// Size returns the size of the reply as the first Step has measured it.
func (r *Reply) Size() int { return r.measured }

func (r *Reply) run(success State) State {
	r.size = 0
	r.encoder = wire.NewWriter(&wire.Scratch{}, r.read.Buffer.Proto())
	r.read.Write(r)
	r.flush()
	switch {
	case r.isTooLarge():
		return TooLarge
	case r.isCanceled:
		return Canceled
	}
	return success
}

func (r *Reply) isTooLarge() bool {
	wroteDirectly := r.size == 0
	return r.size > r.read.SizeMax || wroteDirectly && r.read.Buffer.LimitExceeded() || r.read.Buffer.Overflowed()
}

// IsStopped reports whether all further output is dropped, so that the read should return.
func (r *Reply) IsStopped() bool { return r.isCanceled || r.isTooLarge() }

// Pause lets other work run, and then returns IsStopped.
func (r *Reply) Pause() (stop bool) {
	if !r.IsStopped() {
		r.isCanceled = r.read.Yield()
	}
	return r.IsStopped()
}

// emit takes the next bytes of the encoded reply.
func (r *Reply) emit(p []byte) {
	for len(p) > 0 && !r.IsStopped() {
		// A full piece leaves only when more bytes follow, so a reply that is canceled never looks complete.
		if len(r.piece) == PieceBytes {
			r.suspend(Suspended)
			r.piece = r.piece[:0]
			r.Pause()
			continue
		}

		n := min(len(p), PieceBytes-r.size%PieceBytes)
		r.size += n
		// suspend is set only in the second run, which streams the reply. The first run buffers the reply.
		if r.suspend != nil {
			r.piece = append(r.piece, p[:n]...)
		} else {
			r.read.Buffer.Raw(p[:n])
			if r.size%PieceBytes == 0 {
				r.Pause()
			}
		}
		p = p[n:]
	}
}

func (r *Reply) flush() {
	for r.encoder.Len() > 0 {
		p := r.encoder.Pending()
		r.emit(p)
		r.encoder.Sent(len(p))
	}
}

// Splice appends the output of a writer, and continues in that writer's protocol. The caller's writer keeps its output
// for the next run.
func (r *Reply) Splice(w wire.Writer) {
	if w.Overflowed() {
		r.size = r.read.SizeMax + 1
		return
	}
	r.encoder.SetProto(w.Proto())
	r.next().Take(&w)
}
