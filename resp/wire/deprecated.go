package wire

import (
	"bufio"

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

// DefaultReplySizeMax is client.DefaultReplySizeMax.
const DefaultReplySizeMax = client.DefaultReplySizeMax

// ErrReply is client.ErrReply.
var ErrReply = client.ErrReply

// ReadReply is client.ReadReply.
func ReadReply(r *bufio.Reader, sizeMax int) (Value, error) { return client.ReadReply(r, sizeMax) }

// AppendCommand is client.AppendCommand.
func AppendCommand[T ~string | ~[]byte](b []byte, args ...T) []byte {
	return client.AppendCommand(b, args...)
}
