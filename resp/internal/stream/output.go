package stream

import "github.com/laurocaetano/foxtail/resp/wire"

// Output is the unsent output of a connection. While a reply is streamed, its pieces have a writer of their own, and
// all other output waits behind that writer. A push message therefore never lands inside the reply.
type Output struct {
	wire.Writer
	pieces *wire.Writer // nil unless a reply is being streamed
}

// IsStreaming reports whether a streamed reply has begun and not ended.
func (o *Output) IsStreaming() bool { return o.pieces != nil }

// Sendable returns the writer with the output that may be sent now.
func (o *Output) Sendable() *wire.Writer {
	if o.pieces != nil {
		return o.pieces
	}
	return &o.Writer
}

// BeginStream begins a streamed reply behind the present output. The caller appends the pieces to Sendable.
func (o *Output) BeginStream(scratch *wire.Scratch) {
	o.pieces = new(o.Writer)
	o.Writer = wire.NewWriter(scratch, o.Proto())
	if o.pieces.Overflowed() {
		o.Overflow()
	}
}

// EndStream releases the output that has waited for the last piece, if a stream has begun.
func (o *Output) EndStream() {
	if o.pieces == nil {
		return
	}
	o.pieces.Take(&o.Writer)
	o.pieces.SetProto(o.Proto())
	o.Writer, o.pieces = *o.pieces, nil
}

// StreamBytes returns the memory of a streamed reply: the unsent output, and the piece that is being produced.
func (o *Output) StreamBytes() int {
	if o.pieces == nil {
		return 0
	}
	return o.pieces.Copied() + PieceBytes
}
