package node

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// openFiles is a wal.FS that tracks its open files, so that they can be closed when an embedded node stops. A node
// that stops during a snapshot transfer relies on process exit to close the files, but an embedded node's process
// keeps running. It is safe for concurrent use.
type openFiles struct {
	wal.FS
	mu   sync.Mutex
	open map[*openFile]struct{}
}

type openFile struct {
	wal.File
	of *openFiles
}

// Open implements wal.FS by opening the file and adding it to the set of open files.
func (d *openFiles) Open(name string) (wal.File, error) { return d.note(d.FS.Open(name)) }

// OpenRead implements wal.FS by opening the file read-only and adding it to the set of open files.
func (d *openFiles) OpenRead(name string) (wal.File, error) { return d.note(d.FS.OpenRead(name)) }

// Create implements wal.FS by creating the file and adding it to the set of open files.
func (d *openFiles) Create(name string) (wal.File, error) { return d.note(d.FS.Create(name)) }

func (d *openFiles) note(file wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	f := &openFile{file, d}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[f] = struct{}{}
	return f, nil
}

// Close implements wal.File by removing the file from the set of open files and closing it.
func (f *openFile) Close() error {
	f.of.mu.Lock()
	delete(f.of.open, f)
	f.of.mu.Unlock()
	return f.File.Close()
}

// Allocate implements wal.Allocator by preallocating the byte range in the wrapped file.
func (f *openFile) Allocate(from, to int64) error { return wal.Allocate(f.File, from, to) }

// close closes the files that are still open.
func (d *openFiles) close() (err error) {
	d.mu.Lock()
	left := slices.Collect(maps.Keys(d.open))
	d.mu.Unlock()
	for _, f := range left {
		err = errors.Join(err, f.Close())
	}
	return err
}
