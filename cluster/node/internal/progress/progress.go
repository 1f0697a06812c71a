// Package progress shows the current step of a long command in one line of a terminal:
//
//	loading the backup: 42 %, 1m5s
//
// The line travels in the command's context, because nodes run the same steps without a terminal. All functions do
// nothing for a context without a line. Steps do not nest, and the end of a step erases the line, so a command prints
// its results between steps, or through Writer.
package progress

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp/health"
	"golang.org/x/term"
)

const (
	redrawPause = 200 * time.Millisecond
	erase       = "\r\x1b[K"
)

// line is the last line of a terminal.
type line struct {
	terminal io.Writer
	drawing  sync.Mutex
	done     atomic.Int64 // the work that the current step has done
}

type contextKey struct{}

// OnTerminal returns a context whose steps appear on the standard error if that is a terminal, and ctx otherwise.
func OnTerminal(ctx context.Context) context.Context {
	if !term.IsTerminal(int(os.Stderr.Fd())) {
		return ctx
	}
	return On(ctx, os.Stderr)
}

// On returns a context whose steps appear on the given terminal.
func On(ctx context.Context, terminal io.Writer) context.Context {
	return context.WithValue(ctx, contextKey{}, &line{terminal: terminal})
}

func lineOf(ctx context.Context) *line {
	l, _ := ctx.Value(contextKey{}).(*line)
	return l
}

// Step shows a step until end is called. total is the step's work, in the unit of Add. If total is 0, the unit is
// bytes, and the line shows their number instead of a percentage.
func Step(ctx context.Context, name string, total int64) (end func()) {
	l := lineOf(ctx)
	if l == nil {
		return func() {}
	}

	l.done.Store(0)
	began := time.Now()
	redraw := func() {
		l.draw(fmt.Sprintf("%s: %s%v", name, amount(l.done.Load(), total), time.Since(began).Truncate(time.Second)))
	}

	ended := make(chan struct{})
	var redrawing sync.WaitGroup
	redrawing.Go(func() {
		for {
			redraw()
			select {
			case <-ended:
				return
			case <-time.After(redrawPause):
			}
		}
	})

	return func() {
		close(ended)
		redrawing.Wait()
		redraw()
		l.draw("")
	}
}

func amount(done, total int64) string {
	switch {
	case total > 0:
		return fmt.Sprintf("%d %%, ", min(done, total)*100/total)
	case done > 0:
		return health.Bytes(done) + ", "
	}
	return ""
}

func (l *line) draw(text string) {
	l.drawing.Lock()
	defer l.drawing.Unlock()
	fmt.Fprint(l.terminal, erase+text)
}

// Add counts work of the current step.
func Add(ctx context.Context, work int) {
	if l := lineOf(ctx); l != nil {
		l.done.Add(int64(work))
	}
}

// Writer returns a writer for printing to out during a step. The writer holds back a line until its newline arrives,
// because the next redraw would erase an incomplete line.
func Writer(ctx context.Context, out io.Writer) io.Writer {
	if l := lineOf(ctx); l != nil {
		return &writer{line: l, out: out}
	}
	return out
}

type writer struct {
	line *line
	out  io.Writer
	held []byte
}

func (w *writer) Write(p []byte) (int, error) {
	w.line.drawing.Lock()
	defer w.line.drawing.Unlock()

	text := append(w.held, p...)
	end := bytes.LastIndexByte(text, '\n') + 1
	w.held = text[end:]
	if end == 0 {
		return len(p), nil
	}

	fmt.Fprint(w.line.terminal, erase)
	_, err := w.out.Write(text[:end])
	return len(p), err
}
