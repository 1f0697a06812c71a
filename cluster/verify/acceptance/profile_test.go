package acceptance

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// workstation runs shell commands in a directory of its own, with foxtail in the PATH.
type workstation struct {
	t       *testing.T
	dir     string
	environ []string
}

func newWorkstation(t *testing.T) *workstation {
	bin := t.TempDir()
	if err := os.Symlink(harness.Binary(t), bin+"/foxtail"); err != nil {
		t.Fatal(err)
	}
	return &workstation{t: t, dir: t.TempDir(), environ: append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))}
}

func (w *workstation) need(programs ...string) {
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			w.t.Skip(err)
		}
	}
}

func (w *workstation) save(name, text string) {
	w.t.Helper()
	if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w *workstation) read(name string) string {
	w.t.Helper()
	data, err := os.ReadFile(filepath.Join(w.dir, name))
	if err != nil {
		w.t.Fatal(err)
	}
	return string(data)
}

// try runs a script until its first failure, and returns its output and its exit code.
func (w *workstation) try(script string) (out string, code int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 3*harness.WaitMax)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", script)
	child.Tie(cmd)
	cmd.Dir, cmd.Env, cmd.WaitDelay = w.dir, w.environ, harness.WaitMax
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		w.t.Fatal(err)
	}
	return string(text), cmd.ProcessState.ExitCode()
}

// expect runs a script, checks its exit code and that its output has each wanted text, and returns the output.
func (w *workstation) expect(script string, wantCode int, wants ...string) string {
	w.t.Helper()
	out, code := w.try(script)
	if code != wantCode {
		w.t.Fatalf("%s: exit code %d, want %d:\n%s", script, code, wantCode, out)
	}
	for _, want := range wants {
		if !strings.Contains(out, want) {
			w.t.Errorf("%s: the output lacks %q:\n%s", script, want, out)
		}
	}
	return out
}

func (w *workstation) run(script string) string {
	w.t.Helper()
	return w.expect(script, 0)
}

// withProfile starts a node with the user admin, and selects a profile whose first address has no node.
func withProfile(t *testing.T) (*workstation, *harness.Node) {
	w := newWorkstation(t)
	w.need("redis-cli")
	n := harness.Start(t, 1).Nodes[0]
	do(t, n, "SET", "greeting", "hello")
	do(t, n, "ACL", "SETUSER", "admin", "on", ">admin-secret", "~*", "&*", "+@all")
	do(t, n, "ACL", "SETUSER", "default", "off")

	w.save("password", "admin-secret\n")
	w.save("my profile", fmt.Sprintf("addresses localhost:%d,%s\nuser admin\npassword-file password\n",
		harness.FreePort(t), n.Addr()))
	w.environ = append(w.environ, "FOXTAILCLI_PROFILE="+w.dir+"/my profile", "NODE="+n.Addr())
	return w, n
}

func TestProfileReplacesTheFlagsOfAllTools(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	w, _ := withProfile(t)
	w.expect("cd / && foxtail status", 0, "1 of 1 up")
	w.run("foxtail status --ready $NODE; foxtail export dump.rdb")
	w.run("foxtail backup --from $NODE nightly; foxtail check nightly")
	w.expect("foxtail log --from $NODE", 0, "greeting")
	w.expect("foxtail cli -h 127.0.0.1 DEL greeting", 0, "1")
	w.run("foxtail import dump.rdb --to $NODE; foxtail restore nightly --keys '*' --to $NODE")
	w.expect("echo GET greeting | foxtail cli -h 127.0.0.1", 0, "hello")
	w.expect("foxtail cli -e -h 127.0.0.1 NOSUCH", 1, "unknown command")
	w.expect("foxtail=$(type -p foxtail); PATH=/nowhere $foxtail cli -h 127.0.0.1 PING", 1, "neither redis-cli nor")
	w.expect("foxtail status --user default", 3)
}

func TestProfileNeverChoosesATarget(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	w, n := withProfile(t)
	w.run("foxtail export dump.rdb; foxtail backup --from $NODE nightly")
	w.expect("foxtail cli FLUSHALL", 64, "-h")
	w.expect("foxtail import dump.rdb --replace", 64, "--to")
	w.expect("foxtail restore nightly --keys '*' --replace", 64, "--to")
	w.expect("foxtail restore --dir new", 64)
	w.expect("foxtail log", 64)
	w.expect("foxtail cli -h 127.0.0.1 GET greeting", 0, "hello")

	// These commands concern the local node, so even a broken profile does not affect them.
	w.environ = append(w.environ, "FOXTAILCLI_PROFILE=missing", fmt.Sprint("FOXTAIL_PORT=", n.Port))
	w.expect("foxtail status", 64, "FOXTAILCLI_PROFILE: open missing")
	for _, line := range []string{"status --ready", "recover nowhere", "control may-stop --socket nowhere"} {
		if out, _ := w.try("foxtail " + line); strings.Contains(out, "FOXTAILCLI_PROFILE") {
			t.Errorf("foxtail %s has read the profile: %s", line, out)
		}
	}
}

func TestSuggestedCommandsUseTheProfile(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	w, _ := withProfile(t)
	w.run("foxtail cli -e -h 127.0.0.1 SETRANGE large 3000000 x; foxtail cli -e -h 127.0.0.1 CONFIG SET maxmemory 2mb")
	var suggested string
	within(t, harness.WaitMax, "the advice to raise maxmemory", func() error {
		out, _ := w.try("foxtail status")
		if suggested = regexp.MustCompile(`foxtail cli .*CONFIG SET maxmemory .*`).FindString(out); suggested == "" {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
	w.expect("unset FOXTAILCLI_PROFILE; "+suggested, 0, "OK")
}
