package wal

import "io"

// FS is the file system interface of the log and the snapshot store. OS is the real file system, and MemFS is an
// in-memory implementation that simulates crashes and failures. Names are paths built with filepath.Join.
//
// An error that means "the disk is full" must match errors.Is(err, ErrNoSpace);
// a missing file must match errors.Is(err, fs.ErrNotExist).
type FS interface {
	// MkdirAll makes a directory and its parents, durably.
	MkdirAll(dir string) error
	// List returns the names (not paths) of a directory's files, sorted.
	List(dir string) ([]string, error)
	// Open opens an existing file for reading and writing.
	Open(name string) (File, error)
	// OpenRead opens an existing file for reading only.
	OpenRead(name string) (File, error)
	// Create makes an empty file, or empties an existing one.
	Create(name string) (File, error)
	Rename(from, to string) error
	Remove(name string) error
	// SyncDir makes the creations, renames and removals in a directory durable.
	SyncDir(dir string) error
	// Lock claims a directory for this process until the Closer is closed or
	// the process ends. A directory in use gives a *LockedError.
	Lock(dir string) (io.Closer, error)
	// LockFile claims an existing file in the same way. The claim follows the file through a Rename, and prevents no
	// access. A claimed file gives ErrFileLocked.
	LockFile(name string) (io.Closer, error)
	// FreeBytes returns the number of bytes that an unprivileged process can still write in dir.
	FreeBytes(dir string) (int64, error)
}

// File is an open file of an FS. Sync makes its contents and size durable
// (fdatasync), not its name.
type File interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
	Truncate(size int64) error
	Size() (int64, error)
	Close() error
}
