package manual

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// binaryVariable tells the test binary that it runs in the namespaces of one page, and where the foxtail binary is.
const binaryVariable = "TEST_MANUAL_BINARY"

// stepTimeMax bounds one block. A block may compile the server.
const stepTimeMax = 5 * time.Minute

func TestShellBlocks(t *testing.T) {
	tier.Slow(t)
	for _, p := range readPages(t) {
		blocks := slices.DeleteFunc(p.blocks, func(b block) bool { return !b.needsMachine() })
		if len(blocks) == 0 {
			continue
		}
		t.Run(p.name(), func(t *testing.T) {
			if os.Getenv(binaryVariable) == "" {
				t.Parallel()
				runIsolated(t, p)
				return
			}
			lab, vars := newLab(t), variables{}
			for _, b := range blocks {
				vars.declare(b)
				runBlock(t, lab, vars, b)
			}
		})
	}
}

// runIsolated runs the page's test again in new namespaces, so that its network, mounts and processes end with it.
func runIsolated(t *testing.T, p page) {
	for _, name := range strings.Fields("unshare nsenter ip bash useradd openssl curl redis-cli redis-server " +
		"/usr/lib/systemd/systemd") {
		if _, err := exec.LookPath(name); err != nil {
			t.Skip(err)
		}
	}
	isolated := func(args ...string) *exec.Cmd {
		own := strings.Fields("--net --mount --pid --fork --kill-child --mount-proc")
		return child.Command("unshare", append(own, args...)...)
	}
	if out, err := isolated("ip", "link", "add", "lab", "type", "bridge").CombinedOutput(); err != nil {
		t.Skipf("it takes the permission to create namespaces and a bridge: %v %s", err, out)
	}
	cmd := isolated(os.Args[0], "-test.v", "-test.timeout=8m", "-test.run=^TestShellBlocks$/^"+p.name()+"$")
	cmd.Env = append(os.Environ(), binaryVariable+"="+harness.Binary(t), "TMPDIR="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if strings.Contains(string(out), "--- SKIP") {
		t.Skip(string(out))
	}
}

// steps returns the scripts of a block, each with the output that the page shows.
func (b block) steps() ([]exchange, error) {
	const document = " <<'END OF BLOCK'\n%sEND OF BLOCK\n"
	switch {
	case b.has("file"):
		return []exchange{{command: fmt.Sprintf("cat >%s"+document, b.instructions["file"], b.text)}}, nil
	case b.has("append"):
		return []exchange{{command: fmt.Sprintf("cat >>%s"+document, b.instructions["append"], b.text)}}, nil
	case b.has("background"):
		return []exchange{{command: "(\n" + b.text + ") >>/lab/background.log 2>&1 &\n"}}, nil
	case b.language == "console":
		return b.exchanges("$ ")
	}
	return []exchange{{command: b.text}}, nil
}

func runBlock(t *testing.T, lab *lab, vars variables, b block) {
	var shells []*shell
	for _, host := range strings.Fields(cmp.Or(b.instructions["on"], "admin")) {
		shells = append(shells, lab.shell(host))
	}
	together := len(shells)
	if b.has("one at a time") {
		together = 1
	}
	for group := range slices.Chunk(shells, together) {
		runSteps(t, lab, vars, b, group)
	}
}

func runSteps(t *testing.T, lab *lab, vars variables, b block, shells []*shell) {
	steps, err := b.steps()
	must(t, err)
	for _, step := range steps {
		script := vars.expand(step.command)
		// All machines start before any is awaited, because a node's start may wait for the other nodes.
		for _, s := range shells {
			s.start(script)
		}
		for _, s := range shells {
			check := func() error {
				output, status := s.wait(b.place)
				if step.output == "" && status != "0" {
					return fmt.Errorf("exit code %s, after the output\n%s", status, output)
				}
				if b.language != "console" {
					return nil
				}
				return vars.match(step.output, output)
			}
			err := check()
			if err != nil && b.has("retry") {
				harness.Within(t, retryTimeMax(lab), b.place+" on "+s.host+": "+script, func() error {
					s.start(script)
					return check()
				})
			} else if err != nil {
				t.Fatalf("%s on %s: %s\n%v", b.place, s.host, script, err)
			}
		}
	}
}

// retryTimeMax returns how long a command is retried: longer while a background block may still be compiling.
func retryTimeMax(lab *lab) time.Duration {
	if lab.hasRunGo {
		return stepTimeMax
	}
	return harness.WaitMax
}
