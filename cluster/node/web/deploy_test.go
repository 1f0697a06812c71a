package web

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The shipped alert rules and dashboard must use only metrics that a node exports.
func TestAlertsAndDashboardUseOnlyExistingMetrics(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	source := read("table.go") + read("metrics.go") + read("usage.go") + read("web.go")
	for _, path := range []string{"../../deploy/alerts.yaml", "../../deploy/dashboard.json"} {
		names := regexp.MustCompile(`\b(foxtail|redis)_\w+`).FindAllString(read(path), -1)
		if len(names) < 10 {
			t.Errorf("%s has only %d metrics", path, len(names))
		}
		for _, name := range names {
			if !strings.Contains(source, `"`+name+`"`) {
				t.Errorf("%s asks for %s, which there is not", path, name)
			}
		}
	}
}
