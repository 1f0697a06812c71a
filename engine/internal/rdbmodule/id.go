package rdbmodule

import (
	"bytes"
	"encoding/binary"
	"strings"
)

const (
	letters      = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	encodingBits = 10

	// valueStart is the RDB type of a module's value, followed by the mark of a 64-bit number.
	valueStart = "\x07\x81"
)

// ValkeyBloom is the type of Valkey's Bloom filters, whose format and hash functions differ from those of Redis.
const ValkeyBloom = "bloomfltr"

// Unsupported describes, by name, the types of Redis 8 and of Valkey's bundle that Foxtail cannot load.
var Unsupported = map[string]string{
	"TSDB-TYPE": "time series", ValkeyBloom: "Bloom filters in Valkey's format",
	"MBbloomCF": "cuckoo filters", "CMSk-TYPE": "count-min sketches", "TopK-TYPE": "top-k lists",
	"TDIS-TYPE": "t-digests",
}

// ID returns the ID of a type in one of its encodings.
func ID(name string, encoding uint64) (id uint64) {
	for i := range len(name) {
		id = id<<6 | uint64(strings.IndexByte(letters, name[i]))
	}
	return id<<encodingBits | encoding
}

// Split is the inverse of ID.
func Split(id uint64) (name string, encoding uint64) {
	var text [9]byte
	for i := range text {
		text[i] = letters[id>>(58-6*i)&63]
	}
	return string(text[:]), id & (1<<encodingBits - 1)
}

// AppendStart appends the first bytes of a module's value.
func AppendStart(dst []byte, name string, encoding uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, valueStart...), ID(name, encoding))
}

// TypeOf returns the name of a value's type, or "" if the value does not start as AppendStart writes it.
func TypeOf(value []byte) (name string) {
	if id, found := bytes.CutPrefix(value, []byte(valueStart)); found && len(id) >= 8 {
		name, _ = Split(binary.BigEndian.Uint64(id))
	}
	return name
}
