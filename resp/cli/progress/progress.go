// Package progress shows the current step of a long command in one line of a terminal:
//
//	loading the backup: 42 %, 1m5s
//
// The line travels in the command's context, because nodes run the same steps without a terminal. All functions do
// nothing for a context without a line. Steps do not nest, and the end of a step erases the line, so a command prints
// its results between steps, or through Writer. A command that composes its own text uses a Line directly.
package progress

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp/health"
)

// steps is the state of a command's steps.
type steps struct {
	line *Line
	done atomic.Int64 // the work that the current step has done
}

type contextKey struct{}

// OnTerminal returns a context whose steps appear on the standard error if that is a terminal, and ctx otherwise.
func OnTerminal(ctx context.Context) context.Context {
	terminal := NewLine().terminal
	if terminal == nil {
		return ctx
	}
	return On(ctx, terminal)
}

// On returns a context whose steps appear on the given terminal.
func On(ctx context.Context, terminal io.Writer) context.Context {
	return context.WithValue(ctx, contextKey{}, &steps{line: &Line{terminal: terminal}})
}

// IsShown reports whether the steps of a context appear on a terminal.
func IsShown(ctx context.Context) bool { return stepsOf(ctx) != nil }

func stepsOf(ctx context.Context) *steps {
	s, _ := ctx.Value(contextKey{}).(*steps)
	return s
}

// Step shows a step until end is called. total is the step's work, in the unit of Add. If total is 0, the unit is
// bytes, and the line shows their number instead of a percentage.
func Step(ctx context.Context, name string, total int64) (end func()) {
	s := stepsOf(ctx)
	if s == nil {
		return func() {}
	}

	s.done.Store(0)
	began := time.Now()
	redraw := func() {
		took := time.Since(began).Truncate(time.Second)
		s.line.Show(fmt.Sprintf("%s: %s%v", name, amount(s.done.Load(), total), took))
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
		s.line.Clear()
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

// Add counts work of the current step.
func Add(ctx context.Context, work int) {
	if s := stepsOf(ctx); s != nil {
		s.done.Add(int64(work))
	}
}

// Writer returns a writer for printing to out during a step. The writer holds back a line until its newline arrives,
// because the next redraw would erase an incomplete line.
func Writer(ctx context.Context, out io.Writer) io.Writer {
	if s := stepsOf(ctx); s != nil {
		return &writer{line: s.line, out: out}
	}
	return out
}

type writer struct {
	line *Line
	out  io.Writer

	mu   sync.Mutex
	held []byte
}

func (w *writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	text := append(w.held, p...)
	end := bytes.LastIndexByte(text, '\n') + 1
	w.held = text[end:]
	if end == 0 {
		return len(p), nil
	}
	return len(p), w.line.printAbove(w.out, text[:end])
}
