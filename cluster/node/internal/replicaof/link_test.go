package replicaof

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// stoppedPrimary is a primary that has sent some writes of one byte each, and has then stopped.
type stoppedPrimary struct {
	Source
	drainedConn
	offset, end int64
}

func (p *stoppedPrimary) Dial(context.Context, string, int64) (SourceConn, error) { return p, nil }

func (p *stoppedPrimary) Stream() (string, int64, bool) { return "id", p.offset, false }
func (p *stoppedPrimary) Acknowledge(int64) error       { return syscall.EPIPE }
func (p *stoppedPrimary) Close()                        {}

func (p *stoppedPrimary) Next() ([][]byte, error) {
	if p.offset == p.end {
		return nil, io.EOF
	}
	p.offset++
	return bytes.Fields([]byte("INCR n")), nil
}

// lateLoop is an event loop that runs only while the link waits. It starts no goroutines.
type lateLoop struct {
	Sources
	turn func()
}

func (lateLoop) Go(func())   {}
func (lateLoop) Post(func()) {}

func (l lateLoop) Wait(c *sync.Cond) {
	c.L.Unlock()
	defer c.L.Lock()
	l.turn()
}

func linkTo(t *testing.T, primary Source, turn func(*sourceLink)) *sourceLink {
	l := &sourceLink{source: primary, from: engine.Following{ID: "id"}, stretchMax: stretchMax}
	l.f = &Replicator{log: slog.New(slog.DiscardHandler), sources: lateLoop{turn: func() { turn(l) }}}
	l.ctx, l.cancel = context.WithCancelCause(t.Context())
	l.changed = sync.NewCond(&l.mu)
	l.settings.Store(map[string]string{})
	l.goal.offset.Store(-1)
	return l
}

func TestReceivedWritesAreAppliedAfterThePrimaryHasStopped(t *testing.T) {
	applied := int64(0)
	l := linkTo(t, &stoppedPrimary{end: 3}, func(l *sourceLink) {
		entry := l.take()
		applied = entry.after
		l.done(entry)
	})

	if err := l.serve(); !errors.Is(err, io.EOF) || applied != 3 {
		t.Errorf("the link has ended with %v after %d writes, want io.EOF after 3 writes", err, applied)
	}
}

func TestFailedAcknowledgementDiscardsNoReceivedWrites(t *testing.T) {
	errStillOpen := errors.New("the link is still open")
	for state, want := range map[string]error{"connected": errStillOpen, "sync": syscall.EPIPE} {
		primary := new(stoppedPrimary)
		l := linkTo(t, primary, func(l *sourceLink) { l.close(errStillOpen) })
		l.state.Store(state)

		l.acknowledgeNow()
		l.acknowledge(primary, "id")

		if got := context.Cause(l.ctx); !errors.Is(got, want) {
			t.Errorf("in the state %s: got %v, want %v", state, got, want)
		}
	}
}
