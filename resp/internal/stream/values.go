package stream

import (
	"fmt"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

var _ engine.Reply = (*Reply)(nil)

// encodedMax is how many bytes of short values are gathered. Longer strings bypass the encoder.
const encodedMax = 16 << 10

var lineEnd = []byte("\r\n")

// next returns the writer for the next short value.
func (r *Reply) next() *wire.Writer {
	if r.encoder.Len() >= encodedMax {
		r.flush()
	}
	return &r.encoder
}

// BulkInPieces appends a string of a known size, which write passes to emit in pieces. If only the size is needed,
// write is not called.
func (r *Reply) BulkInPieces(size int, write func(emit func(piece []byte))) {
	r.encoder.Raw(fmt.Appendf(nil, "$%d\r\n", size))
	r.flush()
	if r.read.Buffer.LimitExceeded() {
		r.size += size
	} else if !r.IsStopped() {
		write(r.emit)
	}
	r.encoder.Raw(lineEnd)
}

// Bulk implements engine.Reply.
func (r *Reply) Bulk(p []byte) {
	if len(p) < encodedMax {
		r.next().Bulk(p)
		return
	}
	r.BulkInPieces(len(p), func(emit func([]byte)) { emit(p) })
}

// BulkString implements engine.Reply.
func (r *Reply) BulkString(s string) {
	if len(s) < encodedMax {
		r.next().BulkString(s)
		return
	}
	r.BulkInPieces(len(s), func(emit func([]byte)) {
		piece := make([]byte, encodedMax)
		for at := 0; at < len(s); at += len(piece) {
			emit(piece[:copy(piece, s[at:])])
		}
	})
}

// Proto implements engine.Reply.
func (r *Reply) Proto() int { return r.encoder.Proto() }

// OK implements engine.Reply.
func (r *Reply) OK() { r.next().OK() }

// Null implements engine.Reply.
func (r *Reply) Null() { r.next().Null() }

// NullArray implements engine.Reply.
func (r *Reply) NullArray() { r.next().NullArray() }

// Status implements engine.Reply.
func (r *Reply) Status(s string) { r.next().Status(s) }

// Err implements engine.Reply.
func (r *Reply) Err(e engine.Error) { r.next().Err(e) }

// Int implements engine.Reply.
func (r *Reply) Int(n int64) { r.next().Int(n) }

// Double implements engine.Reply.
func (r *Reply) Double(f float64) { r.next().Double(f) }

// Bool implements engine.Reply.
func (r *Reply) Bool(b bool) { r.next().Bool(b) }

// Verbatim implements engine.Reply.
func (r *Reply) Verbatim(format string, p []byte) { r.next().Verbatim(format, p) }

// Array implements engine.Reply.
func (r *Reply) Array(n int) { r.next().Array(n) }

// Map implements engine.Reply.
func (r *Reply) Map(n int) { r.next().Map(n) }

// Set implements engine.Reply.
func (r *Reply) Set(n int) { r.next().Set(n) }

// Push implements engine.Reply.
func (r *Reply) Push(n int) { r.next().Push(n) }

// Decimal is wire.Writer.Decimal.
func (r *Reply) Decimal(digits string) { r.next().Decimal(digits) }

// BigNumber is wire.Writer.BigNumber.
func (r *Reply) BigNumber(digits string) { r.next().BigNumber(digits) }
