package save

import (
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// An RDB file must not be written while an entry is half applied. The commands and the save points are tested in
// package resp.
func TestScheduledFileWaitsForALongEntry(t *testing.T) {
	cfg, err := config.Load([]string{"--dir", t.TempDir()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	e := engine.New(engine.Options{})
	isBusy := true
	var tasks turn.List
	saver := New(Env{
		Config: cfg, Log: slog.New(slog.DiscardHandler),
		Engine:        func() *engine.Engine { return e },
		Now:           func() (time.Duration, int64) { return 0, 1 },
		IsBusy:        func() bool { return isBusy },
		IsHandingOver: func() bool { return false },
		KeepView:      func(state *engine.Snapshot) (io.Writer, func()) { return io.Discard, state.Release },
		InBackground:  func(work, done func()) { work(); done() },
	}, &tasks)
	var outcomes []error
	saver.Schedule(func(err error) { outcomes = append(outcomes, err) })
	tasks.Run(0)
	if len(outcomes) > 0 {
		t.Fatalf("a file was written in the middle of an entry: %v", outcomes)
	}
	isBusy = false
	tasks.Run(0)
	if len(outcomes) != 1 || outcomes[0] != nil {
		t.Fatalf("got the outcomes %v, want one success", outcomes)
	}
	if _, err := os.Stat(cfg.RDBFile()); err != nil {
		t.Error(err)
	}
}
