package core

import (
	"bytes"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A fieldset belongs to a connection, which the engine does not know. So the session puts the names of the fields in
// the place of the fieldset's name. The command then means the same in the log, in a transaction and at another shard.

// FieldsetMark begins a list of fields. Each follows as its length, a colon, and its name.
const FieldsetMark = "\x00fields:"

// Fieldset returns what HIMPORT SET takes in the place of the name of a fieldset with these fields.
func Fieldset(fields [][]byte) []byte {
	list := []byte(FieldsetMark)
	for _, field := range fields {
		list = append(append(strconv.AppendInt(list, int64(len(field)), 10), ':'), field...)
	}
	return list
}

// IsFieldset reports whether an argument begins as a result of Fieldset does.
func IsFieldset(arg []byte) bool { return bytes.HasPrefix(arg, []byte(FieldsetMark)) }

// NextField returns the first field of a list, and the list of the others; ok false: there is none.
func NextField(list []byte) (field, rest []byte, ok bool) {
	size, rest, _ := bytes.Cut(list, []byte(":"))
	n, ok := value.ParseInt(size)
	if !ok || n < 0 || n > int64(len(rest)) {
		return nil, list, false
	}
	return rest[:n], rest[n:], true
}
