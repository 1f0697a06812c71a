package node

import (
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// timedFS wraps the node's file system to measure the fsyncs of the Raft log, and to detect log files that are deleted
// or renamed while the node runs. It is safe for concurrent use.
type timedFS struct {
	wal.FS
	logFileWatch logFileWatch
	syncUsec     atomic.Uint64
	slow         atomic.Int64 // latency-monitor-threshold in ns; 0: off
	// tell reports an fsync that reached the latency threshold. It may be called on any goroutine.
	tell func(event string, d time.Duration)
}

func (f *timedFS) Open(name string) (wal.File, error) { return f.timed(name)(f.FS.Open(name)) }

func (f *timedFS) timed(name string) func(wal.File, error) (wal.File, error) {
	return func(file wal.File, err error) (wal.File, error) {
		if err != nil || !isLogFile(name) {
			return file, err
		}
		f.logFileWatch.note(name)
		return timedFile{file, f}, nil
	}
}

type timedFile struct {
	wal.File
	fs *timedFS
}

func (f timedFile) Sync() error {
	began := time.Now()
	err := f.File.Sync()
	took := time.Since(began)
	f.fs.syncUsec.Add(uint64(took.Microseconds()))
	if slow := f.fs.slow.Load(); slow > 0 && took >= time.Duration(slow) {
		f.fs.tell("aof-fsync-always", took)
	}
	return err
}

// Allocate implements wal.Allocator by preallocating the byte range in the wrapped file.
func (f timedFile) Allocate(from, to int64) error { return wal.Allocate(f.File, from, to) }

// timeSyncs measures the log's syncs, for LATENCY and INFO.
func (db *Node) timeSyncs() {
	db.disk.tell = func(event string, d time.Duration) {
		db.reactor.Post(func() { db.server.RecordLatency(event, d) })
	}
	update := func(string) error {
		db.disk.slow.Store(int64(time.Duration(db.cfg.Int("latency-monitor-threshold")) * time.Millisecond))
		return nil
	}
	db.cfg.OnChange("latency-monitor-threshold", update)
	_ = update("") // it never fails
}
