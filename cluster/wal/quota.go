package wal

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
)

// Quota is an FS that limits the total size of its files. It is used in tests, and for data directories that share a
// disk. It counts bytes, not blocks, and is safe for concurrent use.
type Quota struct {
	FS
	mu    sync.Mutex
	max   int64             // 0: no limit
	sizes map[string]*int64 // file sizes by name; open files share these counters
	used  int64
}

// NewQuota wraps fs with a limit of the given number of bytes. The files that are already in dir count against the
// limit. It creates dir if necessary.
func NewQuota(fs FS, dir string, bytes int64) (*Quota, error) {
	q := &Quota{FS: fs, max: bytes, sizes: map[string]*int64{}}
	if err := fs.MkdirAll(dir); err != nil {
		return nil, err
	}
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}

	// Opening a file through q adds the file's size to the usage.
	for _, name := range names {
		f, err := q.OpenRead(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		if err := f.Close(); err != nil {
			return nil, err
		}
	}
	return q, nil
}

// SetMax changes the quota. 0: no limit.
func (q *Quota) SetMax(bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.max = bytes
}

// grow charges the quota for growing a file to the given size, or returns ErrNoSpace. f points to the file's recorded
// size.
func (q *Quota) grow(f *int64, size int64) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	more := size - *f
	if more <= 0 {
		return nil
	}
	if q.max > 0 && q.used+more > q.max {
		return fmt.Errorf("%w: %d bytes of the quota of %d are used, %d more are needed", ErrNoSpace, q.used, q.max, more)
	}
	q.used += more
	*f = size
	return nil
}

// set updates a file's recorded size and the total usage, without checking the limit.
func (q *Quota) set(f *int64, size int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.used += size - *f
	*f = size
}

// opened returns a function that wraps the result of opening the named file, so that the file counts against the
// quota.
func (q *Quota) opened(name string) func(File, error) (File, error) {
	return func(f File, err error) (File, error) {
		if err != nil {
			return nil, err
		}
		size, err := f.Size()
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
		q.mu.Lock()
		noted := q.sizes[name]
		if noted == nil {
			noted = new(int64)
			q.sizes[name] = noted
		}
		q.mu.Unlock()
		q.set(noted, size)
		return quotaFile{File: f, q: q, size: noted}, nil
	}
}

// Open implements FS.
func (q *Quota) Open(name string) (File, error) { return q.opened(name)(q.FS.Open(name)) }

// OpenRead implements FS.
func (q *Quota) OpenRead(name string) (File, error) { return q.opened(name)(q.FS.OpenRead(name)) }

// Create implements FS.
func (q *Quota) Create(name string) (File, error) { return q.opened(name)(q.FS.Create(name)) }

// Rename implements FS.
func (q *Quota) Rename(from, to string) error {
	if err := q.FS.Rename(from, to); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drop(to)
	q.sizes[to] = q.sizes[from]
	delete(q.sizes, from)
	return nil
}

// Remove implements FS.
func (q *Quota) Remove(name string) error {
	if err := q.FS.Remove(name); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drop(name)
	return nil
}

// drop removes the named file from the quota's accounting. REQUIRES: q.mu held.
func (q *Quota) drop(name string) {
	if size := q.sizes[name]; size != nil {
		q.used -= *size
		delete(q.sizes, name)
	}
}

// FreeBytes implements FS.
func (q *Quota) FreeBytes(dir string) (int64, error) {
	free, err := q.FS.FreeBytes(dir)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.max > 0 {
		free = min(free, max(0, q.max-q.used))
	}
	return free, err
}

// quotaFile is an open file whose growth counts against a Quota.
type quotaFile struct {
	File
	q    *Quota
	size *int64 // guarded by q.mu
}

// WriteAt implements File.
func (f quotaFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.q.grow(f.size, off+int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

// Allocate implements Allocator.
func (f quotaFile) Allocate(from, to int64) error {
	if err := f.q.grow(f.size, to); err != nil {
		return err
	}
	err := Allocate(f.File, from, to)
	if errors.Is(err, errors.ErrUnsupported) {
		f.q.set(f.size, from)
	}
	return err
}

// Truncate implements File.
func (f quotaFile) Truncate(size int64) error {
	if err := f.q.grow(f.size, size); err != nil {
		return err
	}
	if err := f.File.Truncate(size); err != nil {
		return err
	}
	f.q.set(f.size, size)
	return nil
}
