package value

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/vectors/hnsw"
)

// RDBWriter writes an RDB file. The caller adds the auxiliary fields and function libraries first, and then the keys
// of each database.
type RDBWriter struct {
	// ForFoxtail means that only Foxtail will read the file. Vector sets are then written without the HNSW graph that
	// Redis needs, which is slow to build.
	ForFoxtail bool
	// ShortBackLens encodes the trailing lengths in stream listpacks as Redis 8.8 and Valkey 9.1 expect
	// (rdb_backlen.go).
	ShortBackLens bool

	w       io.Writer
	buf     []byte
	sum     uint64 // checksum of the bytes flushed so far
	written int64
	err     error
	valkey  bool
	version uint16

	value     []byte  // reusable buffer for encoding values
	key       []byte  // the key that is being written
	isBegun   bool    // the current key's type byte and name have been written
	takePiece flusher // the method value f.piece, created once so that Key does not allocate

	silentSteps int // work done on vector graphs since graphFor last wrote a keepalive field
}

const rdbWriteBytes = 256 << 10

// NewRDBWriter starts an RDB file. version must be the highest result of RDBVersion for the values to be written.
// valkey selects Valkey's format, which differs from Redis' in the versions that support field deadlines.
func NewRDBWriter(w io.Writer, version uint16, valkey bool) *RDBWriter {
	f := &RDBWriter{w: w, buf: fmt.Appendf(nil, "REDIS%04d", version), version: version}
	f.takePiece = f.piece
	if valkey && version >= rdbVersion74 {
		f.buf, f.valkey = fmt.Appendf(nil, "VALKEY%03d", rdbVersionValkey), true
	}
	return f
}

// Note writes an auxiliary (AUX) field, a name and value that describe the file.
func (f *RDBWriter) Note(name, value string) {
	f.buf = appendRDBString(appendRDBString(append(f.buf, rdbInfo), stringBytes(name)), stringBytes(value))
}

// Function adds the code of a library.
func (f *RDBWriter) Function(code string) {
	f.buf = appendRDBRaw(append(f.buf, rdbFunction), stringBytes(code))
	f.flush(rdbWriteBytes)
}

// DB starts the section of database db, and declares its number of keys.
func (f *RDBWriter) DB(db, keys int) {
	f.buf = appendRDBLen(append(f.buf, rdbDB), db)
	f.buf = appendRDBLen(appendRDBLen(append(f.buf, rdbSizes), keys), 0)
}

// Key writes a key and its value to the current database. It returns false if this or an earlier write has failed.
func (f *RDBWriter) Key(rec keyspace.Record) bool {
	var graph *hnsw.Graph
	vectorSet, isVectorSet := rec.Object().(*VectorSet)
	if isVectorSet {
		graph = f.graphFor(vectorSet)
		if f.err != nil {
			return false
		}
	}

	// A blessed key is exempt from eviction. A format without an opcode for that gets an auxiliary field instead.
	hasOpcode := f.version >= rdbVersion812 && !f.valkey
	if rec.Blessed() && !hasOpcode {
		f.Note(rdbNoteNoEvict, "1")
	}
	if ms, has := rec.DeadlineMs(); has {
		f.buf = binary.LittleEndian.AppendUint64(append(f.buf, rdbUntilMs), uint64(ms))
	}
	if rec.Blessed() && hasOpcode {
		f.buf = append(f.buf, rdbNoEvict)
	}

	if f.valkey && RDBVersion(rec) == rdbVersion812 {
		f.err = fmt.Errorf("members of the set %.64q have expiry times, which Valkey does not support", rec.Key())
		return false
	}

	out := rdbOutput{flush: f.takePiece, avoidsTwoBackLens: true, shortBackLens: f.ShortBackLens}
	last := []byte(nil)
	// f.piece inserts f.key after the type byte of the value's first piece.
	f.key, f.isBegun = rec.Key(), false
	if t, ok := rec.Object().(*timedValue); ok && f.valkey && TypeOf(rec) == TypeHash {
		last = appendRDBValkeyHash(f.value[:0], hashOf(t, nil), out)
	} else if s, ok := rec.Object().(*Stream); ok && f.version >= RDBVersion72 {
		last = appendRDBStreamAs(f.value[:0], s, rdbWholeStreamKind(s), out)
	} else if isVectorSet {
		last = appendRDBVectorSet(f.value[:0], vectorSet, graph, out)
	} else {
		last = appendRDBValue(f.value[:0], rec, out)
	}

	f.value = f.piece(last)
	return f.err == nil
}

// piece writes the next chunk of an encoded value, and returns the emptied buffer. In the first chunk it inserts the
// key after the type byte, as the file format requires.
func (f *RDBWriter) piece(p []byte) []byte {
	rest := p
	if !f.isBegun {
		f.buf = appendRDBRaw(append(f.buf, p[0]), f.key)
		rest = p[1:]
		f.isBegun = true
	}
	for len(rest) > 0 && f.err == nil {
		n := min(len(rest), pieceBytes)
		f.buf, rest = append(f.buf, rest[:n]...), rest[n:]
		f.flush(rdbWriteBytes)
	}
	return p[:0]
}

// flush writes out the buffer if it holds at least the given number of bytes.
func (f *RDBWriter) flush(least int) {
	if len(f.buf) < least || f.err != nil {
		return
	}
	f.sum = continueChecksum(f.sum, f.buf)
	n, err := f.w.Write(f.buf)
	f.written, f.err = f.written+int64(n), err
	if f.buf = f.buf[:0]; cap(f.buf) > 2*rdbWriteBytes {
		f.buf = nil
	}
}

// End writes the end marker and the checksum, and returns the size of the file in bytes.
func (f *RDBWriter) End() (int64, error) {
	f.buf = append(f.buf, rdbEnd)
	f.flush(0)
	if f.err != nil {
		return f.written, f.err
	}
	n, err := f.w.Write(binary.LittleEndian.AppendUint64(nil, f.sum))
	return f.written + int64(n), err
}
