package wire

import (
	"bufio"
	"context"
	"crypto/tls"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Replies are decoded by package client. Version 0.1 had these names here, and its client returned a wire.Value.
type (
	Value = client.Value
	Kind  = client.Kind
)

// The kinds of replies, as in package client.
const (
	Status    = client.Status
	ErrorKind = client.ErrorKind
	Integer   = client.Integer
	Bulk      = client.Bulk
	Array     = client.Array
	Null      = client.Null
	Double    = client.Double
	Bool      = client.Bool
	BulkError = client.BulkError
	Verbatim  = client.Verbatim
	BigNumber = client.BigNumber
	Map       = client.Map
	Set       = client.Set
	Push      = client.Push
)

// DefaultReplySizeMax is the former name of client.DefaultReplySizeMax, kept for compatibility.
const DefaultReplySizeMax = client.DefaultReplySizeMax

// ErrReply is the former name of client.ErrReply, kept for compatibility.
var ErrReply = client.ErrReply

// ReadReply decodes one reply from r. It is the former name of client.ReadReply.
func ReadReply(r *bufio.Reader, sizeMax int) (Value, error) { return client.ReadReply(r, sizeMax) }

// AppendCommand appends a RESP-encoded command to b. It is the former name of client.AppendCommand.
func AppendCommand[T ~string | ~[]byte](b []byte, args ...T) []byte {
	return client.AppendCommand(b, args...)
}

// AskTLS sends commands over a new connection and returns the last reply. If secure is nil, it does not use TLS.
//
// Deprecated: Use [client.Ask].
func AskTLS(addr string, secure *tls.Config, commands ...[]string) (Value, error) {
	return client.Ask(context.Background(), addr, secure, commands...)
}

// Lend appends encoded replies that never change again.
//
// Deprecated: Use [Writer.RawRef].
func (w *Writer) Lend(data []byte) { w.RawRef(data) }

// BulkLent appends p as a bulk string, possibly without copying it. p must never change again.
//
// Deprecated: Use [Writer.BulkRef].
func (w *Writer) BulkLent(p []byte) { w.BulkRef(p) }

// Short begins a reply that is dropped if it copies more than n bytes.
//
// Deprecated: Use [Writer.BeginLimited].
func (w *Writer) Short(n int) { w.BeginLimited(n) }

// Long reports whether the reply that Short began was dropped.
//
// Deprecated: Use [Writer.LimitExceeded].
func (w *Writer) Long() bool { return w.LimitExceeded() }

// EndShort ends the reply that Short began, and reports whether it was dropped.
//
// Deprecated: Use [Writer.EndLimited].
func (w *Writer) EndShort() (long bool) { return w.EndLimited() }
