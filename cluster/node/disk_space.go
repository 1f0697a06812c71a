package node

import (
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// spacePause is the interval between measurements of the free disk space.
const spacePause = 10 * time.Second

// diskSpace caches the free and total space of the disk. A background goroutine measures them, so that a slow disk
// does not block the event loop.
type diskSpace struct {
	next      time.Duration // time of the next measurement; used only by the event loop
	measuring atomic.Bool
	free      atomic.Int64 // free bytes plus 1, so that 0 means unknown
	size      atomic.Int64 // bytes of the disk, or of dir-quota if that is less; 0: unknown
}

// diskFree returns the free bytes on the disk, as of some seconds ago, or -1 if they are not known.
func (db *Node) diskFree() int64 {
	s := &db.space
	if now := db.now().Mono; db.cfg.Bool("appendonly") && now >= s.next && !s.measuring.Swap(true) {
		s.next = now + spacePause
		dir := db.cfg.Str("dir")
		quota := db.cfg.Int("dir-quota")
		db.others.Go(func() {
			free, err := db.disk.FreeBytes(dir)
			var size int64
			if err == nil {
				size, err = wal.DiskBytes(dir)
			}
			if err != nil {
				db.log.Debug("the free space of the disk is unknown", "error", err)
				free = -1
			}
			if quota > 0 {
				size = min(size, quota)
			}
			s.size.Store(size)
			s.free.Store(free + 1)
			s.measuring.Store(false)
		})
	}
	return s.free.Load() - 1
}
