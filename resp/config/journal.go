package config

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"log/syslog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
)

// isJournal reports whether w is the standard error, and is connected to the systemd journal.
func isJournal(w io.Writer) bool {
	isStream, err := journal.StderrIsJournalStream()
	return w == os.Stderr && err == nil && isStream // A malformed JOURNAL_STREAM names no stream.
}

// writeJournal writes text with the priority prefix that the systemd journal expects on each line (sd-daemon(3)).
func writeJournal(w io.Writer, level slog.Level, text []byte) error {
	priority := syslog.LOG_DEBUG
	switch {
	case level >= slog.LevelError:
		priority = syslog.LOG_ERR
	case level >= slog.LevelWarn:
		priority = syslog.LOG_WARNING
	case level >= slog.LevelInfo:
		priority = syslog.LOG_INFO
	}
	var out []byte
	for line := range bytes.Lines(text) {
		out = fmt.Appendf(out, "<%d>%s", priority, line)
	}
	_, err := w.Write(out)
	return err
}

// PrintFatal prints a fatal error to standard error, with error priority if that is the systemd journal. It waits only
// for a bounded time, so that a blocked output does not keep the process from ending.
func PrintFatal(err error) {
	text := fmt.Appendln(nil, "foxtail:", err)
	stderr := os.Stderr
	written := make(chan struct{})
	go func() {
		defer close(written)
		if isJournal(stderr) {
			_ = writeJournal(stderr, slog.LevelError, text) // there is no place left to tell of an error
			return
		}
		stderr.Write(text)
	}()
	select {
	case <-written:
	case <-time.After(flushLimit):
	}
}
