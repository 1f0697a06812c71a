// Package page generates the benchmark page and README's section on performance from the recorded run.
//
// The prose is in the templates, and every result and verdict comes from the recorded samples. The prose must therefore
// hold for any result: it explains methods and causes, and never says which system is faster. The causes come from
// separate CPU profiles, and need a review after each new run.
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

//go:embed *.tmpl
var templates embed.FS

// Run holds the conditions of the recorded run.
type Run struct {
	Date, Machine                string
	Foxtail, Redis, Valkey, Etcd string // versions
	Keys                         int
	Benchmarks                   []Benchmark
}

// Benchmark holds the parameters and the outcome of one benchmark. Parameters that do not apply are zero.
type Benchmark struct {
	Name            string
	Rounds          int
	Reading         time.Duration
	IsComplete      bool
	Rows, NoisyRows int
}

// Finish records the outcome of the named benchmark, which must be in r.Benchmarks.
func (r *Run) Finish(name string, rows []report.Row) {
	b := &r.Benchmarks[slices.IndexFunc(r.Benchmarks, func(b Benchmark) bool { return b.Name == name })]
	b.Rows, b.IsComplete = len(rows), !slices.ContainsFunc(rows, func(row report.Row) bool { return row.Err != nil })
	for _, row := range rows {
		if row.Noise != "" {
			b.NoisyRows++
		}
	}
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
	record, errRecord := os.ReadFile(filepath.Join(root, runPath))
	readme, errReadme := os.ReadFile(filepath.Join(root, readmePath))
	groups, err := readSamples(filepath.Join(root, ResultsDir, report.SamplesFile))
	if err = errors.Join(err, errRecord, errReadme); err != nil {
		return nil, err
	}
	run := new(Run)
	if err := json.Unmarshal(record, run); err != nil {
		return nil, fmt.Errorf("%s: %w", runPath, err)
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
