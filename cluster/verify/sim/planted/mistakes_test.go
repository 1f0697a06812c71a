package planted

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

//ci:all
func TestEveryMistakeIsCaught(t *testing.T) {
	tier.Slow(t)
	runner := newRunner(t)

	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			runner.expectCaught(t, r.name, r.caughtBy)
		})
	}
}

func TestEveryMistakeNamesAnExistingTest(t *testing.T) {
	sources := map[string]string{}
	for _, r := range rows {
		c := r.caughtBy
		if sources[c.dir] == "" {
			sources[c.dir] = readTests(t, c.dir)
		}

		function, _, _ := strings.Cut(c.test, "/")
		if !strings.Contains(sources[c.dir], "\nfunc "+function+"(") {
			t.Errorf("%s: %s has no test %s", r.name, c.dir, function)
		}
	}
}

// readTests returns the text of all test files in a directory of the module.
func readTests(t *testing.T, dir string) string {
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}

	var all strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
