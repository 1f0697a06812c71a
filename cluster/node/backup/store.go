package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Store keeps the files of backups. Its methods may be called at any time, by several processes.
type Store interface {
	List(ctx context.Context) ([]Stored, error)
	// Open reads a file from its beginning.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Write makes a file of what comes. It is there when all of it is, durably, and never a part of it.
	// size is -1 if it is unknown.
	Write(ctx context.Context, name string, from io.Reader, size int64) error
	Remove(ctx context.Context, name string) error
	// String names the store as users do.
	String() string
}

// Stored is a file in a Store.
type Stored struct {
	Name string
	Size int64
}

// openStore returns the store that a user names.
func openStore(name string) (Store, error) {
	if rest, ok := strings.CutPrefix(name, s3Scheme); ok {
		return openS3(rest)
	}
	if scheme, _, isURL := strings.Cut(name, "://"); isURL { // the rest may contain a password
		return nil, fmt.Errorf("%s://...: a backup is in a directory, or at s3://BUCKET/PREFIX; "+
			"a running cluster is named by --from", scheme)
	}
	return dirStore{filepath.Clean(name)}, nil
}

// dirStore is a directory.
type dirStore struct{ dir string }

const syncBytes = 8 << 20

// unfinishedSuffix is that of files that are being written. After a day, their process was killed.
const (
	unfinishedSuffix = ".unfinished"
	unfinishedMost   = 24 * time.Hour
)

func (s dirStore) String() string { return s.dir }

// List implements Store. A directory that does not exist has no files.
func (s dirStore) List(ctx context.Context) (files []Stored, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.IsDir() || strings.HasSuffix(e.Name(), unfinishedSuffix) {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, os.ErrNotExist) {
			continue // another process has just removed it
		}
		if err != nil {
			return nil, err
		}
		files = append(files, Stored{e.Name(), info.Size()})
	}
	return files, err
}

// Open implements Store.
func (s dirStore) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(s.dir, name))
}

// Write implements Store.
func (s dirStore) Write(ctx context.Context, name string, from io.Reader, _ int64) (err error) {
	if err := wal.OS.MkdirAll(s.dir); err != nil {
		return err
	}
	if !strings.HasPrefix(name, logPrefix) { // these are too many
		if err := s.removeUnfinished(ctx); err != nil {
			return err
		}
	}
	f, err := os.CreateTemp(s.dir, name+".*"+unfinishedSuffix)
	if err != nil {
		return err
	}
	if err = errors.Join(copySynced(f, from), f.Close(), ctx.Err()); err == nil {
		err = os.Rename(f.Name(), filepath.Join(s.dir, name))
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return wal.OS.SyncDir(s.dir)
}

// removeUnfinished removes what killed processes have left.
func (s dirStore) removeUnfinished(ctx context.Context) error {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), unfinishedSuffix) {
			continue
		}
		if info, gone := e.Info(); gone == nil && time.Since(info.ModTime()) > unfinishedMost {
			err = errors.Join(err, s.Remove(ctx, e.Name()))
		}
	}
	return err
}

// copySynced copies all, and syncs it little by little: a node may use the same disk, and its syncs must not wait
// for gigabytes. The next bytes are copied while the disk works.
func copySynced(to *os.File, from io.Reader) error {
	synced := make(chan error, 1)
	synced <- nil
	for {
		_, copied := io.CopyN(to, from, syncBytes)
		if err := <-synced; err != nil {
			return err
		}
		if copied == io.EOF {
			return to.Sync()
		} else if copied != nil {
			return copied
		}
		go func() { synced <- to.Sync() }()
	}
}

// Remove implements Store.
func (s dirStore) Remove(_ context.Context, name string) error {
	err := os.Remove(filepath.Join(s.dir, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
