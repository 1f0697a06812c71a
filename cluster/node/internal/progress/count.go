package progress

import (
	"context"
	"io"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Reader returns a reader that counts the bytes of from as work of the current step.
func Reader(ctx context.Context, from io.Reader) io.Reader { return reader{ctx, from} }

type reader struct {
	ctx  context.Context
	from io.Reader
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	Add(r.ctx, n)
	return n, err
}

// Disk returns the real file system. The bytes that are written to new files, or read from read-only files, count as
// work of the current step.
func Disk(ctx context.Context) wal.FS {
	if lineOf(ctx) == nil {
		return wal.OS
	}
	return disk{wal.OS, ctx}
}

type disk struct {
	wal.FS
	ctx context.Context
}

// OpenRead implements wal.FS.
func (d disk) OpenRead(name string) (wal.File, error) { return d.counted(d.FS.OpenRead(name)) }

// Create implements wal.FS.
func (d disk) Create(name string) (wal.File, error) { return d.counted(d.FS.Create(name)) }

func (d disk) counted(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f, d.ctx}, nil
}

type file struct {
	wal.File
	ctx context.Context
}

// ReadAt implements wal.File.
func (f file) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	Add(f.ctx, n)
	return n, err
}

// WriteAt implements wal.File.
func (f file) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(p, offset)
	Add(f.ctx, n)
	return n, err
}
