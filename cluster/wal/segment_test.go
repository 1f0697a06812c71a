package wal

import (
	"encoding/binary"
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

func replaceFile(t *testing.T, m *MemFS, name string, content []byte) {
	t.Helper()
	f, err := m.Create(name)
	must(t, err)
	_, err = f.WriteAt(content, 0)
	must(t, errors.Join(err, f.Close()))
}

func readFiles(t *testing.T, m *MemFS) map[string]string {
	t.Helper()
	names, err := m.List("d")
	must(t, err)
	files := map[string]string{}
	for _, name := range names {
		files[name] = string(readAll(t, m, filepath.Join("d", name)))
	}
	return files
}

// refusalOf returns the error of Open, and checks that Open has changed no file.
func refusalOf(t *testing.T, m *MemFS) error {
	t.Helper()
	before := readFiles(t, m)
	_, _, err := Open(m, "d", smallOptions())
	if !maps.Equal(readFiles(t, m), before) {
		t.Errorf("Open has changed the files, and returned %v", err)
	}
	return err
}

// The refusal must not look like damage, because the remedy for damage discards the files.
func TestSegmentOfANewerVersionIsRefusedAndKept(t *testing.T) {
	original := NewMemFS()
	l, _ := smallLog(t, original, false)
	must(t, l.Close())

	for _, s := range l.segs {
		m := original.Clone()
		b := readAll(t, m, s.name)
		binary.LittleEndian.PutUint32(b[8:], segmentVersion+1)
		binary.LittleEndian.PutUint32(b[12:], 0)
		binary.LittleEndian.PutUint32(b[12:], payloadCRC(b[:segmentHeader]))
		replaceFile(t, m, s.name, b)

		err := refusalOf(t, m)
		want := VersionError{File: s.name, Got: segmentVersion + 1, Want: segmentVersion}
		if got, ok := errors.AsType[*VersionError](err); !ok || *got != want || IsDamage(err) {
			t.Errorf("got %v, want %v", err, &want)
		}
	}
}

// Two copies of a directory have the same log ID. Their entries differ only in the data here, so their checkpoints
// agree too, and only the seal can tell that a segment continues the other copy.
func TestSegmentFromACopyOfTheLogIsReportedAsCorruption(t *testing.T) {
	opt := smallOptions()
	own := NewMemFS()
	l, _, err := Open(own, "d", opt)
	must(t, err)
	must(t, l.Close())
	other := own.Clone()

	continueWith := func(m *MemFS, letter string) {
		l, _, err := Open(m, "d", opt)
		must(t, err)
		for i := uint64(1); len(l.segs) < 2; i++ {
			must(t, appendSynced(l, i, strings.Repeat(letter, 200)))
		}
		must(t, l.Close())
	}
	continueWith(own, "a")
	continueWith(other, "b")
	successor := filepath.Join("d", segmentName(2))
	replaceFile(t, own, successor, readAll(t, other, successor))

	err = refusalOf(t, own)
	if damage, ok := errors.AsType[*DamageError](err); !ok || damage.File != successor {
		t.Errorf("got %v, want damage in %s", err, successor)
	}
}
