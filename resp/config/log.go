package config

import (
	"io"
	"log/slog"
	"log/syslog"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
)

// LogFile is where the log goes. Any goroutine may use it.
type LogFile struct {
	path string // "": standard error
	mu   sync.Mutex
	to   io.Writer
	file *os.File // nil: standard error
}

// Write implements io.Writer.
func (f *LogFile) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.to.Write(p)
}

// Reopen opens the file anew, as it was renamed or removed. After an error the log goes on in the old one.
func (f *LogFile) Reopen() error {
	if f.path == "" {
		return nil
	}
	file, err := os.OpenFile(f.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	f.mu.Lock()
	old := f.file
	f.to, f.file = file, file
	f.mu.Unlock()
	if old == nil {
		return nil
	}
	return old.Close()
}

// Close closes the file, if it is not standard error.
func (f *LogFile) Close() error {
	if f.path == "" {
		return nil
	}
	return f.file.Close()
}

// OpenLog makes the logger that loglevel, log-format, logfile and syslog-enabled ask for. Its first lines say which
// settings have no effect.
func (c *Config) OpenLog() (*slog.Logger, *LogFile, error) { return c.OpenLogTo(os.Stderr) }

// OpenLogTo is OpenLog with another writer in the place of standard error.
func (c *Config) OpenLogTo(stderr io.Writer) (*slog.Logger, *LogFile, error) {
	level := map[string]slog.Level{
		"debug": slog.LevelDebug, "verbose": slog.LevelInfo, "notice": slog.LevelInfo, "warning": slog.LevelWarn, "nothing": math.MaxInt32,
	}
	var now slog.LevelVar
	now.Set(level[c.Str("loglevel")])
	c.OnChange("loglevel", func(v string) error { now.Set(level[v]); return nil })
	out := &LogFile{path: c.Str("logfile"), to: stderr}
	if err := out.Reopen(); err != nil {
		return nil, nil, err
	}
	format := func(w io.Writer) slog.Handler {
		if c.Str("log-format") == "json" {
			return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: &now, ReplaceAttr: durationsAsText})
		}
		return slog.NewTextHandler(w, &slog.HandlerOptions{Level: &now})
	}
	handler := format(out)
	if out.path == "" && isJournal(stderr) {
		handler = newLineHandler(format, func(l slog.Level, line []byte) error { return writeJournal(out, l, line) })
	}
	log := slog.New(handler)
	if c.Bool("syslog-enabled") {
		system, err := syslog.New(facilities[c.Str("syslog-facility")]|syslog.LOG_NOTICE, c.Str("syslog-ident"))
		if err != nil {
			log.Warn("can't connect to syslog, so syslog-enabled has no effect", "error", err)
		} else {
			log = slog.New(slog.NewMultiHandler(handler, newSyslogHandler(system, &now)))
		}
	}
	for _, name := range c.unknownEnv {
		log.Warn("an environment variable names no directive, and is ignored (see foxtail help directives)", "variable", name)
	}
	if names := c.withoutEffect(); len(names) > 0 {
		log.Info("these Redis directives have no effect in Foxtail", "directives", strings.Join(names, " "))
	}
	return log, out, nil
}

// durationsAsText has a JSON line say "49ms", as a line of text does, and not 49000000.
func durationsAsText(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}

// withoutEffect returns the directives that were given another value than the default, and mean nothing.
func (c *Config) withoutEffect() (names []string) {
	for i := range table {
		if d := &table[i]; d.Doc == "" && c.given[d.Name] && c.values[d.Name] != d.Default {
			names = append(names, d.Name)
		}
	}
	return names
}

// WritePidFile writes this process' id to where pidfile says, if it does. remove is to be called at the end. As in
// Redis, errors are warnings in the log: the node can do without the file.
func (c *Config) WritePidFile(log *slog.Logger) (remove func()) {
	path := c.Str("pidfile")
	if path == "" {
		return func() {}
	}
	if err := os.WriteFile(path, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		log.Warn("the pidfile was not written", "error", err)
		return func() {}
	}
	return func() {
		if err := os.Remove(path); err != nil {
			log.Warn("the pidfile was not removed", "error", err)
		}
	}
}
