package node

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

const logFileCheckPeriod = time.Second

// logFileWatch detects Raft log files that are deleted, renamed or replaced while the node runs. It records the
// identity of each file when the file is opened, and later checks that the path still refers to that file. It is safe
// for concurrent use.
type logFileWatch struct {
	mu    sync.Mutex
	dir   string // the data directory as an absolute path, because the working directory may be renamed too
	files map[string]os.FileInfo

	isChecking  atomic.Bool
	nextCheckNs atomic.Int64 // time of the next check, in nanoseconds since logFileClockOrigin
	problem     atomic.Pointer[string]
}

var logFileClockOrigin = time.Now()

// isLogFile reports whether name is the path of one of the write-ahead log's files.
func isLogFile(name string) bool { return strings.HasPrefix(filepath.Base(name), "wal-") }

// note records the identity of the file at the path name, so that a later check can detect its replacement.
func (n *logFileWatch) note(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.files == nil {
		dir, err := filepath.Abs(filepath.Dir(name))
		if err != nil {
			return // without a working directory, relative names can't be looked up later
		}
		n.dir = dir
		n.files = map[string]os.FileInfo{}
	}
	if info, err := os.Stat(name); err == nil {
		n.files[filepath.Base(name)] = info
	}
}

// If the data directory disappears, the node must keep running, because its memory may hold the only copy of the data.
// Creating a log file therefore fails as on a full disk, and is retried. Removing a missing log file succeeds. Writing
// a snapshot recreates the directory, because a backup needs a snapshot.

// Create implements wal.FS by creating the file. A log file is watched, and its fsyncs are timed. If the directory has
// disappeared, creating a log file fails as on a full disk, so that the node keeps running and retries. For any other
// file, such as a snapshot for a backup, the directory is recreated.
func (f *timedFS) Create(name string) (wal.File, error) {
	file, err := f.FS.Create(name)
	if errors.Is(err, fs.ErrNotExist) && !isLogFile(name) && f.FS.MkdirAll(filepath.Dir(name)) == nil {
		file, err = f.FS.Create(name)
	}
	return f.timed(name)(file, missingLogAsNoSpace(name, err))
}

// Rename implements wal.FS by renaming the file. A watched log file remains watched under its new name. A missing log
// file is reported as a full disk, so that the log retries instead of stopping the node.
func (f *timedFS) Rename(from, to string) error {
	f.logFileWatch.mu.Lock()
	defer f.logFileWatch.mu.Unlock()
	err := f.FS.Rename(from, to)
	if info, ok := f.logFileWatch.files[filepath.Base(from)]; ok && err == nil {
		f.logFileWatch.files[filepath.Base(to)] = info
		delete(f.logFileWatch.files, filepath.Base(from))
	}
	return missingLogAsNoSpace(to, err)
}

// Remove implements wal.FS by deleting the file and no longer watching it. A log file that is already missing is not
// an error.
func (f *timedFS) Remove(name string) error {
	f.logFileWatch.mu.Lock()
	defer f.logFileWatch.mu.Unlock()
	delete(f.logFileWatch.files, filepath.Base(name))
	if err := f.FS.Remove(name); !isLogFile(name) || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// SyncDir implements wal.FS by syncing the directory. A missing directory is not an error.
func (f *timedFS) SyncDir(dir string) error {
	if err := f.FS.SyncDir(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// missingLogAsNoSpace converts a "does not exist" error for a log file into wal.ErrNoSpace, so that the log retries the
// operation as it does on a full disk. Other errors are returned unchanged.
func missingLogAsNoSpace(name string, err error) error {
	if isLogFile(name) && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", wal.ErrNoSpace, err)
	}
	return err
}

// Trouble implements wal.Named by returning the problem that the last check of the log files found, or "". If another
// check is due, Trouble starts it in the background.
func (f *timedFS) Trouble() string {
	n := &f.logFileWatch
	if now := int64(time.Since(logFileClockOrigin)); now >= n.nextCheckNs.Load() && !n.isChecking.Swap(true) {
		go func() {
			text := n.findProblem()
			n.problem.Store(&text)
			n.nextCheckNs.Store(int64(time.Since(logFileClockOrigin) + logFileCheckPeriod))
			n.isChecking.Store(false)
		}()
	}
	if text := n.problem.Load(); text != nil {
		return *text
	}
	return ""
}

// findProblem checks that the log's files are still in place on a writable volume. It returns a description of the
// first problem, or "" if there is none.
func (n *logFileWatch) findProblem() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(n.files)) {
		current, err := os.Stat(filepath.Join(n.dir, name))
		_, dirErr := os.Stat(n.dir)
		switch {
		case errors.Is(dirErr, fs.ErrNotExist):
			return "The directory " + n.dir + " was removed or renamed"
		case errors.Is(err, fs.ErrNotExist):
			return "The file " + name + " is not in " + n.dir + " any more"
		case err != nil:
			return "The files can't be reached: " + err.Error()
		case !os.SameFile(n.files[name], current):
			return "The directory " + n.dir + " was replaced by another one"
		}
	}
	var volume syscall.Statfs_t
	if len(n.files) > 0 && syscall.Statfs(n.dir, &volume) == nil && volume.Flags&statfsReadOnly != 0 {
		return "The volume of " + n.dir + " can only be read"
	}
	return ""
}

// statfsReadOnly is the statfs flag of a read-only volume. It has the same value on Linux, macOS and BSD.
const statfsReadOnly = 1
