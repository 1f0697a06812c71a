package node

import (
	"os"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// stallingFS implements the directive stall-fsync-file: every fsync waits while a file exists. A command could not end
// the stall, because the event loop itself may be waiting for the fsync.
type stallingFS struct {
	wal.FS
	path string
}

const stallPollInterval = 5 * time.Millisecond

func (s stallingFS) wait() {
	for {
		if _, err := os.Stat(s.path); err != nil {
			return
		}
		time.Sleep(stallPollInterval)
	}
}

func (s stallingFS) Open(name string) (wal.File, error)   { return s.wrap(s.FS.Open(name)) }
func (s stallingFS) Create(name string) (wal.File, error) { return s.wrap(s.FS.Create(name)) }

func (s stallingFS) wrap(file wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return stallingFile{file, s}, nil
}

func (s stallingFS) SyncDir(dir string) error {
	s.wait()
	return s.FS.SyncDir(dir)
}

type stallingFile struct {
	wal.File
	fs stallingFS
}

func (f stallingFile) Allocate(from, to int64) error { return wal.Allocate(f.File, from, to) }

func (f stallingFile) Sync() error {
	f.fs.wait()
	return f.File.Sync()
}
