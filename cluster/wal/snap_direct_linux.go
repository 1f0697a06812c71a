package wal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// directFile is a new snapshot file whose aligned pieces bypass the page cache. Sync covers both descriptors, since
// fdatasync concerns the file.
type directFile struct {
	File
	name    string
	direct  *os.File // O_DIRECT descriptor, opened by the first aligned write
	refused bool     // the file system has no O_DIRECT
}

// bypassCache wraps a newly created snapshot file so that its aligned writes use O_DIRECT. It returns other files
// unchanged.
func bypassCache(f File, name string) File {
	if !strings.HasPrefix(filepath.Base(name), "snap-") {
		return f
	}
	return &directFile{File: f, name: name}
}

func (f *directFile) WriteAt(p []byte, off int64) (n int, err error) {
	isAlignedPiece := len(p) == directPiece && off%directAlign == 0
	if f.refused || !isAlignedPiece || misalignment(p) != 0 {
		return f.File.WriteAt(p, off)
	}

	if f.direct == nil {
		f.direct, err = os.OpenFile(f.name, os.O_WRONLY|syscall.O_DIRECT, 0)
	}
	if err == nil {
		if n, err = f.direct.WriteAt(p, off); !errors.Is(err, syscall.EINVAL) {
			return n, noSpace(err)
		}
	}

	f.refused = true
	return f.File.WriteAt(p, off)
}

func (f *directFile) Close() error {
	if f.direct == nil {
		return f.File.Close()
	}
	return errors.Join(f.direct.Close(), f.File.Close())
}
