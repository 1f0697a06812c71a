package resp

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/laurocaetano/foxtail/engine"
)

// SAVE and BGSAVE write an RDB file, for whoever copies it from there, and for servers of Redis. The node itself does
// not need it: it has its log and its snapshots.

// saving is the RDB file that is written, or was last.
type saving struct {
	*env
	running bool
	lastMs  int64 // when the last one was complete; 0: there was none
	failed  bool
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
	state, dir, name := v.engine().Snapshot(), v.cfg.Str("dir"), v.cfg.Str("dbfilename")
	v.running = true
	var err error
	v.inBackground(func() { err = writeRDB(state, dir, name) }, func() {
		state.Release()
		if v.running, v.failed = false, err != nil; err == nil {
			v.lastMs = v.now.UnixMs
			v.log.Info("saved", "dir", dir, "file", name)
		} else {
			v.log.Error("the RDB file can't be written", "error", err)
		}
		done(err)
	})
}

// writeRDB puts a complete file into the place of the last one, or leaves that as it is.
func writeRDB(state *engine.Snapshot, dir, name string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "temp-*.rdb")
	if err != nil {
		return err
	}
	_, err = state.WriteRDB(f, false)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), filepath.Join(dir, name))
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

var _ = sessionCommand("save", 1, engine.Admin|engine.NoScript|engine.NoMulti|engine.NoAsyncLoading, cmdSave)

func cmdSave(c *Conn, _ [][]byte, r engine.Reply) {
	if c.srv.maySave(r) {
		c.srv.save.begin(c.awaitOutcome())
	}
}

var _ = sessionCommand("bgsave", -1, engine.Admin|engine.NoScript|engine.NoAsyncLoading, cmdBgsave)

func cmdBgsave(c *Conn, args [][]byte, r engine.Reply) {
	if len(args) > 2 || len(args) == 2 && !engine.EqualFold(args[1], "schedule") {
		r.Err(engine.ErrSyntax)
		return
	}
	if c.srv.maySave(r) {
		c.srv.save.begin(func(error) {}) // LASTSAVE and INFO tell the outcome
		r.Status("Background saving started")
	}
}

func (s *Server) maySave(r engine.Reply) bool {
	switch {
	case s.save.running:
		r.Err(errSaving)
	case s.busy.on:
		r.Err(s.busy.err())
	default:
		return true
	}
	return false
}
