package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/page"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// publishTimeMax ends the published run in time to stay within 30 minutes, including compilation and cleanup.
const publishTimeMax = 28 * time.Minute

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// step is a benchmark of the published run, with its parameters.
type step struct {
	name      string
	rounds    int // 0 if the benchmark has no rounds
	readingMs int // 0 if the benchmark has no samples of a given length
	full      bool
	limitS    int // well above the usual duration, so that a hung benchmark leaves time for the others
}

// published lists the benchmarks whose results -publish writes to docs/reference/benchmarks.md. They are ordered by
// importance, because the run has a time limit, and a slow machine may exceed that limit before the end of the list.
var published = []step{
	{"replicated", 3, 800, false, 180},
	{"applications", 3, 250, false, 300},
	{"slow-disk", 3, 1000, false, 40},
	{"timers", 0, 1000, false, 40},
	{"floor", 5, 500, false, 60},
	{"reply-thread", 3, 1000, false, 120},
	{"exporter", 3, 200, false, 30},
	{"handshakes", 3, 500, false, 30},
	{"upkeep", 0, 1000, false, 200},
	{"upkeep-cluster", 0, 1000, false, 260},
	{"collections", 0, 0, false, 360},
	{"failover", 0, 0, true, 90},
	{"valkey", 3, 300, false, 90},
	{"everything", 3, 12, false, 420},
	{"idle", 0, 0, false, 30},
	{"round-trips", 0, 200, false, 60},
	{"hostile", 0, 400, true, 60},
	{"large-values", 2, 0, false, 180},
}

// publish replaces the recorded run by a new one, and regenerates the benchmark page and README's figures after every
// benchmark. The flags for sizes and -run still apply, for a quick trial. The working directory must be the module's
// root.
func publish(ctx context.Context, opt options, match *regexp.Regexp) error {
	ctx, cancel := context.WithTimeout(ctx, publishTimeMax)
	defer cancel()
	opt.out, opt.keys = page.ResultsDir, cmp.Or(opt.keys, 1_000_000)
	record, err := newRecord(opt)
	if err != nil {
		return err
	}
	var chosen []measurement
	for _, s := range published {
		m, settings := s.configure(opt)
		record.Benchmarks = append(record.Benchmarks, settings)
		if m.matches(match) {
			chosen = append(chosen, m)
		}
	}
	if err := removeRecordedRun(); err != nil {
		return err
	}
	opt.afterEach = func(b *bench) error {
		record.Finish(b.group, b.rows)
		version, _ := server.Installed(b.fleet.Foxtail) // a binary that cannot run has failed the benchmark
		record.Foxtail = versionNumber.FindString(version)
		// Markdown files belong in docs/, so the recorded table has another extension.
		err := os.Rename(filepath.Join(opt.out, report.TableFile), filepath.Join(opt.out, "table.txt"))
		return errors.Join(err, record.Save("."), page.Update("."))
	}
	err = measure(ctx, opt, chosen)
	if names := record.Incomplete(); len(names) > 0 {
		err = errors.Join(err, fmt.Errorf("incomplete benchmarks: %s", strings.Join(names, ", ")))
	}
	return err
}

// configure returns the step's benchmark with its parameters applied, and those parameters for the record.
func (s step) configure(opt options) (measurement, page.Benchmark) {
	settings := page.Benchmark{Name: s.name}
	if s.rounds > 0 {
		settings.Rounds = cmp.Or(opt.rounds, s.rounds)
	}
	if s.readingMs > 0 {
		settings.Reading = cmp.Or(opt.reading, time.Duration(s.readingMs)*time.Millisecond)
	}
	m := measurements[slices.IndexFunc(measurements, func(m measurement) bool { return m.name == s.name })]
	run := m.run
	m.run = func(ctx context.Context, b *bench) error {
		b.full, b.rounds, b.reading = s.full, max(1, settings.Rounds), settings.Reading
		b.everything.rounds, b.everything.reading = b.rounds, b.reading
		ctx, cancel := context.WithTimeout(ctx, time.Duration(s.limitS)*time.Second)
		defer cancel()
		return cmp.Or(run(ctx, b), ctx.Err())
	}
	return m, settings
}

// newRecord describes the run that starts now. It fails unless all compared servers are installed, so that a mistake
// shows before the previous results are removed.
func newRecord(opt options) (*page.Run, error) {
	if opt.alone || opt.everything.reference != "" {
		return nil, errors.New("-publish takes the other servers from the PATH: omit -alone and -reference")
	}
	record := &page.Run{Date: time.Now().UTC().Format(time.DateOnly), Machine: server.Describe(), Keys: opt.keys}
	for program, version := range map[string]*string{
		"redis-server": &record.Redis, "valkey-server": &record.Valkey, etcd: &record.Etcd,
	} {
		text, ok := server.Installed(program)
		if !ok {
			return nil, fmt.Errorf("-publish needs %s on the PATH", program)
		}
		*version = versionNumber.FindString(text)
	}
	if !strings.HasPrefix(record.Redis, "8.8.") {
		return nil, fmt.Errorf("-publish needs Redis 8.8, but the first redis-server on the PATH is %s", record.Redis)
	}
	return record, nil
}

// removeRecordedRun deletes the files of the previous run, so that none of them can be mistaken for a new result.
func removeRecordedRun() error {
	files, err := os.ReadDir(page.ResultsDir)
	if err != nil {
		return fmt.Errorf("-publish must run in the root of the source tree: %w", err)
	}
	for _, file := range files {
		err = errors.Join(err, os.Remove(filepath.Join(page.ResultsDir, file.Name())))
	}
	return err
}
