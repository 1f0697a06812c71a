// Package save writes the RDB file of SAVE, BGSAVE, SHUTDOWN and save points. The file is for Redis servers and for
// tools that copy it. The node itself does not need the file, because the node has its log and its snapshots.
//
// A Saver belongs to the event loop, and writes one file at a time in the background (file.go). With save points, it
// decides by itself when a file is due (points.go). The command handlers are in package resp.
package save

import (
	"io"
	"log/slog"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// Env is what a Saver needs from its server. The Saver calls the functions on the event loop, except for SyncLog
// and HoldFile.
type Env struct {
	Config *config.Config
	Log    *slog.Logger
	Engine func() *engine.Engine
	// Now returns the time of the current loop iteration, by the monotonic clock and by the wall clock.
	Now func() (mono time.Duration, unixMs int64)
	// IsLoading reports whether the node is still restoring its state.
	IsLoading func() bool
	// IsBusy reports whether the engine is in the middle of a long entry.
	IsBusy func() bool
	// IsHandingOver reports whether data has left this shard, and may not have arrived at another shard. The files of
	// all shards could lack that data.
	IsHandingOver func() bool
	// LogDiskFree returns the free bytes on the disk of the log. It returns 0 or less if that is unknown, or if the log
	// is in memory.
	LogDiskFree func() int64
	// SyncLog makes the log durable. It is called on the goroutine that writes the file, and may be nil.
	SyncLog func() error
	// HoldFile is called before a file is removed or replaced, and release afterwards, so that the space of the file can
	// be freed gradually. It may be nil.
	HoldFile func(path string) (release func())
	// KeepView charges the memory that a snapshot retains to the node's memory budget. The caller must copy the
	// encoded bytes to progress, and finally call release, which also releases the snapshot.
	KeepView func(state *engine.Snapshot) (progress io.Writer, release func())
	// InBackground runs work on another goroutine, and then done on the event loop.
	InBackground func(work, done func())
}

// Saver writes RDB files, and remembers the outcome of the last one.
type Saver struct {
	Env
	bell *turn.Bell

	points     []config.SavePoint
	waiting    []func(error) // waiting holds the callbacks of scheduled saves that have not started.
	skipsAtEnd bool          // skipsAtEnd is true after SHUTDOWN NOSAVE.

	file    *rdbFile // file is the file that is being written, or nil.
	failed  bool
	endedAt time.Duration // endedAt is when the last attempt ended.

	saved   dataMark      // saved identifies the data in the last complete file.
	savedAt time.Duration // savedAt is the time of the last successful save, or else of the process start.
	lastMs  int64         // lastMs is savedAt as a Unix time in milliseconds.
	hasFile bool          // this process has completed a file
}

// New returns a Saver and registers its periodic check in tasks. The Saver picks up later changes of the "save"
// directive.
func New(env Env, tasks *turn.List) *Saver {
	s := &Saver{Env: env, points: env.Config.SavePoints()}
	s.savedAt, s.lastMs = env.Now()
	s.bell = tasks.Add(s.turn)
	env.Config.OnChange(config.Save, func(string) error {
		s.points = env.Config.SavePoints()
		s.bell.Ring()
		return nil
	})
	return s
}

// HasPoints reports whether save points are configured.
func (s *Saver) HasPoints() bool { return len(s.points) > 0 }

// IsRunning reports whether a file is being written.
func (s *Saver) IsRunning() bool { return s.file != nil }

// Last returns when the last file was complete, or else when the process started, and whether the last attempt failed.
func (s *Saver) Last() (unixMs int64, failed bool) { return s.lastMs, s.failed }

// SkipAtEnd disables or enables the final save at shutdown. SHUTDOWN NOSAVE disables it.
func (s *Saver) SkipAtEnd(skips bool) { s.skipsAtEnd = skips }

// Schedule writes a file as soon as no other one is being written and the engine is not busy, and then calls done.
// During a handover, no file is written, and done gets ErrHandover.
func (s *Saver) Schedule(done func(error)) {
	s.bell.Ring()
	s.waiting = append(s.waiting, done)
}

// Begin writes the current data in the background, and then calls done.
// REQUIRES: no file is being written, and the engine is not busy.
func (s *Saver) Begin(done func(error)) {
	state := s.Engine().Snapshot()
	mark := s.mark()
	file := s.newFile()
	s.file = file
	var err error
	var release func()
	file.progress, release = s.KeepView(state)
	s.InBackground(func() { err = file.write(state) }, func() {
		release()
		s.file = nil
		s.noteOutcome(mark, err)
		s.bell.Ring()
		done(err)
	})
}

func (s *Saver) noteOutcome(mark dataMark, err error) {
	now, unixMs := s.Now()
	s.endedAt = now
	s.failed = err != nil
	if s.failed {
		s.Log.Error("the RDB file can't be written", "error", err)
		return
	}
	s.saved, s.savedAt, s.lastMs = mark, now, unixMs
	s.hasFile = true
	s.Log.Info("saved", "dir", s.Config.Str(config.Dir), "file", s.Config.Str(config.Dbfilename))
}
