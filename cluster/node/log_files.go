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

// namesPause is the time between two looks at the names of the log's files.
const namesPause = time.Second

// logFileWatch are those of the log's files, and which file each led to when the log was opened. A later look finds out
// whether they still do. Safe for concurrent use.
type logFileWatch struct {
	mu    sync.Mutex
	dir   string // absolute: the working directory may be renamed as well
	files map[string]os.FileInfo

	looking atomic.Bool
	lookAt  atomic.Int64 // when to look again, in ns since the process began to
	trouble atomic.Pointer[string]
}

var namesEpoch = time.Now()

// isOfLog reports whether a file belongs to the log, whose end is in it.
func isOfLog(name string) bool { return strings.HasPrefix(filepath.Base(name), "wal-") }

// note notes the file that a name leads to.
func (n *logFileWatch) note(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.files == nil {
		dir, err := filepath.Abs(filepath.Dir(name))
		if err != nil {
			return // without a working directory, relative names can't be looked up later
		}
		n.dir, n.files = dir, map[string]os.FileInfo{}
	}
	if info, err := os.Stat(name); err == nil {
		n.files[filepath.Base(name)] = info
	}
}

// While there is no directory, the log must go on in memory: its process may have the only copy of the data. So a new
// file of the log waits as if the disk were full, and what is to be removed is gone already. A snapshot makes the
// directory anew, as a backup needs one.

// Create implements wal.FS.
func (f *timedFS) Create(name string) (wal.File, error) {
	file, err := f.FS.Create(name)
	if errors.Is(err, fs.ErrNotExist) && !isOfLog(name) && f.FS.MkdirAll(filepath.Dir(name)) == nil {
		file, err = f.FS.Create(name)
	}
	return f.timed(name)(file, missing(name, err))
}

// Rename implements wal.FS.
func (f *timedFS) Rename(from, to string) error {
	f.logFileWatch.mu.Lock()
	defer f.logFileWatch.mu.Unlock()
	err := f.FS.Rename(from, to)
	if info, ok := f.logFileWatch.files[filepath.Base(from)]; ok && err == nil {
		f.logFileWatch.files[filepath.Base(to)] = info
		delete(f.logFileWatch.files, filepath.Base(from))
	}
	return missing(to, err)
}

// Remove implements wal.FS.
func (f *timedFS) Remove(name string) error {
	f.logFileWatch.mu.Lock()
	defer f.logFileWatch.mu.Unlock()
	delete(f.logFileWatch.files, filepath.Base(name))
	if err := f.FS.Remove(name); !isOfLog(name) || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// SyncDir implements wal.FS.
func (f *timedFS) SyncDir(dir string) error {
	if err := f.FS.SyncDir(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// missing makes a missing directory a full disk for the log, which tries again then.
func missing(name string, err error) error {
	if isOfLog(name) && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", wal.ErrNoSpace, err)
	}
	return err
}

// Trouble implements wal.Named.
func (f *timedFS) Trouble() string {
	n := &f.logFileWatch
	if now := int64(time.Since(namesEpoch)); now >= n.lookAt.Load() && !n.looking.Swap(true) {
		go func() {
			text := n.look()
			n.trouble.Store(&text)
			n.lookAt.Store(int64(time.Since(namesEpoch) + namesPause))
			n.looking.Store(false)
		}()
	}
	if text := n.trouble.Load(); text != nil {
		return *text
	}
	return ""
}

// look says what has happened to the files.
func (n *logFileWatch) look() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(n.files)) {
		now, err := os.Stat(filepath.Join(n.dir, name))
		_, dirErr := os.Stat(n.dir)
		switch {
		case errors.Is(dirErr, fs.ErrNotExist):
			return "The directory " + n.dir + " was removed or renamed"
		case errors.Is(err, fs.ErrNotExist):
			return "The file " + name + " is not in " + n.dir + " any more"
		case err != nil:
			return "The files can't be reached: " + err.Error()
		case !os.SameFile(n.files[name], now):
			return "The directory " + n.dir + " was replaced by another one"
		}
	}
	var volume syscall.Statfs_t
	if len(n.files) > 0 && syscall.Statfs(n.dir, &volume) == nil && volume.Flags&readOnly != 0 {
		return "The volume of " + n.dir + " can only be read"
	}
	return ""
}

// readOnly is the flag of a volume that takes no writes, in Linux, macOS and BSD.
const readOnly = 1
