package resp

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// With save points, a node writes the RDB file by itself, and at a stop. Each node does that for itself, with the
// databases of its shard. A change is a command that writes.

const (
	savePointsPause = time.Second // between two looks at the changes
	saveRetryPause  = 30 * time.Second
)

// dataMark tells whether the data has changed.
type dataMark struct {
	engine *engine.Engine // a snapshot from another node replaces it
	writes uint64
	bytes  int // a database that comes or leaves changes them without a command
}

func (v *saving) mark() dataMark {
	e := v.engine()
	stats := e.Stats()
	mark := dataMark{engine: e, writes: stats.Writes}
	for _, db := range stats.DBs { // without one that is still on its way here
		mark.bytes += db.Bytes
	}
	return mark
}

// changes returns how many the last file lacks. One from before the start may lack any.
func (v *saving) changes() uint64 {
	switch now := v.mark(); {
	case now == v.saved:
		return 0
	case now.engine == v.saved.engine:
		return max(1, now.writes-v.saved.writes)
	case v.saved.engine == nil && now.bytes == 0:
		return now.writes
	default:
		return max(1, now.writes)
	}
}

// isWhole reports whether the state is one that a file may have: not in the middle of an entry, or of a copy.
func (v *saving) isWhole() bool {
	return !v.loading.on && !v.busy.on && !v.engine().Following().Copying
}

// turn begins the file that SHUTDOWN waits for, or that a save point asks for.
func (v *saving) turn(now time.Duration) turn.Wake {
	switch {
	case v.running: // its end rings the bell
		return turn.Idle()
	case len(v.waiting) > 0 && v.busy.on:
		return turn.Each(turn.Never)
	case len(v.waiting) > 0:
		waiting := v.waiting
		v.waiting = nil
		v.begin(func(err error) {
			for _, done := range waiting {
				done(err)
			}
		})
		return turn.Idle()
	case len(v.points) == 0:
		return turn.Idle()
	case v.isDue(now):
		if err := v.checkRoom(); err != nil {
			v.noteOutcome(v.saved, err)
		} else {
			v.begin(func(error) {})
		}
	}
	return turn.At(now + savePointsPause)
}

func (v *saving) isDue(now time.Duration) bool {
	if !v.isWhole() || v.failed && now < v.endedAt+saveRetryPause {
		return false
	}
	changes := v.changes()
	return slices.ContainsFunc(v.points, func(p config.SavePoint) bool {
		return changes >= p.Changes && now-v.savedAt >= p.After
	})
}

// checkRoom keeps a file that no client has asked for from filling the disk, which the log needs.
func (v *saving) checkRoom() error {
	const spare = 16 << 20
	st := v.replica.Status()
	if need := int64(v.mark().bytes) + spare; st.AppendOnly && st.DiskFree > 0 && st.DiskFree < need {
		return fmt.Errorf("the file may need %d bytes, and the %d free bytes are reserved for the log", need,
			st.DiskFree)
	}
	return nil
}

// SaveAtEnd writes the RDB file of a node that has stopped in good order, if it has save points. It returns when that
// is done. The log tells of an error, which is returned only if the file is all that the node leaves of its data.
func (s *Server) SaveAtEnd() error {
	v := &s.save
	if v.running {
		v.file.cancel()
	}
	if len(v.points) == 0 || v.notAtEnd || !v.isWhole() {
		return nil
	}
	if _, err := os.Stat(v.cfg.RDBFile()); v.lastMs != 0 && v.changes() == 0 && !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := v.checkRoom()
	if err == nil {
		state := v.engine().Snapshot()
		defer state.Release()
		err = v.newFile().write(state)
	}
	if v.noteOutcome(v.mark(), err); err != nil && !v.cfg.Bool("appendonly") {
		return fmt.Errorf("the RDB file can't be written: %w", err)
	}
	return nil
}
