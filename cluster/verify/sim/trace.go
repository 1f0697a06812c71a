package sim

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// trace keeps a hash of everything that has happened, and the last lines as text. Two runs
// of one seed must have the same hash.
type trace struct {
	w     *world
	hash  uint64
	lines []line // ring buffer of the most recent lines
	n     int
}

// line is one event of the trace. Its text is formatted only when it is shown.
type line struct {
	at     time.Duration
	node   int
	what   string
	format string
	args   []any
}

const tailLines = 400

func (t *trace) init(w *world) {
	t.w = w
	t.hash = 14695981039346656037
	t.lines = make([]line, tailLines)
}

func (t *trace) String(l line) string {
	who := "  -"
	if l.node > 0 {
		who = fmt.Sprintf(" n%d", l.node)
	}
	return strings.TrimRight(fmt.Sprintf("%12.6f%s %-9s %s", l.at.Seconds(), who, l.what, fmt.Sprintf(l.format, l.args...)), " ")
}

// add records an event of the given node, or of no particular node if the number is 0. The arguments are formatted
// later, so they must not change.
func (t *trace) add(node int, what, format string, args ...any) {
	l := line{t.w.now, node, what, format, args}
	t.mix(uint64(l.at))
	t.mix(uint64(node))
	t.text(what)
	t.keep(l)
}

func (t *trace) keep(l line) {
	t.lines[t.n%len(t.lines)] = l
	t.n++
	if t.w.opt.Trace != nil {
		fmt.Fprintln(t.w.opt.Trace, t.String(l))
	}
}

// mix adds a number to the hash only, for events that are too frequent for a line.
func (t *trace) mix(v uint64) {
	t.hash ^= v
	t.hash *= 0x9E3779B97F4A7C15
	t.hash ^= t.hash >> 29
}

func (t *trace) text(s string) {
	for i := range len(s) {
		t.hash = (t.hash ^ uint64(s[i])) * 1099511628211
	}
}

func (t *trace) tail() (out []string) {
	for i := max(0, t.n-len(t.lines)); i < t.n; i++ {
		out = append(out, t.String(t.lines[i%len(t.lines)]))
	}
	return out
}

// logger returns a node's logger, which adds lines but does not change the hash.
func (t *trace) logger(node int) *slog.Logger {
	add := func(text string) { t.keep(line{t.w.now, node, "log", "%s", []any{text}}) }
	handler := lineHandler{withDebug: t.w.opt.Debug, add: add}
	if d := t.w.deep; d != nil {
		handler.notice = func(message string) { d.notice(t.w.procs[node-1], message) }
	}
	return slog.New(handler)
}

// lineHandler turns the log records of a simulated node into single lines without a wall-clock time, so that the same
// seed always yields the same lines. It passes each line to add, and leaves out debug records unless withDebug is set.
type lineHandler struct {
	withDebug bool
	add       func(line string)
	notice    func(message string) // if not nil, it gets the messages of all levels
	attrs     []slog.Attr
}

func (h lineHandler) Enabled(_ context.Context, l slog.Level) bool {
	return l > slog.LevelDebug || h.withDebug || h.notice != nil
}

func (h lineHandler) Handle(_ context.Context, r slog.Record) error {
	if h.notice != nil {
		h.notice(r.Message)
	}
	if r.Level <= slog.LevelDebug && !h.withDebug {
		return nil
	}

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

func (h lineHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

func (h lineHandler) WithGroup(string) slog.Handler { return h }
