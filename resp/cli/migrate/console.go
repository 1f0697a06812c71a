package migrate

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/resp/cli/progress"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// logPeriod is the time between two progress lines without a terminal.
const logPeriod = 5 * time.Second

// console prints the output, and reads the user's answers. Any goroutine may print.
type console struct {
	in            io.Reader
	out, errOut   io.Writer
	progress      *progress.Line
	isInteractive bool // in is a terminal
	hasTerminal   bool // the output goes to a terminal, where the progress line is redrawn

	mu       sync.Mutex
	writeErr error
	loggedAt time.Time
	isAsking bool // the prompt is the last output, and the progress line must not overwrite the user's answer

	answers chan string // closed at the end of the input
	reading sync.Once
}

// say prints a line. Control characters are escaped, because lines contain names from both servers.
func (c *console) say(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.write(launch.Printable(fmt.Sprintf(format, args...)) + "\n")
}

// write prints text at the start of a line. REQUIRES: c.mu is held.
func (c *console) write(text string) {
	c.progress.Clear()
	if c.isAsking {
		text = "\n" + text
		c.isAsking = false
	}
	if _, err := io.WriteString(c.out, text); err != nil {
		c.writeErr = fmt.Errorf("the output cannot be written: %w", err)
	}
}

// err returns an error if output has been lost.
func (c *console) err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writeErr
}

// showProgress shows the line that status returns, if a progress line is due.
func (c *console) showProgress(status func() string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.isAsking:
	case c.hasTerminal && c.progress.IsDue():
		c.progress.Show(launch.Printable(status()))
	case !c.hasTerminal && time.Since(c.loggedAt) >= logPeriod:
		c.loggedAt = time.Now()
		c.write(launch.Printable(status()) + "\n")
	}
}

// prompt asks for the cutover below the current status, unless the question is still on the screen. The result delivers
// each line that the user types, and is closed at the end of the input.
func (c *console) prompt(status func() string) <-chan string {
	c.reading.Do(func() {
		c.answers = make(chan string)
		go c.readAnswers()
	})

	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isAsking {
		c.write(launch.Printable(status()) + "\nType yes to cut over: ")
		c.isAsking = true
	}
	return c.answers
}

func (c *console) readAnswers() {
	defer close(c.answers)
	for lines := bufio.NewScanner(c.in); lines.Scan(); {
		c.answers <- strings.TrimSpace(lines.Text())
	}
}

// endPrompt records that the user's answer has ended the line of the prompt.
func (c *console) endPrompt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isAsking = false
}

// conclude prints a verdict, and returns its exit code. A success goes to the standard output, and a failure to the
// standard error. If that write fails, the other stream is tried.
func (c *console) conclude(v verdict) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.write("") // clears the progress line, and ends the line of an open question

	text := launch.Printable(v.advice) + "\n"
	if v.cause != nil {
		text = "foxtail migrate: " + launch.PrintableLines(v.cause.Error()) + "\n" + text
	}
	streams := []io.Writer{c.errOut, c.out}
	if v.code == exitDone {
		streams = []io.Writer{c.out, c.errOut}
	}
	for _, stream := range streams {
		if _, err := io.WriteString(stream, text); err == nil {
			break
		}
	}
	return v.code
}
