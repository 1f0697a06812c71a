package progress

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"
)

const (
	redrawPause = 200 * time.Millisecond
	erase       = "\r\x1b[K"
)

// Line is the last line of a terminal, which is rewritten in place. The zero value has no terminal, and shows nothing.
// Any goroutine may call the methods.
type Line struct {
	terminal io.Writer

	mu      sync.Mutex
	shownAt time.Time
	hasText bool
}

// NewLine returns a line on the standard error, which shows nothing unless the standard error is a terminal.
func NewLine() *Line {
	if !term.IsTerminal(int(os.Stderr.Fd())) {
		return &Line{}
	}
	return &Line{terminal: os.Stderr}
}

// IsDue reports whether it is time to call Show.
func (l *Line) IsDue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.terminal != nil && time.Since(l.shownAt) >= redrawPause
}

// Show replaces the text of the line. It cuts a long text, because a wrapped line could not be erased.
func (l *Line) Show(text string) {
	if l.terminal == nil {
		return
	}
	if file, ok := l.terminal.(*os.File); ok {
		if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 1 {
			text = fmt.Sprintf("%.*s", width-1, text)
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprint(l.terminal, erase+text)
	l.hasText = true
	l.shownAt = time.Now()
}

// Clear erases the line, so that other output can follow.
func (l *Line) Clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clearLocked()
}

func (l *Line) clearLocked() {
	if l.hasText {
		fmt.Fprint(l.terminal, erase)
		l.hasText = false
	}
}

// printAbove erases the line, and writes text to out before the line can be shown again.
func (l *Line) printAbove(out io.Writer, text []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clearLocked()
	_, err := out.Write(text)
	return err
}
