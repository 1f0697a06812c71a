package page

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/bench/report"
)

func TestPartialRunShowsItsFiguresAndNamesTheFailure(t *testing.T) {
	root, book := t.TempDir(), new(report.Book)
	add := func(group, cell, who, metric string, values ...float64) {
		for _, v := range values {
			book.Sample(report.Sample{Group: group, Cell: cell, Who: who, Metric: metric, Value: v})
		}
	}
	add("replicated", "SET, 50 clients", "Foxtail", "throughput", 90_000, 10_000, 54_321)
	add("applications", "one node: locks", "Foxtail", "CPU ratio", 8)
	add("applications", "one node: pub/sub", "Foxtail", "CPU ratio", 0.5)
	add("collections", "set, 200", "Foxtail", "resident", 3000)
	add("collections", "set, 200", "redis", "resident", 2000)
	add("upkeep", "mass expiry", "Foxtail", "removed", 297_000)
	add("upkeep", "mass expiry", "Foxtail", "duration", 1.5)
	add("migrate", "import --verify", "Foxtail", "duration", 12)
	add("production", "SET, 50 clients", "redis with WAITAOF", "throughput", 4321)
	run := Run{Benchmarks: []Benchmark{{Name: "replicated"}, {Name: "floor"}, {Name: "idle"}, {Name: "production"}}}
	run.Finish("production", []report.Row{{}})
	run.Finish("replicated", []report.Row{{}})
	run.Finish("floor", []report.Row{{}, {Err: errors.New("broken")}})
	err := errors.Join(book.Write(filepath.Join(root, ResultsDir)), run.Save(root),
		os.WriteFile(filepath.Join(root, readmePath), []byte("first\n## Performance\n\nold\n\n## Last\n"), 0o600))
	files, errRender := render(root)
	if err = errors.Join(err, errRender); err != nil {
		t.Fatal(err)
	}
	const headline = "| Foxtail, at the leader | 54,300 | not measured"
	for path, wanted := range map[string][]string{
		pagePath: {
			headline, "releases the lock | 8.00 |", "| **2.00** | **not measured** |",
			"| set | 200 | 3,000 | 2,000 | not measured | 1.50 |", ": `floor`, `idle`.",
			"| 297,000 in 1.50 s; ", "`foxtail import --verify` takes 12.0 s",
			"too.\n\n## The production setup\n", "`WAITAOF` | 4,320 |", "| as above |\n\n## Application workloads",
		},
		readmePath: {headline, "first\n## Performance\n\nThe table", ".\n\n## Last\n"},
	} {
		for _, want := range wanted {
			if !strings.Contains(files[path], want) {
				t.Errorf("%s lacks %q", path, want)
			}
		}
	}
}

func TestFiguresHaveAtMostThreeSignificantDigits(t *testing.T) {
	for value, want := range map[figure]string{
		0: "0", 0.0247: "0.025", 0.856: "0.86", 12.34: "12.3", 999.6: "1,000", 1_234_567: "1,230,000",
	} {
		if got := value.String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
