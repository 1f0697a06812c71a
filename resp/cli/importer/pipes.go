package importer

import (
	"context"
	"fmt"
	"io"
	"os"
)

// standardStream is the file name for the standard input or output.
const standardStream = "-"

// isPipe reports whether path names a stream of bytes, such as a pipe or a device, which has no size and must not be
// replaced.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	isSpecialFile := err == nil && !info.Mode().IsRegular() && !info.IsDir()
	return path == standardStream || isSpecialFile
}

// isStandardOutput reports whether path names the standard output. The shell may have redirected /dev/stdout to a
// regular file.
func isStandardOutput(path string) bool {
	named, namedErr := os.Stat(path)
	output, outputErr := os.Stdout.Stat()
	isSameFile := namedErr == nil && outputErr == nil && os.SameFile(named, output)
	return path == standardStream || isSameFile
}

// interruptibly returns the result of work, or abandons the work when ctx ends. Nothing can interrupt a system call
// that waits for the other end of a pipe, and the command must still exit on a signal.
func interruptibly(ctx context.Context, work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// openPipe reads a pipe to its end into an unlinked temporary file, because an import reads its source twice.
func openPipe(ctx context.Context, path string) (source, error) {
	temp, err := os.CreateTemp("", "foxtail-import-*")
	if err != nil {
		return nil, fmt.Errorf("the data of a pipe needs a temporary file (see TMPDIR): %w", err)
	}
	defer temp.Close()
	if err := os.Remove(temp.Name()); err != nil {
		return nil, err
	}

	if err := interruptibly(ctx, func() error { return readPipe(path, temp) }); err != nil {
		return nil, err
	}
	data, err := mapOpenFile(temp)
	if err != nil {
		return nil, err
	}
	if len(data) == 0 {
		return nil, emptyError(path)
	}
	return source{{path: path, data: data, mapped: true, isPiped: true}}, nil
}

func readPipe(path string, to io.Writer) (err error) {
	pipe := os.Stdin
	if path != standardStream {
		if pipe, err = os.Open(path); err != nil {
			return err
		}
		defer pipe.Close()
	}

	_, err = io.Copy(to, pipe)
	return err
}
