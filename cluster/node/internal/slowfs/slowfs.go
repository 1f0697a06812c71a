package slowfs

import (
	"os"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Delayed returns a file system in which every fsync takes longer by delay.
func Delayed(disk wal.FS, delay time.Duration) wal.FS {
	return slowFS{disk, func() { blockThread(delay) }}
}

// Stalled returns a file system in which every fsync waits while a file exists at path. A command could not end the
// stall, because the event loop itself may be waiting for the fsync.
func Stalled(disk wal.FS, path string) wal.FS {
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

// slowFS calls wait before each fsync, so the data is not durable during the wait.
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
