package resp

import "github.com/laurocaetano/foxtail/resp/internal/peerrecord"

// record is a struct that nodes send in their answers to each other's queries. Package peerrecord has the format.
type record interface {
	// values returns pointers to the fields, in the order of the record.
	values() []any
}

func encodeRecord(r record) string { return peerrecord.Encode(r.values()) }

// decodeRecord reports whether a text is a valid record for r. If the text is not, r may be partly filled.
func decodeRecord(text string, r record) bool { return peerrecord.Decode(text, r.values()) }
