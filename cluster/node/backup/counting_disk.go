package backup

import (
	"context"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/cli/progress"
)

// CountingDisk returns the real file system. The bytes that are written to new files, or read from read-only files,
// count as work of the current step.
func CountingDisk(ctx context.Context) wal.FS {
	if !progress.IsShown(ctx) {
		return wal.OS
	}
	return countingDisk{wal.OS, ctx}
}

type countingDisk struct {
	wal.FS
	ctx context.Context
}

// OpenRead implements wal.FS.
func (d countingDisk) OpenRead(name string) (wal.File, error) { return d.counted(d.FS.OpenRead(name)) }

// Create implements wal.FS.
func (d countingDisk) Create(name string) (wal.File, error) { return d.counted(d.FS.Create(name)) }

func (d countingDisk) counted(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return countingFile{f, d.ctx}, nil
}

type countingFile struct {
	wal.File
	ctx context.Context
}

// ReadAt implements wal.File.
func (f countingFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	progress.Add(f.ctx, n)
	return n, err
}

// WriteAt implements wal.File.
func (f countingFile) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(p, offset)
	progress.Add(f.ctx, n)
	return n, err
}
