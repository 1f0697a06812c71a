package lint

import (
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// importRules enforces the layering of the packages. A rule applies to the packages in and below the directory below.
// Those packages must not depend on needs, even indirectly, and must not import mentions directly. If several rules
// match, the one with the longest path applies.
var importRules = []struct {
	below           string
	needs, mentions []string
}{
	// Package log is forbidden only as a direct import, because the stemmer module imports it for an unused function.
	{"engine", []string{"/cluster", "/resp", "/bench", "go.etcd.io/", "tidwall/redcon", "net"},
		[]string{"os", "syscall", "crypto/rand", "log"}},
	{"engine/internal/testhelp", []string{"/bench"}, nil},
	// Package transcript is a client that runs recorded sessions against any server.
	{"engine/transcript", []string{"/cluster", "/bench"}, nil},
	{"resp", []string{"/cluster", "/bench", "go.etcd.io/"}, nil},
	{"resp/reactor", []string{"/engine", "/cluster", "/resp/wire", "/resp/config", "tidwall/"}, nil},
	// Applications import the Go client, so it must not pull in the server.
	{"resp/client", []string{"/engine", "/cluster", "/resp/wire", "/resp/config", "/resp/reactor", "tidwall/"}, nil},
	{"cluster", []string{"/engine", "/resp", "/bench", "/cluster/verify", "tidwall/", "porcupine/"}, nil},
	// The metadata depends on the log alone.
	{"cluster/internal/metadata", []string{"/engine", "/resp", "/bench", "/cluster/verify", "/cluster/wal",
		"go.etcd.io/"}, []string{"time", "os", "net"}},
	// The rules about votes depend on a view alone.
	{"cluster/internal/voters", []string{"/engine", "/resp", "/bench", "/cluster/verify", "/cluster/wal",
		"go.etcd.io/"}, []string{"os", "net"}},
	// Package node combines engine, resp and cluster, and holds only the program.
	{"cluster/node", []string{"/bench", "/cluster/verify", "porcupine/"}, nil},
	{"cluster/verify", []string{"/bench"}, nil},
	// Applications import foxtailtest to start nodes, so it must not pull in the fault injection tools.
	{"cluster/foxtailtest", []string{"/bench", "/cluster/verify", "testing"}, nil},
	{"bench", []string{"/engine", "/cluster"}, nil},
	// The foxtail binary must contain no test code, and none of the benchmarks' libraries for charts and histograms.
	{"", []string{"/engine/transcript", "/cluster/verify/acceptance", "/bench", "gonum.org/", "HdrHistogram/"}, nil},
}

// utilities are the packages that any layer may import. They import only each other.
var utilities = []string{
	"cluster/fsync", "cluster/nodestatus", "cluster/nodestatus/report", "engine/binread", "engine/precondition",
}

func TestImportsFollowLayeringRules(t *testing.T) {
	goFiles(t) // Read all sources, so that a change to any of them invalidates the cached test result.
	const form = `{{.ImportPath}}|{{join .Imports " "}}|{{join .Deps " "}}`
	out, err := exec.Command("go", "list", "-f", form, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	const module = "github.com/laurocaetano/foxtail"
	used := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		parts := strings.Split(strings.TrimSpace(line), "|")
		pkg := strings.TrimPrefix(strings.TrimPrefix(parts[0], module), "/")
		rule := importRules[len(importRules)-1]
		for _, r := range importRules {
			if below(pkg, r.below) && len(r.below) > len(rule.below) {
				rule = r
			}
		}
		used[rule.below] = true
		forbid(t, pkg, module, strings.Fields(parts[1]), rule.mentions)
		needs := slices.DeleteFunc(strings.Fields(parts[2]), func(path string) bool {
			return slices.Contains(utilities, strings.TrimPrefix(path, module+"/"))
		})
		forbid(t, pkg, module, needs, rule.needs)
		if slices.Contains(utilities, pkg) {
			forbid(t, pkg, module, needs, []string{"/engine", "/resp", "/cluster"})
		}
	}
	if len(used) != len(importRules) {
		t.Errorf("only the rules for %v were used", slices.Sorted(maps.Keys(used)))
	}
}

// slowToCompile are modules that only tests with the build tag integration may import.
var slowToCompile = []string{"github.com/redis/", "github.com/chromedp/"}

func TestDefaultTestsAvoidSlowModules(t *testing.T) {
	tier.Medium(t)
	goFiles(t) // Read all sources, so that a change to any of them invalidates the cached test result.
	const form = `{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}`
	out, err := exec.Command("go", "list", "-tags=", "-f", form, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		forbid(t, paths[0]+" without the build tag integration", "", paths[1:], slowToCompile)
	}
}

func below(pkg string, dirs ...string) bool {
	for _, d := range dirs {
		if pkg == d || strings.HasPrefix(pkg, d+"/") {
			return true
		}
	}
	return false
}

// forbid fails the test for each import that matches a pattern. "/x" matches a directory of this module, "x/" matches a
// prefix or an element of another module's path, and "x" matches exactly that package.
func forbid(t *testing.T, pkg, module string, imports, patterns []string) {
	t.Helper()
	for _, p := range patterns {
		for _, imp := range imports {
			switch {
			case strings.HasPrefix(p, "/"):
				if !below(strings.TrimPrefix(imp, module), p) {
					continue
				}
			case strings.Contains(p, "/"):
				if !strings.Contains(imp+"/", p) {
					continue
				}
			case imp != p:
				continue
			}
			t.Errorf("%s must not depend on %s", pkg, imp)
		}
	}
}
