package planted

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
)

// runner runs tests with a planted mistake enabled. The runner builds the test binary of a package at its first use.
type runner struct {
	overlay overlay

	mu       sync.Mutex        // guards binaries, and serializes builds so that they share compiled dependencies
	binaries map[string]string // the paths of the test binaries, by package directory
}

func newRunner(t *testing.T) *runner {
	return &runner{overlay: newOverlay(t), binaries: map[string]string{}}
}

func (r *runner) binary(t *testing.T, dir string) string {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.binaries[dir] == "" {
		r.binaries[dir] = r.overlay.build(t, "./"+dir, "test", "-c", "-vet=off", "-ldflags=-s -w")
	}
	return r.binaries[dir]
}

// expectCaught runs the test that c names with the mistake enabled, and requires it to fail with the expected message.
// That test is not repeated without the mistake, because the ordinary test run of its package does so.
func (r *runner) expectCaught(t *testing.T, mistake string, c catcher) {
	exactName := "^" + strings.ReplaceAll(regexp.QuoteMeta(c.test), "/", "$/^") + "$"
	tier := "0"
	if c.isSlow {
		tier = "1"
	}

	cmd := child.Command(r.binary(t, c.dir), append([]string{"-test.run", exactName}, c.flags...)...)
	cmd.Dir = filepath.Join(r.overlay.root, c.dir)
	cmd.Env = append(os.Environ(), "PLANT_MISTAKE="+mistake, "TEST_LONG="+tier)
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Fatalf("%s of %s passes despite the mistake, or is skipped:\n%s", c.test, c.dir, out)
	}

	failure := regexp.MustCompile(".*(" + c.failure + ").*").FindString(string(out))
	if failure == "" {
		t.Fatalf("%s of %s ends with %v, but without %#q:\n%s", c.test, c.dir, err, c.failure, out)
	}
	t.Logf("after %.1f s of CPU time: %.200s", cmd.ProcessState.UserTime().Seconds(), strings.TrimSpace(failure))
}
