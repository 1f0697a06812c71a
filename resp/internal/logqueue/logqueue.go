// Package logqueue writes log lines on a goroutine of its own, so that an output that is blocked or broken never stops
// the goroutines that log.
package logqueue

import (
	"bytes"
	"log/slog"
	"sync"
	"time"
)

const (
	// bytesMax bounds the queue. Above it the oldest lines are dropped, because the newest ones explain an exit.
	bytesMax     = 1 << 20
	lineOverhead = 64

	// waitPerSecond is the total time per second that callers may wait for their lines to be written. Waiting lets the
	// lines survive a crash or a panic. Callers do not wait at all while the output has a backlog.
	waitPerSecond = 10 * time.Millisecond
)

// Queue is a bounded queue in front of one output. Any goroutine may use it.
type Queue struct {
	write  func(level slog.Level, line []byte) error
	report func(dropped int) error

	mu      sync.Mutex
	lines   []line
	size    int
	dropped int           // lines that were dropped since the last report
	drained chan struct{} // closed when the goroutine ends; nil: no goroutine runs
	waited  time.Duration // waited is the total time that callers have waited in the current one-second window.
	second  time.Time
}

type line struct {
	level slog.Level
	text  []byte
}

// New returns a queue that passes lines to write. When the output works again after lines were dropped, report writes
// their number. Both functions may block, and are never called concurrently. An empty queue has no goroutine.
func New(write func(level slog.Level, line []byte) error, report func(dropped int) error) *Queue {
	return &Queue{write: write, report: report}
}

// Add queues a copy of a line.
func (q *Queue) Add(level slog.Level, text []byte) {
	q.mu.Lock()
	q.lines = append(q.lines, line{level, bytes.Clone(text)})
	// A full queue drops its oldest lines, but never the new line.
	for q.size += len(text) + lineOverhead; q.size > bytesMax && len(q.lines) > 1; q.dropped++ {
		q.pop()
	}

	// drained is set while the writing goroutine runs. The caller does not wait behind such a backlog.
	if q.drained != nil {
		q.mu.Unlock()
		return
	}
	q.drained = make(chan struct{})
	go q.drain()

	// Waiting for the write lets the line survive a crash. All callers share one allowance of waiting time per second.
	began := time.Now()
	if began.Sub(q.second) >= time.Second {
		q.second = began
		q.waited = 0
	}
	allowed := waitPerSecond - q.waited
	q.mu.Unlock()
	if allowed > 0 {
		q.Flush(allowed)
		q.mu.Lock()
		q.waited += time.Since(began)
		q.mu.Unlock()
	}
}

// Flush waits until the queue is empty, and reports whether that happened within the limit.
func (q *Queue) Flush(limit time.Duration) bool {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return true
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-drained:
		return true
	case <-timer.C:
		return false
	}
}

// pop removes the oldest line. REQUIRES: mu is held.
func (q *Queue) pop() line {
	l := q.lines[0]
	q.lines[0], q.lines = line{}, q.lines[1:]
	q.size -= len(l.text) + lineOverhead
	return l
}

// drain writes lines until the queue is empty. A line that the output refuses counts as dropped.
func (q *Queue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 {
		l := q.pop()
		dropped := q.dropped
		q.dropped = 0
		q.mu.Unlock()
		if dropped > 0 && q.report(dropped) == nil {
			dropped = 0
		}
		if q.write(l.level, l.text) != nil {
			dropped++
		}
		q.mu.Lock()
		q.dropped += dropped
	}
	close(q.drained)
	q.lines = nil
	q.drained = nil
}
