package core

import (
	"bytes"
	"strconv"
)

// Some state belongs to a database and is none of its keys. When the database moves to another shard, or a part of
// database 0 does, its keys come by the feed's commands. Its metadata comes in one go, just before the mark that says
// that it has left: after that, nothing changes it. As other replicas must take no notice, it is in PINGs, as the
// mark is.

// dbMetadata is one kind of state that belongs to a database and moves with the database, such as its locks.
type dbMetadata interface {
	// pack calls yield with all that belongs to a database or part, in pieces that can be unpacked on their own.
	pack(number int, yield func(piece []byte))
	// unpack takes over a piece, for a database or part that moves here. It may come twice.
	unpack(number int, d *payload)
	// drop forgets what belongs to a database or part that is elsewhere.
	drop(number int)
}

// packedMax is the size up to which a piece is filled.
const packedMax = 64 << 10

const packedPrefix = "has "

// packMetadata adds to the feed what the shard must get that the database has left for.
func (m *shardMoves) packMetadata(move uint64, number int) {
	for kind, b := range m.metadata {
		b.pack(number, func(piece []byte) {
			text := strconv.AppendUint([]byte(packedPrefix), move, 10)
			m.feed.append("PING", append(append(text, ' ', byte(kind)), piece...))
		})
	}
}

// ReadBelongings returns the packed database metadata, such as locks, that a command in the stream of a move carries.
func ReadBelongings(args [][]byte, move uint64) (packed []byte, ok bool) {
	if move == 0 || len(args) != 2 || !EqualFold(args[0], "ping") {
		return nil, false
	}
	return bytes.CutPrefix(args[1], strconv.AppendUint([]byte(packedPrefix), move, 10))
}

// Unpack adds the operation that takes over what ReadBelongings has returned.
func (b *BatchWriter) Unpack(move uint64, db int, packed []byte) {
	b.move(moveUnpack, move, db)
	b.bytes(packed)
}

func (m *shardMoves) unpack(number int, packed []byte) {
	all := m.metadata
	if len(packed) < 2 || int(packed[1]) >= len(all) {
		m.entry.reader.fail("metadata of a database")
		return
	}
	d := payloadOf(packed[2:])
	for d.more() {
		all[packed[1]].unpack(number, d)
	}
	if d.b.err != nil {
		m.entry.reader.fail(d.b.err.Error())
	}
}
