package page

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/bench/report"
)

func TestAmendReplacesOnlyTheRepeatedBenchmarks(t *testing.T) {
	root, laterDir := t.TempDir(), t.TempDir()
	results := filepath.Join(root, ResultsDir)
	first, second := new(report.Book), new(report.Book)
	add := func(book *report.Book, row, group, cell, metric string, value float64) {
		book.Sample(report.Sample{Group: group, Cell: cell, Who: "Foxtail", Metric: metric, Value: value})
		book.Row(report.Row{Group: group, Name: row})
	}
	add(first, "outdated row", "zones", "mixed", "SET leader p50", 9)
	add(first, "kept row", "replicated", "SET, 50 clients", "throughput", 500)
	add(second, "new row", "zones", "mixed", "SET leader p50", 5)
	add(second, "new row", "zones", "mixed", "SET limit", 4)
	run := &Run{Benchmarks: []Benchmark{{Name: "zones"}, {Name: "replicated"}}}
	later := &Run{Date: "2030-01-02", Foxtail: "1.2.3", Benchmarks: []Benchmark{{Name: "zones"}}}

	err := errors.Join(first.Write(results), second.Write(laterDir), run.Save(root),
		os.Rename(filepath.Join(results, report.TableFile), filepath.Join(results, TableFile)),
		os.WriteFile(filepath.Join(root, readmePath), []byte("\n## Performance\n\n\n## Last\n"), 0o600),
		Amend(root, later, laterDir))
	files, errRender := render(root)
	table, errTable := os.ReadFile(filepath.Join(results, TableFile))
	if err = errors.Join(err, errRender, errTable); err != nil {
		t.Fatal(err)
	}

	all := files[pagePath] + files[readmePath] + string(table)
	for text, want := range map[string]bool{
		"| SET | leader | 4.00 | 5.00 |":            true,
		"| Foxtail, at the leader | 500 |":          true,
		"on 2030-01-02 with Foxtail 1.2.3: `zones`": true,
		"kept row":     true,
		"new row":      true,
		"outdated row": false,
	} {
		if got := strings.Contains(all, text); got != want {
			t.Errorf("the results contain %q: %v, want %v", text, got, want)
		}
	}
}
