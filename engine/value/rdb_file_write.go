package value

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"io"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/vectors/hnsw"
)

// RDBWriter writes an RDB file, as RDBFile reads it: first notes and function libraries, then for each
// database its keys.
type RDBWriter struct {
	// ForFoxtail says that no Redis reads the file. Vector sets then go without links, which take long to choose.
	ForFoxtail bool

	w       io.Writer
	buf     []byte
	sum     uint64 // of what has left buf
	written int64
	err     error
	value   []byte
	valkey  bool
	version uint16

	silentSteps int // since the last note of graphFor
}

const rdbWriteBytes = 256 << 10

// NewRDBWriter begins a file of a version, which must be the highest that RDBVersion returns for its values. Where it
// is one with fields that expire, Valkey needs another file than Redis.
func NewRDBWriter(w io.Writer, version uint16, valkey bool) *RDBWriter {
	if valkey && version >= rdbVersion74 {
		return &RDBWriter{w: w, buf: fmt.Appendf(nil, "VALKEY%03d", rdbVersionValkey), valkey: true, version: version}
	}
	return &RDBWriter{w: w, buf: fmt.Appendf(nil, "REDIS%04d", version), version: version}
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
	if t, ok := rec.Object().(*timedValue); ok && f.valkey && TypeOf(rec) == TypeHash {
		f.value = appendRDBValkeyHash(f.value[:0], hashOf(t, nil))
	} else if s, ok := rec.Object().(*Stream); ok && f.version >= RDBVersion72 {
		f.value = appendRDBStreamAs(f.value[:0], s, rdbWholeStreamKind(s), nil)
	} else if isVectorSet {
		f.value = appendRDBVectorSet(f.value[:0], vectorSet, graph, nil)
	} else {
		f.value = AppendRDBValue(f.value[:0], rec)
	}
	f.buf = appendRDBRaw(append(f.buf, f.value[0]), rec.Key())
	f.buf = append(f.buf, f.value[1:]...)
	if cap(f.value) > rdbWriteBytes {
		f.value = nil
	}
	f.flush(rdbWriteBytes)
	return f.err == nil
}

// flush writes what is in the buffer if that is at least so much.
func (f *RDBWriter) flush(least int) {
	if len(f.buf) < least || f.err != nil {
		return
	}
	f.sum = ^crc64.Update(^f.sum, rdbTable, f.buf)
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
