package reclaim

import (
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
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
)

// FS is a file system whose Remove does not wait until the space of a large file is free. It is safe for concurrent
// use.
type FS struct {
	wal.FS
	log     *slog.Logger
	workers *sync.WaitGroup

	waiting    chan removedFile // removed files whose space is still in use
	freeing    sync.Mutex       // held while a file is freed, so that the disk rests during the pauses
	isStopping atomic.Bool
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
	return &FS{FS: disk, log: log, workers: workers, waiting: make(chan removedFile, waitingMax)}
}

// Stop makes the workers free the remaining space at once, so that they end soon. Later removals start no worker.
func (fs *FS) Stop() { fs.isStopping.Store(true) }

// Remove implements wal.FS. The name is gone when Remove returns.
func (fs *FS) Remove(name string) error {
	if fs.isStopping.Load() {
		return fs.FS.Remove(name)
	}

	file, ok := openLarge(name)
	if !ok {
		return fs.FS.Remove(name)
	}

	if err := fs.FS.Remove(name); err != nil {
		file.Close()
		return err
	}

	select {
	case fs.waiting <- removedFile{file, time.Now()}:
		fs.workers.Go(fs.freeNext)
		return nil
	default:
		return file.Close()
	}
}

// openLarge opens a regular file that is larger than one step. A file that cannot be opened can still be removed, so the
// cause of a failure does not matter.
func openLarge(name string) (file *os.File, ok bool) {
	info, err := os.Lstat(name)
	isLarge := err == nil && info.Mode().IsRegular() && info.Size() > stepBytes
	if !isLarge {
		return nil, false
	}

	file, err = os.OpenFile(name, os.O_WRONLY, 0)
	return file, err == nil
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
	if err != nil {
		return err
	}

	// A crash must not bring back the name of a shortened file.
	dir := filepath.Dir(file.Name())
	if err := fs.SyncDir(dir); err != nil {
		return err
	}

	for size := info.Size(); size > 0 && isSoleUser(file.File) && !fs.isUrgent(dir); {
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
	return fs.isStopping.Load() || err != nil || free < freeBytesMin
}
