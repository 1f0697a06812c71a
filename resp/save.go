package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// SAVE, BGSAVE and save points (savepoints.go) write an RDB file (savefile.go), for whoever copies it from there, and
// for servers of Redis. The node itself does not need it: it has its log and its snapshots.

// saving is the RDB file that is written, or was last.
type saving struct {
	*env
	busy    *busy
	loading *loading
	bell    *turn.Bell
	syncLog func() error // Options.SyncLog

	points   []config.SavePoint
	waiting  []func(error) // for a file that has not begun yet
	notAtEnd bool          // SHUTDOWN NOSAVE

	running bool
	file    *rdbFile // that is being written
	failed  bool
	endedAt time.Duration // of the last try

	saved   dataMark      // what the last complete file has
	savedAt time.Duration // when that was complete, or else when the process began
	lastMs  int64         // the same by the wall clock; 0: there was none
}

func (v *saving) init(e *env, busy *busy, loading *loading, syncLog func() error) {
	*v = saving{env: e, busy: busy, loading: loading, syncLog: syncLog, savedAt: e.started.Mono}
	v.points, v.bell = e.cfg.SavePoints(), e.flushing.Add(v.turn)
	e.cfg.OnChange("save", func(string) error {
		v.points = e.cfg.SavePoints()
		v.bell.Ring()
		return nil
	})
}

const errSaving engine.Error = "ERR Background save already in progress"

// last returns when the last file was complete, or else when the process began, in unix milliseconds.
func (v *saving) last() int64 {
	if v.lastMs == 0 {
		return v.started.UnixMs
	}
	return v.lastMs
}

// begin writes the data of this moment. REQUIRES: no file is being written.
func (v *saving) begin(done func(error)) {
	state, mark, file := v.engine().Snapshot(), v.mark(), v.newFile()
	v.running, v.file = true, file
	var err error
	var release func()
	file.progress, release = v.keepView(state, 1, nil)
	v.inBackground(func() { err = file.write(state) }, func() {
		release()
		v.running, v.file = false, nil
		v.noteOutcome(mark, err)
		v.bell.Ring()
		done(err)
	})
}

func (v *saving) noteOutcome(mark dataMark, err error) {
	if v.endedAt, v.failed = v.now.Mono, err != nil; v.failed {
		v.log.Error("the RDB file can't be written", "error", err)
		return
	}
	v.saved, v.savedAt, v.lastMs = mark, v.now.Mono, v.now.UnixMs
	v.log.Info("saved", "dir", v.cfg.Str("dir"), "file", v.cfg.Str("dbfilename"))
}

var _ = sessionCommand("save", 1, engine.Admin|engine.NoScript|engine.NoMulti|engine.NoAsyncLoading, cmdSave)

func cmdSave(c *Conn, _ [][]byte, r engine.Reply) {
	if c.srv.save.mayBegin(r) {
		c.srv.save.begin(c.awaitOutcome())
	}
}

var _ = sessionCommand("bgsave", -1, engine.Admin|engine.NoScript|engine.NoAsyncLoading, cmdBgsave)

func cmdBgsave(c *Conn, args [][]byte, r engine.Reply) {
	if len(args) > 2 || len(args) == 2 && !engine.EqualFold(args[1], "schedule") {
		r.Err(engine.ErrSyntax)
		return
	}
	if c.srv.save.mayBegin(r) {
		c.srv.save.begin(func(error) {}) // LASTSAVE and INFO tell the outcome
		r.Status("Background saving started")
	}
}

func (v *saving) mayBegin(r engine.Reply) bool {
	switch {
	case v.running:
		r.Err(errSaving)
	case v.busy.on:
		r.Err(v.busy.err())
	default:
		return true
	}
	return false
}
