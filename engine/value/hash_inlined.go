package value

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/internal/room"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// inlinedHash is how a key stores a short flat table (fieldtable_flat.go) whose fields have never had deadlines. Such
// hashes are typically sessions, and a cache holds millions. As bytes in the keyspace's arena (keyspace.Inlined), they
// leave nothing for the garbage collector to scan. The bytes are
//
//	head of keyspace.AppendInlinedHead | count 1 | length of the fields and values 2 | entries of the table | seed 32
//
// The seed makes the value self-contained, because a reader has no Config, and a key keeps its order when it moves to
// an engine with another seed.
//
// Replies, snapshots and accounted memory are those of the table, so replicas may differ in which hashes are inlined.
// They do: a large table that has shrunk stays an object until it is loaded from a snapshot.
type inlinedHash []byte

const (
	inlinedCountAt   = keyspace.InlinedHeadBytes
	inlinedEntriesAt = inlinedCountAt + 3
	seedBytes        = 32

	// inlinedBytesMax limits the total length of the fields and values. A write copies the whole inlined hash, which
	// for a longer hash takes more time than reaching an object.
	inlinedBytesMax = 1024
)

// isInlined reports whether a value with this encoding is an inlinedHash. No other type is inlined.
func isInlined(encoding uint8) bool { return encoding&keyspace.Inlined != 0 }

func (t *fieldTable) canInline() bool {
	return t.isFlat() && t.fitsFlat() && t.bytes <= inlinedBytesMax
}

// appendInlinedHead appends the part of an inlinedHash that comes before the entries of t.
func (t *fieldTable) appendInlinedHead(dst []byte) []byte {
	dst = keyspace.AppendInlinedHead(dst, t.Bytes(), t.Footprint())
	return binary.LittleEndian.AppendUint16(append(dst, byte(t.count)), uint16(t.bytes))
}

func (b inlinedHash) len() int { return int(b[inlinedCountAt]) }

func (b inlinedHash) entries() []byte { return b[inlinedEntriesAt : len(b)-seedBytes] }

func (b inlinedHash) seed() [4]uint64 {
	d := decoderIn(b[len(b)-seedBytes:])
	return d.seedWords()
}

// view makes t a read-only table of the entries of b, and returns t. The table has no seed, because a pointer to the
// seed would cost an allocation.
func (b inlinedHash) view(t *fieldTable) *fieldTable {
	t.flat = room.SmallOf(b.entries())
	t.count = b.len()
	t.bytes = int(binary.LittleEndian.Uint16(b[inlinedCountAt+1:]))
	return t
}

// openInlined returns a staged table with a copy of the entries of b.
func (w *Workspace) openInlined(b inlinedHash) *fieldTable {
	t := b.view(w.newTable())
	w.staged = append(w.staged, t.flat.Bytes()...)
	t.flat = room.SmallOf(w.staged)
	if seed := b.seed(); seed != *t.seed {
		t.seed = sharedSeed(seed)
	}
	return t
}

// inline returns the inlined form of a flat table, in the buffer of Workspace.Copy.
func (w *Workspace) inline(t *fieldTable) inlinedHash {
	b := appendSeed(append(t.appendInlinedHead(w.Copy(nil)), t.flat.Bytes()...), t.seed)
	w.Keep(b)
	return b
}

// EncodeInlined appends the snapshot encoding of the object that an inlined value (keyspace.Inlined) stands for.
func EncodeInlined(dst, inlined []byte) []byte {
	b := inlinedHash(inlined)
	seed := b.seed()
	return b.view(new(fieldTable)).encodeFlat(appendSeed(append(dst, codecVersion), &seed))
}

// DecodeInlined converts the snapshot encoding of an object to an inlined value (keyspace.Inlined), in the memory of
// buf. It returns false if the object cannot be inlined or is malformed. Codec.Decode then gives the result.
func DecodeInlined(buf []byte, typ Type, encoded []byte) (inlined []byte, ok bool) {
	if typ != TypeHash {
		return buf, false
	}

	d := decoderIn(encoded)
	d.version()
	seed := d.seedWords()
	t := fieldTable{depth: d.Byte(), count: d.Count(2)}

	b := append(buf[:0], make([]byte, inlinedEntriesAt)...)
	var last []byte
	lastHash := uint32(0)
	for i := range t.count {
		field, value := d.Bytes(), d.Bytes()
		t.bytes += len(field) + len(value)
		if d.Failed || !t.canInline() {
			return b, false
		}

		hash := hashField(&seed, field)
		if i > 0 && !follows(hash, field, lastHash, last) {
			return b, false
		}
		// As in a flat table, each entry is preceded by the top byte of its hash.
		b = appendEntry(append(b, byte(hash>>24)), field, value)
		last, lastHash = field, hash
	}

	t.appendInlinedHead(b[:0]) // fills the room before the entries
	return appendSeed(b, &seed), t.count > 0 && d.done() == nil
}
