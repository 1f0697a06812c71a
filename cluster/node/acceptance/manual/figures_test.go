package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Package bench compares the benchmark page with the recorded run. This test ties the README to that page.
func TestReadmeQuotesTheBenchmarkPage(t *testing.T) {
	readme, err := os.ReadFile(filepath.Join(module, "README.md"))
	must(t, err)
	benchmarks, err := os.ReadFile(filepath.Join(module, "docs/reference/benchmarks.md"))
	must(t, err)
	_, section, _ := strings.Cut(string(readme), "\n## Performance\n")
	section, _, _ = strings.Cut(section, "\n## ")
	figures := regexp.MustCompile(`\d+\.\d\d( at \d+ [kM]B)?|\d+ ms`).FindAllString(section, -1)
	if len(figures) == 0 {
		t.Error("README.md has no figures under the heading Performance")
	}
	for _, figure := range figures {
		if !strings.Contains(string(benchmarks), figure) {
			t.Errorf("README.md quotes %s, which the benchmark page does not have", figure)
		}
	}
}
