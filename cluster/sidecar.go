package cluster

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A note is a small checksummed JSON file in the data directory, such as the member list. Its layout, with sizes in
// bytes, is:
//
//	magic 16 | version 1 | CRC-32C of the rest 4 | JSON
const (
	noteVersion = 1
	noteMax     = 1 << 20
)

// writeNote atomically and durably replaces the named file with note, encoded as JSON. The file starts with magic, a
// version and a checksum, which readNote verifies.
func writeNote(disk wal.FS, name, magic string, note any) error {
	dir := filepath.Dir(name)
	body, err := json.Marshal(note)
	if err != nil {
		return err
	}
	b := append([]byte(magic), noteVersion)
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(body, crcTable))
	b = append(b, body...)
	if err := disk.MkdirAll(dir); err != nil {
		return err
	}
	f, err := disk.Create(name + ".tmp")
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err == nil {
		err = f.Sync()
	}
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	if err == nil {
		err = disk.Rename(name+".tmp", name)
	}
	if err == nil {
		err = disk.SyncDir(dir)
	}
	return err
}

// readNote reads a file that writeNote has written, verifies its magic string and its checksum, and decodes its JSON
// into note.
func readNote(disk wal.FS, name, magic string, note any) error {
	f, err := disk.OpenRead(name)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size > noteMax {
		return fmt.Errorf("corrupted: the size of %d bytes is too large", size)
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil {
		return err
	}
	return parseNote(b, magic, note)
}

func parseNote(b []byte, magic string, note any) error {
	header := len(magic) + 1 + 4
	if len(b) < header || string(b[:len(magic)]) != magic {
		return errors.New("corrupted: the header is invalid")
	}
	if v := b[len(magic)]; v != noteVersion {
		return fmt.Errorf("version %d requires a newer version of Foxtail", v)
	}
	if crc32.Checksum(b[header:], crcTable) != binary.LittleEndian.Uint32(b[header-4:]) {
		return errors.New("corrupted: the checksum does not match")
	}
	return json.Unmarshal(b[header:], note)
}
