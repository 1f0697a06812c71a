package node

import (
	"sync/atomic"
	"time"
)

// spacePause is the time between two looks at the free space of the disk.
const spacePause = 10 * time.Second

// diskSpace is the room that is left on the disk. The loop never waits for the disk to tell.
type diskSpace struct {
	next      time.Duration // when to look again; the loop's
	measuring atomic.Bool
	free      atomic.Int64 // bytes, and one more; 0: unknown
}

// diskFree returns the free bytes on the disk, as of some seconds ago, or -1 if they are not known.
func (db *Node) diskFree() int64 {
	s := &db.space
	if now := db.now().Mono; db.cfg.Bool("appendonly") && now >= s.next && !s.measuring.Swap(true) {
		s.next = now + spacePause
		dir := db.cfg.Str("dir")
		db.others.Go(func() {
			free, err := db.disk.FreeBytes(dir)
			if err != nil {
				db.log.Debug("the free space of the disk is unknown", "error", err)
				free = -1
			}
			s.free.Store(free + 1)
			s.measuring.Store(false)
		})
	}
	return s.free.Load() - 1
}
