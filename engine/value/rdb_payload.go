package value

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// EachPayloadPiece calls do with consecutive pieces of the payload that DUMP returns for a value, so that no buffer has
// to hold all of the payload. A piece is valid during the call only. Calls for the same value give the same bytes.
func EachPayloadPiece(rec keyspace.Record, do func(piece []byte)) {
	version := uint16(RDBVersionMin)
	sum := uint64(0)
	isBegun := false
	out := rdbOutput{avoidsTwoBackLens: true, flush: func(piece []byte) []byte {
		if len(piece) > 0 && !isBegun {
			// The payload's first byte is the RDB type, which determines the version in the footer.
			version, isBegun = rdbVersionOf(piece[0]), true
		}
		sum = continueChecksum(sum, piece)
		do(piece)
		return piece[:0]
	}}

	if s, isStream := rec.Object().(*Stream); isStream {
		out.flush(appendRDBStreamAs(nil, s, rdbWholeStreamKind(s), out))
	} else {
		out.flush(appendRDBValue(nil, rec, out))
	}

	footer := binary.LittleEndian.AppendUint16(nil, version)
	do(binary.LittleEndian.AppendUint64(footer, continueChecksum(sum, footer)))
}
