package acceptance

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/testcache"
)

// The Go code in docs/develop/go-client.md compiles, and does not lose the error of a write.
func TestGoClientPageExampleReportsWriteErrors(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "develop", "go-client.md"))
	if err != nil {
		t.Fatal(err)
	}
	lines := regexp.MustCompile("(?s)db, err := client.Dial.*?\n```").FindString(string(page))
	n := harness.Start(t, 1, "--appendonly", "no").Nodes[0]
	do(t, n, "ACL", "SETUSER", "default", "resetkeys", "%R~*")
	file := filepath.Join(t.TempDir(), "put.go")
	program := `package main
		import ("context"; "fmt"; "github.com/laurocaetano/foxtail/resp/client")
		func main() { fmt.Print(run(context.Background())) }
		func run(ctx context.Context) error {
		` + regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(strings.TrimRight(lines, "`"), n.Addr()) + `
			return fmt.Errorf("it goes on with %q, %v", value, err)
		}`
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := goRun(root, file); err != nil || !strings.HasPrefix(string(out), "NOPERM") {
		t.Errorf("the program prints %q: %v", out, err)
	}
}

// goRun builds and runs a program that imports packages of the module at root, and returns the program's output.
func goRun(root, file string) ([]byte, error) {
	if err := testcache.DependOn(root, file); err != nil {
		return nil, err
	}
	cmd := child.Command("go", "run", file)
	cmd.Dir = root
	return cmd.CombinedOutput()
}
