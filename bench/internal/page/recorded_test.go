package page

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPagesShowTheRecordedRun(t *testing.T) {
	const root = "../../.."
	files, err := render(root)
	if err != nil {
		t.Fatalf("%v\nRecord a run with: go run ./bench -publish", err)
	}
	for path, want := range files {
		got, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != want {
			t.Errorf("%s differs from the recorded run. Edit the templates instead, and run: go run ./bench -render",
				path)
		}
	}
	// A complete run has every sample, so a gap means that a template asks for a name that no benchmark records.
	for line := range strings.Lines(files[pagePath]) {
		if strings.Contains(line, "| "+missingText) && !strings.Contains(files[pagePath], "The run is incomplete") {
			t.Errorf("a figure is missing: %s", line)
		}
	}
}
