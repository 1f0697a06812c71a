package deploy

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// stagesVariable is the environment variable with the directory of the image's build stages. It is set only in the
// child process that runs a test in its own namespaces.
const stagesVariable = "TEST_DEPLOY_STAGES"

// isIsolated reports whether the test already runs in its own Linux namespaces, where the network has only loopback,
// all ports are free, and mounts and processes end with the test. If not, isIsolated runs the preparations, runs the
// test again in such namespaces, and returns false. The caller must then return.
func isIsolated(t *testing.T, preparations ...func(*testing.T)) bool {
	if os.Getenv(stagesVariable) != "" {
		run(t, "ip", "link", "set", "lo", "up")
		return true
	}
	tier.Slow(t)
	need(t, "unshare", "ip")
	t.Parallel()
	isolated := func(args ...string) *exec.Cmd {
		own := strings.Fields("--net --mount --pid --fork --kill-child --mount-proc")
		return child.Command("unshare", append(own, args...)...)
	}
	if out, err := isolated("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Skipf("it takes the right to make namespaces and to mount: %v %s", err, out)
	}
	must(t, buildStages())
	for _, prepare := range preparations {
		prepare(t)
	}
	_, subtests, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	cmd := isolated(os.Args[0], "-test.v", "-test.timeout=15m", "-test.run=^"+t.Name()+"$/"+subtests)
	cmd.Env = append(os.Environ(), stagesVariable+"="+scratch, "TMPDIR="+t.TempDir())
	out := output(t, cmd)
	t.Log(out)
	if strings.Contains(out, "--- SKIP") {
		t.SkipNow()
	}
	return false
}

// instruction is a line of the Dockerfile.
type instruction struct{ stage, name, rest string }

// dockerfile returns the instructions of the Dockerfile. The instructions of the last stage have an empty stage name.
func dockerfile() (all []instruction, err error) {
	text, err := os.ReadFile(files + "Dockerfile")
	stage := ""
	for line := range strings.Lines(string(text)) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == "FROM" {
			_, stage, _ = strings.Cut(rest, " AS ")
		}
		if name != "" && name != "#" {
			all = append(all, instruction{stage, name, strings.ReplaceAll(rest, "$TARGETARCH", "arch")})
		}
	}
	return all, err
}

// buildStages runs the Dockerfile's RUN commands without Docker, and replaces /out with a directory for each stage.
var buildStages = sync.OnceValue(func() error {
	all, err := dockerfile()
	for _, in := range all {
		if in.name != "RUN" || !strings.Contains(in.rest, "/out/") {
			continue
		}
		// Leave -trimpath to GOFLAGS, so that the build can reuse the packages that other tests have compiled.
		script := strings.NewReplacer("/out/", filepath.Join(scratch, in.stage, "out")+"/", " -trimpath", "")
		cmd := child.Command("sh", "-c", script.Replace(in.rest))
		cmd.Dir = module
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("RUN %s: %w\n%s", in.rest, err, out)
		}
	}
	return err
})

// mount mounts a file system, and unmounts it when the test ends.
func mount(t *testing.T, from, to, kind string, flags uintptr) {
	t.Helper()
	must(t, syscall.Mount(from, to, kind, flags, ""))
	t.Cleanup(func() { must(t, syscall.Unmount(to, syscall.MNT_DETACH)) })
}

// start starts a process that runs until the test ends. If the test fails, the process's output is logged.
func start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, cmd.Process.Kill())
		err := cmd.Wait()
		if t.Failed() {
			t.Logf("%v: %v\n%s", cmd, err, &log)
		}
	})
}

// succeeds repeats a command until it succeeds and its output contains mention.
func succeeds(t *testing.T, mention string, command func() *exec.Cmd) {
	t.Helper()
	harness.Within(t, harness.WaitMax, command().String(), func() error {
		if out, err := command().CombinedOutput(); err != nil || !strings.Contains(string(out), mention) {
			return fmt.Errorf("got %q (%v), want %q", out, err, mention)
		}
		return nil
	})
}
