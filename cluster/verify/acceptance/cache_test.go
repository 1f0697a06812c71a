package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// `go test` reuses a result while the files in the test's access log are unchanged. This test runs itself with such a
// log, and checks that a test which only builds the program has the program's files there.
func TestCachedResultsDependOnTheProgram(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const childVariable = "FOXTAIL_TEST_ONLY_BUILDS"
	harness.Binary(t)
	if os.Getenv(childVariable) != "" {
		return
	}
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	logPath := filepath.Join(t.TempDir(), "accesses")
	cmd := child.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.testlogfile="+logPath)
	cmd.Env = append(os.Environ(), childVariable+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	accesses, err := os.ReadFile(logPath)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{
		"go.mod", "main.go", "cluster/node", "cluster/node/serve.go", "cluster/node/web/console.html",
		"engine/internal/cmddocs/commands.txt",
	} {
		if !strings.Contains(string(accesses), "stat "+filepath.Join(root, path)+"\n") {
			t.Errorf("a change of %s does not invalidate the cached result of a test that builds the program", path)
		}
	}
}
