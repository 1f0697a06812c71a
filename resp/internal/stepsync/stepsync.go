// Package stepsync syncs a large file in steps while the file is written. One sync of gigabytes at the end would delay
// the syncs of a Raft log on the same disk, and could not be cancelled.
package stepsync

import (
	"io"
	"os"
)

const syncBytes = 8 << 20

// NewWriter returns a writer that syncs file after every few megabytes. The caller must still sync the end of the file.
func NewWriter(file *os.File) io.Writer { return &syncingWriter{to: file, sync: file.Sync} }

type syncingWriter struct {
	to       io.Writer
	sync     func() error
	unsynced int
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.unsynced += n
	if err != nil || w.unsynced < syncBytes {
		return n, err
	}

	w.unsynced = 0
	return n, w.sync()
}
