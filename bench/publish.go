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

// publishTimeMax ends the published run, including the build of Foxtail, even if benchmarks remain.
const publishTimeMax = 30 * time.Minute

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// step is a benchmark of the published run, with its parameters.
type step struct {
	name    string
	rounds  int           // 0 if the benchmark has no rounds
	reading time.Duration // 0 if the benchmark has no samples of a given length
	keys    int           // 0 for the keys of the run
	rows    []string      // the rows to measure; nil for all
	full    bool
	needs   string        // the compared program besides redis-server, if any
	limit   time.Duration // well above the usual duration, so that a hung benchmark leaves time for the others
}

// published lists the benchmarks whose results -publish writes to docs/reference/benchmarks.md. They are ordered by
// importance, because the run has a time limit, and a slow machine may exceed that limit before the end of the list.
var published = []step{
	{name: "replicated", rounds: 5, reading: 2 * time.Second, needs: etcd, limit: 10 * time.Minute},
	{name: "production", rounds: 3, reading: 4 * time.Second, keys: 300_000, limit: 5 * time.Minute},
	{name: "applications", rounds: 3, reading: 2 * time.Second, rows: publishedWorkloads, limit: 13 * time.Minute},
	{name: "per-gigabyte", limit: 4 * time.Minute},
	{name: "migrate", limit: 6 * time.Minute},
	{name: "failover", full: true, limit: 150 * time.Second},
	{name: "zones", rounds: 3, reading: 3 * time.Second, limit: time.Minute},
	{name: "round-trips", rounds: 5, reading: 200 * time.Millisecond, limit: 3 * time.Minute},
	{name: "collections", rows: publishedSizes, needs: "valkey-server", limit: 3 * time.Minute},
	{name: "upkeep", rounds: 3, reading: time.Second, keys: 300_000, limit: 4 * time.Minute},
	{name: "upkeep-cluster", rounds: 3, reading: time.Second, keys: 300_000, limit: 10 * time.Minute},
}

// publishedWorkloads is a selection, so that each workload can run for longer. Every kind of application has a row, and
// the workloads in which Foxtail has compared worst must stay.
var publishedWorkloads = []string{
	"list queue", "idle workers", "reliable queue", "Lua queue", "string sessions", "hash sessions",
	"batched cache reads", "pipelined SET with TTL", "page cache", "fixed-window limiter", "leaderboard",
	"cache with eviction", "full cache of hashes",
}

// publishedSizes has every type, and the sizes at which Foxtail has compared worst.
var publishedSizes = []string{
	"string of 16 bytes, 1", "string of 200 bytes with TTL, 1", "session hash, 4", "session hash with field TTLs, 4",
	"hash, 200", "hash with field TTLs, 5", "list, 200", "set, 200", "set of integers, 200", "sorted set, 400",
	"stream, 200",
}

// publish replaces the recorded run by a new one, and regenerates the benchmark page and README's figures after every
// benchmark. With -run, only the selected benchmarks are replaced. The flags for sizes still apply, for a quick trial.
// The working directory must be the module's root.
func publish(ctx context.Context, opt options, match *regexp.Regexp) error {
	ctx, cancel := context.WithTimeout(ctx, publishTimeMax)
	defer cancel()
	opt.out = page.ResultsDir
	opt.limit = publishTimeMax // each step has a limit of its own
	steps := slices.DeleteFunc(slices.Clone(published), func(s step) bool { return !match.MatchString(s.name) })
	record, err := newRecord(opt, steps)
	if err != nil {
		return err
	}

	var chosen []measurement
	for _, s := range steps {
		m, settings := s.configure(opt)
		record.Benchmarks = append(record.Benchmarks, settings)
		chosen = append(chosen, m)
	}
	if len(steps) < len(published) {
		return publishSome(ctx, opt, record, chosen)
	}

	if err := removeRecordedRun(); err != nil {
		return err
	}
	opt.afterEach = func(b *bench) error {
		b.noteOutcome(record)
		// Markdown files belong in docs/, so the recorded table has another extension.
		err := os.Rename(filepath.Join(opt.out, report.TableFile), filepath.Join(opt.out, page.TableFile))
		return errors.Join(err, record.Save("."), page.Update("."))
	}
	err = measure(ctx, opt, chosen)
	return errors.Join(err, checkComplete(record))
}

// publishSome repeats some benchmarks of the recorded run. It changes nothing unless all of them are complete.
func publishSome(ctx context.Context, opt options, record *page.Run, chosen []measurement) (err error) {
	if opt.out, err = os.MkdirTemp(opt.tmp, "results"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(opt.out)) }()
	opt.afterEach = func(b *bench) error {
		b.noteOutcome(record)
		return nil
	}

	if err := errors.Join(measure(ctx, opt, chosen), checkComplete(record)); err != nil {
		return err
	}
	if err := page.Amend(".", record, opt.out); err != nil {
		return err
	}
	return page.Update(".")
}

// noteOutcome adds the benchmark that has just ended to the record.
func (b *bench) noteOutcome(record *page.Run) {
	record.Finish(b.group, b.rows)
	version, _ := server.Installed(b.fleet.Foxtail) // a binary that cannot run has failed the benchmark
	record.Foxtail = versionNumber.FindString(version)
}

func checkComplete(record *page.Run) error {
	if names := record.Incomplete(); len(names) > 0 {
		return fmt.Errorf("incomplete benchmarks: %s", strings.Join(names, ", "))
	}
	return nil
}

// configure returns the step's benchmark with its parameters applied, and those parameters for the record.
func (s step) configure(opt options) (measurement, page.Benchmark) {
	settings := page.Benchmark{Name: s.name, Keys: cmp.Or(opt.keys, s.keys, 1_000_000)}
	if s.rounds > 0 {
		settings.Rounds = cmp.Or(opt.rounds, s.rounds)
	}
	if s.reading > 0 {
		settings.Reading = cmp.Or(opt.reading, s.reading)
	}
	m := measurements[slices.IndexFunc(measurements, func(m measurement) bool { return m.name == s.name })]
	run := m.run
	m.run = func(ctx context.Context, b *bench) error {
		b.full = s.full
		b.rounds = max(1, settings.Rounds)
		b.reading = settings.Reading
		b.keys = settings.Keys
		b.everything.rows = cmp.Or(opt.everything.rows, s.rowPattern())
		ctx, cancel := context.WithTimeout(ctx, s.limit)
		defer cancel()
		return cmp.Or(run(ctx, b), ctx.Err())
	}
	return m, settings
}

// rowPattern returns the value of -rows that selects the step's rows, in every deployment.
func (s step) rowPattern() string {
	if s.rows == nil {
		return ""
	}
	return "(^|: )(" + strings.Join(s.rows, "|") + ")$"
}

// newRecord describes the run that starts now. It fails unless all compared servers are installed, so that a mistake
// shows before the previous results are removed.
func newRecord(opt options, steps []step) (*page.Run, error) {
	if len(steps) == 0 {
		return nil, errors.New("-run selects no benchmark of the page")
	}
	if opt.alone || opt.everything.reference != "" {
		return nil, errors.New("-publish takes the other servers from the PATH: omit -alone and -reference")
	}
	record := &page.Run{Date: time.Now().UTC().Format(time.DateOnly), Machine: server.Describe()}
	for program, version := range map[string]*string{
		"redis-server": &record.Redis, "valkey-server": &record.Valkey, etcd: &record.Etcd,
	} {
		text, ok := server.Installed(program)
		isNeeded := program == "redis-server" || slices.ContainsFunc(steps, func(s step) bool { return s.needs == program })
		if isNeeded && !ok {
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
