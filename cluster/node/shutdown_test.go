package node

import (
	"log/slog"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestShutdownIsAborted(t *testing.T) {
	db := &Node{Core: &Core{cfg: config.New()}, log: slog.New(slog.DiscardHandler), started: time.Now()}
	if err := db.abortStop(); err == nil {
		t.Error("nothing to abort, and no error")
	}
	db.signalled.Store(true)
	db.stop("test", false)
	if err := db.abortStop(); err != nil {
		t.Fatal(err)
	}
	if db.advanceShutdown() || db.isShuttingDown || db.signalled.Load() {
		t.Error("it ends all the same, or at the next signal")
	}
	db.stop("test", true)
	db.isShuttingDown = true
	if err := db.abortStop(); err == nil {
		t.Error("its ports are closed, and there is no error")
	}
}
