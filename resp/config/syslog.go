package config

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"log/syslog"
	"sync"
)

var facilities = map[string]syslog.Priority{
	"user": syslog.LOG_USER, "local0": syslog.LOG_LOCAL0, "local1": syslog.LOG_LOCAL1, "local2": syslog.LOG_LOCAL2, "local3": syslog.LOG_LOCAL3,
	"local4": syslog.LOG_LOCAL4, "local5": syslog.LOG_LOCAL5, "local6": syslog.LOG_LOCAL6, "local7": syslog.LOG_LOCAL7,
}

// syslogFormat formats records for the system's log, which adds time and priority to each.
func syslogFormat(level slog.Leveler) func(io.Writer) slog.Handler {
	own := func(groups []string, a slog.Attr) slog.Attr {
		if len(groups) == 0 && (a.Key == slog.TimeKey || a.Key == slog.LevelKey) {
			return slog.Attr{}
		}
		return omitEmpty(groups, a)
	}
	return func(w io.Writer) slog.Handler {
		return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: own})
	}
}

// syslogWriter returns a function that sends a line with the priority of its level.
func syslogWriter(out *syslog.Writer) func(slog.Level, []byte) error {
	return func(level slog.Level, line []byte) error {
		switch {
		case level >= slog.LevelError:
			return out.Err(string(line))
		case level >= slog.LevelWarn:
			return out.Warning(string(line))
		case level >= slog.LevelInfo:
			return out.Notice(string(line))
		}
		return out.Debug(string(line))
	}
}

// lineHandler formats each record, and sends the line with its level.
type lineHandler struct {
	slog.Handler // writes to line
	line         *logLine
}

type logLine struct {
	mu   sync.Mutex
	text bytes.Buffer
	send func(slog.Level, []byte) error
}

func newLineHandler(format func(io.Writer) slog.Handler, send func(slog.Level, []byte) error) slog.Handler {
	line := &logLine{send: send}
	return lineHandler{format(&line.text), line}
}

// Handle implements slog.Handler. It formats the record and sends the resulting line with its level.
func (h lineHandler) Handle(ctx context.Context, r slog.Record) error {
	h.line.mu.Lock()
	defer h.line.mu.Unlock()
	h.line.text.Reset()
	if err := h.Handler.Handle(ctx, r); err != nil {
		return err
	}
	return h.line.send(r.Level, h.line.text.Bytes())
}

// WithAttrs implements slog.Handler.
func (h lineHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return lineHandler{h.Handler.WithAttrs(attrs), h.line}
}

// WithGroup implements slog.Handler.
func (h lineHandler) WithGroup(name string) slog.Handler {
	return lineHandler{h.Handler.WithGroup(name), h.line}
}
