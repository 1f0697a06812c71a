package core

import (
	"bytes"
	"strconv"
)

// A database has metadata besides its keys, such as lock tokens. When a database or a slot range moves to another
// shard, its keys travel as commands in the replication stream. The metadata is sent all at once, just before the
// marker that ends the move, because nothing changes the metadata after that. Like the marker, the metadata is wrapped
// in PING commands, so that ordinary replicas ignore it.

// dbMetadata is one kind of state that belongs to a database and moves with the database, such as its locks.
type dbMetadata interface {
	// pack encodes the metadata of a database or slot range, and passes it to yield in chunks that can be unpacked
	// independently.
	pack(number int, yield func(piece []byte))
	// unpack imports a chunk of metadata for a database or slot range that is moving to this shard. The same chunk may
	// arrive twice.
	unpack(number int, d *payload)
	// drop discards the metadata of a database or slot range that another shard owns.
	drop(number int)
}

// packedMax is the target size in bytes of one chunk of database metadata.
const packedMax = 64 << 10

const packedPrefix = "has "

// packMetadata appends the metadata of a moving database to the replication stream, for the destination shard.
func (m *shardMoves) packMetadata(move uint64, number int) {
	for kind, b := range m.metadata {
		b.pack(number, func(piece []byte) {
			text := strconv.AppendUint([]byte(packedPrefix), move, 10)
			m.feed.append("PING", append(append(text, ' ', byte(kind)), piece...))
		})
	}
}

// ReadBelongings extracts encoded database metadata, such as lock tokens, from a command in the replication stream. ok
// is false unless the command carries metadata for the given shard move.
func ReadBelongings(args [][]byte, move uint64) (packed []byte, ok bool) {
	if move == 0 || len(args) != 2 || !EqualFold(args[0], "ping") {
		return nil, false
	}
	// Concurrent database moves share the replication stream. Requiring a space after the move's number prevents move
	// 2 from taking the data of move 23.
	packed, ok = bytes.CutPrefix(args[1], strconv.AppendUint([]byte(packedPrefix), move, 10))
	return packed, ok && bytes.HasPrefix(packed, []byte(" "))
}

// Unpack adds an operation that imports the metadata of a database that is moving to this shard. packed is a result of
// ReadBelongings.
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
