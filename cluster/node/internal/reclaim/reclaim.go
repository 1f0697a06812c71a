package reclaim

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

const (
	// Under writes at full speed, steps of this size take about 4 % of a node's CPU time. Steps of 8 MiB take half of
	// that, but have doubled the p99.9 latency.
	stepBytes = 2 << 20
	// doublingTime is the wait after which the steps for a file double, again and again. Freeing therefore keeps up with
	// any rate of writes, also on a slow disk.
	doublingTime = 10 * time.Second
	doublingsMax = 20
	pauseMax     = 100 * time.Millisecond
	// freeBytesMin is the free space below which files are freed at once. It is more than a node writes in one pause.
	freeBytesMin = 512 << 20
	// waitingMax bounds the open descriptors. It suffices for 64 GiB of log segments.
	waitingMax = 1024
	// usersPause is the interval between checks whether the other users of a removed file have closed the file.
	usersPause = 250 * time.Millisecond
)

// users says who else can reach the contents of an open file.
type users int

const (
	unknownUsers users = iota // the file has a name, or the system cannot tell
	otherUsers                // the file has no name, but is open or mapped elsewhere
	noOtherUsers
)

// FS is a file system in which removing, replacing or closing a large file does not wait until its space is free. It is
// safe for concurrent use.
type FS struct {
	wal.FS
	log     *slog.Logger
	workers *sync.WaitGroup

	waiting chan removedFile // removed files whose space is still in use
	freeing sync.Mutex       // held while a file is freed, so that the disk rests during the pauses

	life context.Context // ends when the remaining space must be freed at once
	stop context.CancelFunc
}

// removedFile is an open file whose name is gone.
type removedFile struct {
	*os.File
	removedAt time.Time
}

// step returns the number of bytes to free at the given time.
func (f removedFile) step(now time.Time) int64 {
	return stepBytes << min(now.Sub(f.removedAt)/doublingTime, doublingsMax)
}

// New wraps disk, which must keep its files in the operating system's file system. The goroutines that free space
// are added to workers.
func New(disk wal.FS, workers *sync.WaitGroup, log *slog.Logger) *FS {
	life, stop := context.WithCancel(context.Background())
	return &FS{FS: disk, log: log, workers: workers, waiting: make(chan removedFile, waitingMax), life: life, stop: stop}
}

// Stop makes the workers free the remaining space at once, so that they end soon. Later calls start no worker.
func (fs *FS) Stop() { fs.stop() }

func (fs *FS) isStopping() bool { return fs.life.Err() != nil }

// Remove implements wal.FS. The name is gone when Remove returns.
func (fs *FS) Remove(name string) error {
	if isLarge(name) {
		// Even a file that cannot be shortened is kept open, because the caller may be the event loop.
		if file, ok := openRegular(name); ok {
			defer fs.free(file)
		}
	}
	return fs.FS.Remove(name)
}

// Rename implements wal.FS.
func (fs *FS) Rename(from, to string) error {
	if isLarge(to) {
		release := fs.Hold(to)
		defer release()
	}
	return fs.FS.Rename(from, to)
}

// OpenRead implements wal.FS. A snapshot is closed in the background, because a newer one may have replaced it by then.
func (fs *FS) OpenRead(name string) (wal.File, error) {
	file, err := fs.FS.OpenRead(name)
	if err != nil || !strings.HasPrefix(filepath.Base(name), "snap-") {
		return file, err
	}
	return snapshotReader{file, fs}, nil
}

// snapshotReader is a snapshot file that is open for reading only.
type snapshotReader struct {
	wal.File
	fs *FS
}

// Close implements wal.File without waiting for the disk.
func (r snapshotReader) Close() error {
	if r.fs.isStopping() {
		return r.File.Close()
	}

	r.fs.workers.Go(func() { _ = r.File.Close() }) // A reader has no data to lose.
	return nil
}

// Hold keeps the space of a file while the caller removes or replaces the file by other means than FS. The caller must
// then call release, which frees the space in the background once all users have closed the file. A file that still has
// a name stays unchanged. Hold has no effect on a file system whose files cannot be shortened.
func (fs *FS) Hold(name string) (release func()) {
	file, ok := openLocal(name)
	if !ok {
		return func() {}
	}
	return func() { fs.free(file) }
}

// Remove removes a file, and frees its space in steps before it returns. If ctx ends, the rest is freed at once.
func Remove(ctx context.Context, name string) error {
	if !isLarge(name) {
		return os.Remove(name)
	}

	file, ok := openLocal(name)
	if !ok {
		return os.Remove(name)
	}
	defer file.Close()

	if err := os.Remove(name); err != nil {
		return err
	}
	fs := FS{FS: wal.OS, life: ctx}
	return fs.shorten(removedFile{file, time.Now()})
}

// isLarge reports whether a file exists and is larger than one step.
func isLarge(name string) bool {
	info, err := os.Lstat(name)
	return err == nil && info.Size() > stepBytes
}

// openRegular opens a regular file. A file that cannot be opened can still be removed, so the cause of a failure does
// not matter.
func openRegular(name string) (file *os.File, ok bool) {
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}

	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	return file, err == nil
}

// openLocal opens a regular file of a local file system. A network file system may refuse to replace an open file.
func openLocal(name string) (file *os.File, ok bool) {
	file, ok = openRegular(name)
	if ok && !isLocal(int(file.Fd())) {
		file.Close()
		return nil, false
	}
	return file, ok
}

// free passes a file to a worker, which closes the file.
func (fs *FS) free(file *os.File) {
	if fs.isStopping() {
		file.Close()
		return
	}

	fs.workers.Go(func() {
		fs.awaitUsers(file)

		select {
		case fs.waiting <- removedFile{file, time.Now()}:
			fs.freeNext()
		default:
			file.Close()
		}
	})
}

// awaitUsers waits until the other users of a removed file have closed the file, or the node stops.
func (fs *FS) awaitUsers(file *os.File) {
	for usersOf(file) == otherUsers {
		select {
		case <-fs.life.Done():
			return
		case <-time.After(usersPause):
		}
	}
}

// freeNext frees the file that has waited longest.
func (fs *FS) freeNext() {
	fs.freeing.Lock()
	defer fs.freeing.Unlock()

	file := <-fs.waiting
	defer file.Close() // Closing the last descriptor frees the remaining space.

	if err := fs.shorten(file); err != nil {
		fs.log.Warn("cannot free a removed file in steps; freeing the file at once", "err", err)
	}
}

// shorten truncates a removed file in steps for as long as that is safe and there is time. Each pause is as long as the
// step before it, so the log has the disk to itself for half of the time.
func (fs *FS) shorten(file removedFile) error {
	info, err := file.Stat()
	if err != nil || info.Size() <= stepBytes {
		return err
	}

	// A crash must not bring back the name of a shortened file.
	dir := filepath.Dir(file.Name())
	if err := fs.SyncDir(dir); err != nil {
		return err
	}

	for size := info.Size(); size > 0 && usersOf(file.File) == noOtherUsers && !fs.isUrgent(dir); {
		began := time.Now()
		size = max(size-file.step(began), 0)
		if err := file.Truncate(size); err != nil {
			return err
		}
		// Without a sync, a journal would collect the blocks of many steps, and discard them together.
		if err := file.Sync(); err != nil {
			return err
		}

		time.Sleep(min(time.Since(began), pauseMax))
	}
	return nil
}

// isUrgent reports whether the node is stopping, or the disk may be nearly full.
func (fs *FS) isUrgent(dir string) bool {
	free, err := fs.FreeBytes(dir)
	return fs.isStopping() || err != nil || free < freeBytesMin
}
