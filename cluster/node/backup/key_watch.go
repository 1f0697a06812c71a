package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/seal"
)

const (
	keyCheckPause  = 2 * time.Second  // the interval between two readings of the key file
	keyReadTimeout = 30 * time.Second // a reading that takes longer counts as failed until it ends
)

// keyWatch notices that a key file no longer has the key that a node has loaded from it. The node's memory may then
// hold the last copy of the key, although the archive looks healthy.
type keyWatch struct {
	path     string
	id       string // the ID of the key in use
	readKeys func(path string) ([]*seal.Key, error)
	trouble  atomic.Pointer[string] // why the file does not yield the key, or nil
}

// run checks the file until ctx ends.
func (w *keyWatch) run(ctx context.Context, log *slog.Logger) {
	ticker := time.NewTicker(keyCheckPause)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		timeout := time.AfterFunc(keyReadTimeout, func() { w.report(log, w.path+" does not respond") })
		trouble := w.check()
		timeout.Stop()
		w.report(log, trouble)
	}
}

// report records the result of a check, and logs a change.
func (w *keyWatch) report(log *slog.Logger, trouble string) {
	if trouble == w.currentTrouble() {
		return
	}
	w.trouble.Store(&trouble)
	if trouble == "" {
		log.Info("archive-key-file has the archive's key again", "key", w.id)
	} else {
		log.Error("archive-key-file no longer has the archive's key; add the key to the file before the node restarts",
			"key", w.id, "because", trouble)
	}
}

// check returns why the file does not yield the key, or "". Any line may have the key, because a rotation puts the next
// key first before the node restarts. The result never quotes the file, because clients can read the status.
func (w *keyWatch) check() string {
	keys, err := w.readKeys(w.path)
	if pathErr, isUnreadable := errors.AsType[*fs.PathError](err); isUnreadable {
		return fmt.Sprintf("%s cannot be read: %v", w.path, pathErr.Err)
	}
	switch {
	case err != nil:
		return w.path + " is not a valid key file"
	case !slices.ContainsFunc(keys, func(k *seal.Key) bool { return k.ID == w.id }):
		return w.path + " has only other keys"
	}
	return ""
}

func (w *keyWatch) currentTrouble() string {
	if text := w.trouble.Load(); text != nil {
		return *text
	}
	return ""
}
