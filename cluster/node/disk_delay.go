package node

import (
	"os"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// The directives debug-sync-delay and stall-fsync-file make fsyncs slower, so that tests and benchmarks can imitate a
// network disk or a stalled disk on any machine.

// delaySyncs wraps disk in a file system that adds the given delay to every fsync.
func delaySyncs(disk wal.FS, delay time.Duration) wal.FS {
	return slowFS{disk, func() { blockThread(delay) }}
}

// stallSyncs wraps disk in a file system in which every fsync blocks for as long as a file exists at path. A file
// controls the stall instead of a command, because the event loop may itself be blocked in the fsync.
func stallSyncs(disk wal.FS, path string) wal.FS {
	const pollInterval = 5 * time.Millisecond
	return slowFS{disk, func() {
		for {
			if _, err := os.Stat(path); err != nil {
				return
			}
			time.Sleep(pollInterval)
		}
	}}
}

// slowFS is a file system that calls its wait function before each fsync. The data is therefore not yet durable during
// the wait.
type slowFS struct {
	wal.FS
	wait func()
}

func (s slowFS) Open(name string) (wal.File, error)   { return s.wrap(s.FS.Open(name)) }
func (s slowFS) Create(name string) (wal.File, error) { return s.wrap(s.FS.Create(name)) }

func (s slowFS) wrap(file wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return slowFile{file, s.wait}, nil
}

func (s slowFS) SyncDir(dir string) error {
	s.wait()
	return s.FS.SyncDir(dir)
}

type slowFile struct {
	wal.File
	wait func()
}

func (f slowFile) Allocate(from, to int64) error { return wal.Allocate(f.File, from, to) }

func (f slowFile) Sync() error {
	f.wait()
	return f.File.Sync()
}
