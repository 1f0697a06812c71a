package config

import (
	"errors"
	"io"
	"log/slog"
	"os"

	"golang.org/x/sys/unix"
)

// logRotation opens logfile again after the file was renamed or removed. Redis opens its file for each line, so the
// logrotate rules of its packages send no signal. Only the goroutine of the file's queue uses a logRotation, so a slow
// file system blocks no caller.
type logRotation struct {
	log       *LogFile
	format    func(io.Writer) slog.Handler
	hasWarned bool // the last attempt has failed too
}

// follow is called before each line. After an error, the log continues in the old file, which gets one warning.
func (r *logRotation) follow() {
	err := r.reopenIfMoved()
	if err != nil && !r.hasWarned {
		direct := slog.New(r.format(r.log.output()))
		direct.Warn("cannot reopen logfile; logging continues in the old file", "error", err)
	}
	r.hasWarned = err != nil
}

func (r *logRotation) reopenIfMoved() error {
	file, isFile := r.log.output().(*os.File)
	if !isFile || r.log.path == "" {
		return nil
	}

	opened, err := file.Stat()
	if errors.Is(err, os.ErrClosed) { // Reopen or Close has just replaced the file.
		return nil
	}
	if err != nil {
		return err
	}

	named, err := os.Stat(r.log.path)
	isInPlace := err == nil && os.SameFile(opened, named)
	if isInPlace || !opened.Mode().IsRegular() {
		return nil
	}

	if err := r.log.open(); err != nil {
		return err
	}
	return r.moveStandardStreams(opened)
}

// moveStandardStreams lets standard output and standard error follow the log if they lead to the old file, as in a
// daemon. The report of a crash would otherwise end in a file that logrotate has deleted.
func (r *logRotation) moveStandardStreams(old os.FileInfo) error {
	for fd, stream := range map[int]*os.File{unix.Stdout: os.Stdout, unix.Stderr: os.Stderr} {
		if info, err := stream.Stat(); err != nil || !os.SameFile(info, old) {
			continue
		}
		if err := r.log.duplicateTo(fd); err != nil {
			return err
		}
	}
	return nil
}
