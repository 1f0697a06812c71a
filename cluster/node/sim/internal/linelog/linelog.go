// Package linelog turns the log records of a simulated node into single lines without a wall-clock time, so that the
// same seed always yields the same lines.
package linelog

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// New returns a logger that passes each line to add. Debug records are left out unless withDebug is set.
func New(withDebug bool, add func(line string)) *slog.Logger {
	return slog.New(handler{withDebug: withDebug, add: add})
}

type handler struct {
	withDebug bool
	add       func(line string)
	attrs     []slog.Attr
}

func (h handler) Enabled(_ context.Context, l slog.Level) bool {
	return l > slog.LevelDebug || h.withDebug
}

func (h handler) Handle(_ context.Context, r slog.Record) error {
	var b strings.Builder
	b.WriteString(r.Message)
	for _, a := range h.attrs {
		fmt.Fprintf(&b, " %s=%v", a.Key, a.Value)
	}
	for a := range r.Attrs {
		fmt.Fprintf(&b, " %s=%v", a.Key, a.Value)
	}
	h.add(b.String())
	return nil
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

func (h handler) WithGroup(string) slog.Handler { return h }
