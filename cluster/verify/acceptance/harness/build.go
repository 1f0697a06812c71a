package harness

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/testcache"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

var build struct {
	once sync.Once
	bin  string
	err  error
}

// Main runs a package's tests, and returns the exit code. More tests than cores run in parallel, because the tests wait
// for nodes most of the time. Further rounds and the race detector need more CPU time, so fewer tests run then.
func Main(m *testing.M) int {
	flag.Parse()
	switch {
	case os.Getenv("TEST_RACE") != "":
		return testmain.Run(m)
	case testmain.IsLong():
		return testmain.RunWaiting(m, 4)
	}
	return testmain.RunWaiting(m, 6)
}

// Binary builds the module's program, once for all tests of a package. With
// TEST_RACE=1 in the environment it is built with the race detector. A change of the program
// invalidates the cached results of these tests. If TEST_BINARY has the absolute path of a program, such as an older
// release, Binary returns that path and builds nothing.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := Build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Build is like Binary, but returns its error. It is for examples, which have no testing.TB.
func Build() (path string, err error) {
	build.once.Do(func() { build.err = buildBinary() })
	return build.bin, build.err
}

func buildBinary() error {
	if build.bin = os.Getenv("TEST_BINARY"); build.bin != "" {
		return nil
	}

	root, err := ModuleRoot()
	if err != nil {
		return err
	}
	if err := testcache.DependOn(root, "."); err != nil {
		return err
	}

	// With -exec echo, go run prints the path of the executable instead of running the executable.
	args, env := []string{"run", "-exec", "echo"}, os.Environ()
	if os.Getenv("TEST_RACE") == "1" {
		args, env = append(args, "-race"), append(env, "CGO_ENABLED=1") // The race detector needs cgo.
		// A node with a data race ends, so that its test fails.
		if err := os.Setenv("GORACE", "halt_on_error=1"); err != nil {
			return err
		}
	}

	// go run caches the executable, so all test packages share one link step. The first run may print a temporary
	// path; only later runs print the path in the cache.
	for range 2 {
		var complaints bytes.Buffer
		cmd := exec.Command("go", append(args, ".")...)
		cmd.Dir, cmd.Env, cmd.Stderr = root, append(env, "PWD="+root), &complaints
		out, err := cmd.Output()
		if err != nil {
			return fmt.Errorf("go run: %w\n%s", err, complaints.Bytes())
		}

		build.bin = strings.TrimSpace(string(out))
		if _, err := os.Stat(build.bin); err == nil {
			return nil
		}
	}
	return fmt.Errorf("go run keeps no program: there is no %s", build.bin)
}

// BuildCommit compiles foxtail at a commit from the git history, and returns the path of the program. If the variable
// TEST_BINARY_ followed by the commit has an absolute path, BuildCommit returns that path and builds nothing.
func BuildCommit(t testing.TB, commit string) string {
	t.Helper()
	if exe := os.Getenv("TEST_BINARY_" + commit); exe != "" {
		return exe
	}

	root, err := ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	tarball, exe := filepath.Join(dir, "source.tar"), filepath.Join(dir, "foxtail")
	if out, err := exec.Command("git", "-C", root, "archive", "-o", tarball, commit).CombinedOutput(); err != nil {
		t.Skipf("there is no history here to build %s: %v: %s", commit, err, out)
	}
	for _, cmd := range []*exec.Cmd{exec.Command("tar", "-xf", tarball),
		exec.Command("go", "build", "-trimpath", "-o", exe, ".")} {
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	return exe
}

// ModuleRoot returns the directory of go.mod.
func ModuleRoot() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	mod := strings.TrimSpace(string(out))
	if mod == "" || mod == os.DevNull {
		return "", errors.New("not inside a module")
	}
	return filepath.Dir(mod), nil
}

// FreePort returns an unused port of 127.0.0.1. It never returns the same port twice.
func FreePort(t testing.TB) int {
	t.Helper()
	p, err := process.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return p
}
