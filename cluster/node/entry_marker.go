package node

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
)

// entryMarker is a file that holds the index of the log entry being applied. If the process is killed, for example for
// lack of memory, the next process can report which entry was running. The file is not synced, because it is only a
// diagnostic and need not survive a power failure. The zero value has no file. The format, with sizes in bytes, is:
//
//	version 1 | index 8, or 0 for none | CRC-32 of the preceding bytes 4
type entryMarker struct {
	path  string
	log   *slog.Logger
	file  *os.File // opened by the first write
	index uint64   // the entry index that this process last wrote to the file
}

const (
	markerName    = "applying"
	markerVersion = 1
	markerBytes   = 13
)

func newEntryMarker(dir string, log *slog.Logger) entryMarker {
	return entryMarker{path: filepath.Join(dir, markerName), log: log}
}

func encodeMarker(index uint64) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{markerVersion}, index)
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// read returns the index of the entry that the previous process was applying when it died. It returns 0 if there was
// none, or if the file is invalid, as it can be after a power loss.
func (m *entryMarker) read() uint64 {
	if m.path == "" {
		return 0
	}
	b, err := os.ReadFile(m.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.log.Debug("cannot read which entry the previous process was applying", "error", err)
	}
	if len(b) != markerBytes {
		return 0
	}
	if index := binary.LittleEndian.Uint64(b[1:]); string(b) == string(encodeMarker(index)) {
		return index
	}
	return 0
}

// set records the index of the entry that is being applied, or 0 for none. A write error, as on a full disk, is only
// logged at debug level: it must not stop the node, and writes to the Raft log report the same problem.
func (m *entryMarker) set(index uint64) {
	if m.path == "" || index == m.index {
		return
	}
	m.index = index
	var err error
	if m.file == nil {
		m.file, err = os.OpenFile(m.path, os.O_WRONLY|os.O_CREATE, 0o600)
	}
	if err == nil {
		_, err = m.file.WriteAt(encodeMarker(index), 0)
	}
	if err != nil {
		m.log.Debug("cannot record which entry is being applied", "error", err)
	}
}

// close closes the file. Later calls of set do nothing.
func (m *entryMarker) close() {
	if m.file != nil {
		if err := m.file.Close(); err != nil {
			m.log.Debug("cannot record which entry is being applied", "error", err)
		}
	}
	*m = entryMarker{}
}
