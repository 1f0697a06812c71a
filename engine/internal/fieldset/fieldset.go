// Package fieldset encodes the field lists of HIMPORT.
//
// A fieldset is a named list of hash fields for HIMPORT. It belongs to a connection, and the engine knows nothing of
// connections. So the session replaces the fieldset's name with the encoded field names. The command then has the same
// meaning in the log, in a transaction and on another shard.
package fieldset

import (
	"bytes"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Mark is the prefix of an encoded list of hash fields. Each field follows as its length, a colon, and its
// name.
const Mark = "\x00fields:"

// Encode encodes a list of hash field names. The session passes the result to HIMPORT SET in place of the fieldset's
// name.
func Encode(fields [][]byte) []byte {
	list := []byte(Mark)
	for _, field := range fields {
		list = append(append(strconv.AppendInt(list, int64(len(field)), 10), ':'), field...)
	}
	return list
}

// IsEncoded reports whether arg has the prefix of a field list that Encode has encoded.
func IsEncoded(arg []byte) bool { return bytes.HasPrefix(arg, []byte(Mark)) }

// Next splits an encoded field list into its first field and the rest. ok is false if the list is empty or
// malformed.
func Next(list []byte) (field, rest []byte, ok bool) {
	size, rest, _ := bytes.Cut(list, []byte(":"))
	n, ok := value.ParseInt(size)
	if !ok || n < 0 || n > int64(len(rest)) {
		return nil, list, false
	}
	return rest[:n], rest[n:], true
}
