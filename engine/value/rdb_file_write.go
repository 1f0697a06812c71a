package value

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/vectors/hnsw"
)

// RDBWriter writes an RDB file, as RDBFile reads it: first notes and function libraries, then for each
// database its keys.
type RDBWriter struct {
	// ForFoxtail says that no Redis reads the file. Vector sets then go without links, which take long to choose.
	ForFoxtail bool
	// ShortBackLens writes streams for Redis 8.8 and Valkey 9.1 (rdb_backlen.go).
	ShortBackLens bool

	w       io.Writer
	buf     []byte
	sum     uint64 // of what has left buf
	written int64
	err     error
	valkey  bool
	version uint16

	value     []byte  // a buffer for pieces
	key       []byte  // that is being written
	isBegun   bool    // key is in the file
	takePiece flusher // piece, bound once so that Key does not allocate

	silentSteps int // since the last note of graphFor
}

const rdbWriteBytes = 256 << 10

// NewRDBWriter begins a file of a version, which must be the highest that RDBVersion returns for its values. Where it
// is one with fields that expire, Valkey needs another file than Redis.
func NewRDBWriter(w io.Writer, version uint16, valkey bool) *RDBWriter {
	f := &RDBWriter{w: w, buf: fmt.Appendf(nil, "REDIS%04d", version), version: version}
	if f.takePiece = f.piece; valkey && version >= rdbVersion74 {
		f.buf, f.valkey = fmt.Appendf(nil, "VALKEY%03d", rdbVersionValkey), true
	}
	return f
}

// Note adds a name with a value about the file.
func (f *RDBWriter) Note(name, value string) {
	f.buf = appendRDBString(appendRDBString(append(f.buf, rdbInfo), stringBytes(name)), stringBytes(value))
}

// Function adds the code of a library.
func (f *RDBWriter) Function(code string) {
	f.buf = appendRDBRaw(append(f.buf, rdbFunction), stringBytes(code))
	f.flush(rdbWriteBytes)
}

// DB begins a database with so many keys.
func (f *RDBWriter) DB(db, keys int) {
	f.buf = appendRDBLen(append(f.buf, rdbDB), db)
	f.buf = appendRDBLen(appendRDBLen(append(f.buf, rdbSizes), keys), 0)
}

// Key adds a key of the database, and reports whether all was written so far.
func (f *RDBWriter) Key(rec keyspace.Record) bool {
	var graph *hnsw.Graph
	vectorSet, isVectorSet := rec.Object().(*VectorSet)
	if isVectorSet {
		if graph = f.graphFor(vectorSet); f.err != nil {
			return false
		}
	}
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
	out, last := rdbOutput{flush: f.takePiece, avoidsTwoBackLens: true, shortBackLens: f.ShortBackLens}, []byte(nil)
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

// piece writes the next piece of a value. The key stands behind the first byte of the value.
func (f *RDBWriter) piece(p []byte) []byte {
	rest := p
	if !f.isBegun {
		f.buf, rest, f.isBegun = appendRDBRaw(append(f.buf, p[0]), f.key), p[1:], true
	}
	for len(rest) > 0 && f.err == nil {
		n := min(len(rest), pieceBytes)
		f.buf, rest = append(f.buf, rest[:n]...), rest[n:]
		f.flush(rdbWriteBytes)
	}
	return p[:0]
}

// flush writes what is in the buffer if that is at least so much.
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

// End writes the end of the file with its checksum, and returns how long it is.
func (f *RDBWriter) End() (int64, error) {
	f.buf = append(f.buf, rdbEnd)
	f.flush(0)
	if f.err != nil {
		return f.written, f.err
	}
	n, err := f.w.Write(binary.LittleEndian.AppendUint64(nil, f.sum))
	return f.written + int64(n), err
}
