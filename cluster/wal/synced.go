package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// The file syncedName states how far the log was durable (W9). A log that has lost its end looks like a log whose last
// append was interrupted, so that statement must be outside the segments.
//
//	 0  version  u32
//	 4  crc      u32  of the rest
//	 8  log      u64
//	16  sequence u64  of the segment
//	24  offset   u64
//	32  term     u64  the highest term of any group
//	40  lost     u32  1 from the discovery of a lost end until AcceptLostEnd
//	44  length   u32  of the note
//	48  note          see SetNote
//
// The file is overwritten after each sync of the log, and is not synced itself. It may therefore be out of date,
// invalid or missing after a power loss, on a full disk or after an older version has run, but it never states too
// much.
const (
	syncedName     = "synced"
	syncedVersion  = 1
	syncedHeader   = 48
	syncedBytesMax = 64 << 10
)

// position is a place in the log.
type position struct {
	seq    uint64
	offset int64
}

func (p position) isBefore(o position) bool {
	return p.seq < o.seq || p.seq == o.seq && p.offset < o.offset
}

// end returns the position after the last record.
func (l *Log) end() position { return position{l.active().seq, l.active().used} }

// syncedState holds the contents of the file.
type syncedState struct {
	log    uint64
	end    position
	term   uint64
	isLost bool
	note   []byte
}

// encode returns the bytes of the file, and reuses the memory of b.
func (s *syncedState) encode(b []byte) []byte {
	lost := uint32(0)
	if s.isLost {
		lost = 1
	}

	le := binary.LittleEndian
	b = le.AppendUint32(b[:0], syncedVersion)
	// This placeholder becomes the checksum of all the bytes after it.
	b = le.AppendUint32(b, 0)
	b = le.AppendUint64(b, s.log)
	b = le.AppendUint64(b, s.end.seq)
	b = le.AppendUint64(b, uint64(s.end.offset))
	b = le.AppendUint64(b, s.term)
	b = le.AppendUint32(b, lost)
	b = le.AppendUint32(b, uint32(len(s.note)))
	b = append(b, s.note...)
	le.PutUint32(b[4:], payloadCRC(b[8:]))
	return b
}

// decodeSynced returns nil if b is invalid. The rest of an earlier, longer note may follow the valid bytes.
func decodeSynced(b []byte) *syncedState {
	// The header begins with the version and the checksum (offset 4), and ends with the note's length (offset 44).
	le := binary.LittleEndian
	if len(b) < syncedHeader || le.Uint32(b) != syncedVersion {
		return nil
	}
	size := syncedHeader + int64(le.Uint32(b[44:]))
	if size > int64(len(b)) || le.Uint32(b[4:]) != payloadCRC(b[8:size]) {
		return nil
	}

	return &syncedState{
		log:    le.Uint64(b[8:]),
		end:    position{le.Uint64(b[16:]), int64(le.Uint64(b[24:]))},
		term:   le.Uint64(b[32:]),
		isLost: le.Uint32(b[40:]) != 0,
		note:   bytes.Clone(b[syncedHeader:size]),
	}
}

// readSynced returns nil if the file in dir is missing, is invalid, or belongs to another user (see syncedFile.open).
func readSynced(disk FS, dir string) (*syncedState, error) {
	name := filepath.Join(dir, syncedName)
	f, err := disk.OpenRead(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	defer f.Close()

	b, err := io.ReadAll(io.NewSectionReader(f, 0, syncedBytesMax))
	if err != nil {
		return nil, fmt.Errorf("wal: read %s: %w", name, err)
	}
	return decodeSynced(b), nil
}

// WasUsed reports whether dir shows that a log was written there, even if all segments and snapshots are missing.
func WasUsed(disk FS, dir string) bool {
	state, err := readSynced(disk, dir)
	return err == nil && state != nil
}

// syncedFile writes the file. It is safe for concurrent use, so that the goroutine that has waited for a sync also
// waits for this write.
type syncedFile struct {
	fs   FS
	name string
	note atomic.Pointer[[]byte] // not guarded by mu, because SetNote must not wait for the disk

	mu       sync.Mutex
	state    syncedState
	file     File // nil while the disk is too full to create the file
	buf      []byte
	isClosed bool
}

// SetNote sets a few bytes that the next sync stores outside the segments, and reports whether the bytes have changed.
// If the log later loses its end, LostEnd.Note has these bytes. The caller must not modify them afterwards.
func (l *Log) SetNote(note []byte) (hasChanged bool) { return l.syncedFile.setNote(note) }

func (f *syncedFile) setNote(note []byte) (hasChanged bool) {
	old := f.note.Swap(&note)
	return old == nil || !bytes.Equal(*old, note)
}

// begin sets the state with which a log opens, and writes nothing.
func (f *syncedFile) begin(disk FS, dir string, state syncedState) {
	f.fs = disk
	f.name = filepath.Join(dir, syncedName)
	f.state = state
	f.setNote(state.note)
}

// advance states that the log is durable up to end. A full disk is no error, because the file may state too little.
func (f *syncedFile) advance(end position, term uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isClosed || end.isBefore(f.state.end) {
		return nil
	}

	f.state.end = end
	f.state.term = term
	if err := f.write(); !errors.Is(err, ErrNoSpace) {
		return err
	}
	return nil
}

// setLost durably states whether the log has lost its end, and how far the log was durable.
func (f *syncedFile) setLost(isLost bool, end position) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state.isLost = isLost
	f.state.end = end
	if err := f.write(); err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	if err := f.file.Sync(); err != nil {
		return &FatalError{Op: "sync", File: f.name, Err: err}
	}
	return nil
}

// write overwrites the file. REQUIRES: f.mu held.
func (f *syncedFile) write() error {
	if f.file == nil {
		file, err := f.open()
		if err != nil {
			return err
		}
		f.file = file
	}

	f.state.note = *f.note.Load()
	f.buf = f.state.encode(f.buf)
	_, err := f.file.WriteAt(f.buf, 0)
	return err
}

// open opens or creates the file. It replaces a file of another user, because even a dry run of foxtail recover as
// root creates the file, and the node must still start afterwards.
func (f *syncedFile) open() (File, error) {
	file, err := f.fs.Open(f.name)
	switch {
	case errors.Is(err, fs.ErrPermission):
		if err := f.fs.Remove(f.name); err != nil {
			return nil, err
		}
	case !errors.Is(err, fs.ErrNotExist):
		return file, err
	}
	return f.fs.Create(f.name)
}

func (f *syncedFile) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.isClosed = true
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}
