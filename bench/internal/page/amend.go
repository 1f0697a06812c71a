package page

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/bench/report"
)

// Amend replaces benchmarks in the recorded run of the module at root by those of a later run, whose files are in dir.
func Amend(root string, later *Run, dir string) error {
	run, err := readRun(root)
	if err != nil {
		return err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := later.mergeFile(file.Name(), dir, filepath.Join(root, ResultsDir)); err != nil {
			return err
		}
	}

	conditions := later.conditions()
	if later.Machine != run.Machine {
		conditions += " (" + later.Machine + ")"
	}
	run.Benchmarks = slices.DeleteFunc(run.Benchmarks, func(b Benchmark) bool { return later.has(b.Name) })
	for _, b := range later.Benchmarks {
		b.Repeated = conditions
		run.Benchmarks = append(run.Benchmarks, b)
	}
	return run.Save(root)
}

// conditions returns the date and the version of the run.
func (r *Run) conditions() string { return fmt.Sprintf("on %s with Foxtail %s", r.Date, r.Foxtail) }

// Repetitions returns the names of the benchmarks that Amend has replaced, by their conditions. It omits the benchmarks
// whose conditions were those of the rest of the run.
func (r *Run) Repetitions() map[string][]string {
	names := map[string][]string{}
	for _, b := range r.Benchmarks {
		if b.Repeated != "" && b.Repeated != r.conditions() {
			names[b.Repeated] = append(names[b.Repeated], b.Name)
		}
	}
	return names
}

func (r *Run) has(name string) bool { return r.Benchmark(name).Name != "" }

// mergeFile brings a file of r from one directory into the directory of the recorded run.
func (r *Run) mergeFile(name, from, to string) error {
	added, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		return err
	}

	var merge func(recorded, added string) string
	switch name {
	case report.SamplesFile:
		merge = r.mergeSamples
	case report.TableFile:
		merge = r.mergeTables
		name = TableFile
	default: // The file belongs to one benchmark.
		return os.WriteFile(filepath.Join(to, name), added, 0o644)
	}

	recorded, err := os.ReadFile(filepath.Join(to, name))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(to, name), []byte(merge(string(recorded), string(added))), 0o644)
}

func (r *Run) mergeSamples(recorded, added string) string {
	var kept strings.Builder
	for line := range strings.Lines(recorded) {
		if benchmark, _, _ := strings.Cut(line, ","); !r.has(benchmark) {
			kept.WriteString(line)
		}
	}
	_, belowHeader, _ := strings.Cut(added, "\n")
	return kept.String() + belowHeader
}

// mergeTables removes the sections of r's benchmarks, and appends the added table together with its conditions.
func (r *Run) mergeTables(recorded, added string) string {
	var kept strings.Builder
	isReplaced := false
	for line := range strings.Lines(recorded) {
		if isInTable := line[0] == '|' || line == "\n"; !isInTable {
			isReplaced = r.has(strings.Trim(line, "# \n"))
		}
		if !isReplaced {
			kept.WriteString(line)
		}
	}
	return kept.String() + "\n" + added
}
