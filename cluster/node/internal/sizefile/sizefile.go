// Package sizefile reads the file that the directive cluster-size-file names.
package sizefile

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster/internal/ordinal"
)

// File tracks the desired number of nodes in the cluster, which it reads from a file that contains one number.
type File struct {
	path    string
	log     *slog.Logger
	size    atomic.Int64
	problem string // the last logged error, so that it is not logged repeatedly
}

// Open reads the file for the first time. A bad file is only logged, because a member can run without it.
func Open(path string, log *slog.Logger) *File {
	f := &File{path: path, log: log}
	f.refresh()
	return f
}

// Size returns the last size above 0 that the file had, or 0. It may be called on any goroutine.
func (f *File) Size() int { return int(f.size.Load()) }

// Watch reads the file every second until ctx ends.
func (f *File) Watch(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			f.refresh()
		}
	}
}

func (f *File) refresh() {
	size, err := readSize(f.path)
	if err != nil {
		if err.Error() != f.problem {
			f.log.Warn("cannot use cluster-size-file; the cluster size stays unchanged", "error", err)
		}
		f.problem = err.Error()
		return
	}
	f.problem = ""
	if size != 0 && f.size.Swap(size) != size { // scaling to zero stops the nodes, and must remove no member
		f.log.Info("read the wanted cluster size", "size", size)
	}
}

func readSize(path string) (int64, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	const limit = 64
	text, err := io.ReadAll(io.LimitReader(file, limit))
	if err != nil {
		return 0, err
	}
	size, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || len(text) == limit || size < 0 || size > ordinal.MaxSize {
		return 0, fmt.Errorf("%s must contain one number from 0 to %d", path, ordinal.MaxSize)
	}
	return size, nil
}
