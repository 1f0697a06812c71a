// Package page generates the benchmark page and README's section on performance from the recorded run.
//
// The prose is in the templates, and every result comes from the recorded samples. The prose must therefore hold for
// any result: it explains methods, and never says which system is faster.
package page

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
)

// Paths are relative to the module's root.
const (
	ResultsDir = "bench/results"
	runPath    = ResultsDir + "/run.json"
	pagePath   = "docs/reference/benchmarks.md"
	readmePath = "README.md"
)

// TableFile is the name of the recorded table in ResultsDir.
const TableFile = "table.txt"

//go:embed *.tmpl
var templates embed.FS

// Run holds the conditions of the recorded run.
type Run struct {
	Date, Machine                string
	Foxtail, Redis, Valkey, Etcd string // versions
	Benchmarks                   []Benchmark
}

// Benchmark holds the parameters and the outcome of one benchmark. Parameters that do not apply are zero.
type Benchmark struct {
	Name       string
	Keys       int
	Rounds     int
	Reading    time.Duration
	IsComplete bool

	// Repeated has the conditions under which the benchmark was measured, if that was after the rest of the run.
	Repeated string `json:",omitempty"`
}

// Seconds returns the time for which each server is measured in one row.
func (b Benchmark) Seconds() float64 { return (time.Duration(b.Rounds) * b.Reading).Seconds() }

// Benchmark returns the parameters of the named benchmark, which are zero if the run lacks the benchmark.
func (r *Run) Benchmark(name string) Benchmark {
	for _, b := range r.Benchmarks {
		if b.Name == name {
			return b
		}
	}
	return Benchmark{}
}

// Finish records the outcome of the named benchmark, which must be in r.Benchmarks.
func (r *Run) Finish(name string, rows []report.Row) {
	b := &r.Benchmarks[slices.IndexFunc(r.Benchmarks, func(b Benchmark) bool { return b.Name == name })]
	b.IsComplete = !slices.ContainsFunc(rows, func(row report.Row) bool { return row.Err != nil })
}

// Incomplete returns the names of the benchmarks that have failed or have not run.
func (r *Run) Incomplete() (names []string) {
	for _, b := range r.Benchmarks {
		if !b.IsComplete {
			names = append(names, b.Name)
		}
	}
	return names
}

// Save writes r beside the samples of the module at root.
func (r *Run) Save(root string) error {
	text, err := json.MarshalIndent(r, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(root, runPath), append(text, '\n'), 0o644)
}

func readRun(root string) (*Run, error) {
	record, err := os.ReadFile(filepath.Join(root, runPath))
	if err != nil {
		return nil, err
	}
	run := new(Run)
	if err := json.Unmarshal(record, run); err != nil {
		return nil, fmt.Errorf("%s: %w", runPath, err)
	}
	return run, nil
}

// Update rewrites the benchmark page and README of the module at root.
func Update(root string) error {
	files, err := render(root)
	for path, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, path), []byte(text), 0o644))
	}
	return err
}

// render returns the content that the benchmark page and README must have, by path.
func render(root string) (map[string]string, error) {
	run, errRecord := readRun(root)
	readme, errReadme := os.ReadFile(filepath.Join(root, readmePath))
	groups, err := readSamples(filepath.Join(root, ResultsDir, report.SamplesFile))
	if err = errors.Join(err, errRecord, errReadme); err != nil {
		return nil, err
	}

	parsed, err := template.New("").Funcs(functions(groups)).ParseFS(templates, "*.tmpl")
	if err != nil {
		return nil, err
	}
	var page, section strings.Builder
	err = errors.Join(parsed.ExecuteTemplate(&page, "benchmarks.tmpl", run),
		parsed.ExecuteTemplate(&section, "readme.tmpl", run))
	if err != nil {
		return nil, err
	}

	const heading, nextHeading = "\n## Performance\n\n", "\n## "
	before, rest, _ := strings.Cut(string(readme), heading)
	_, after, ok := strings.Cut(rest, nextHeading)
	if !ok {
		return nil, fmt.Errorf("%s needs a section Performance, followed by another section", readmePath)
	}
	return map[string]string{
		pagePath: page.String(), readmePath: before + heading + section.String() + nextHeading + after,
	}, nil
}
