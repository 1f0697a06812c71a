package acceptance

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestClosedTerminalStopsTheNodesOfDemoAndTorture(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for _, line := range []string{fmt.Sprint("demo --port ", demoPorts(t, 3)), "torture --rate 100 --faults cut-leader"} {
		// Reset the handling of SIGHUP, which the child would ignore if the tests run under nohup.
		cmd := child.Command("env", append([]string{"--default-signal=HUP", harness.Binary(t)}, strings.Fields(line)...)...)
		cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
		out, err := cmd.StdoutPipe()
		if err := errors.Join(err, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Signal(syscall.SIGTERM) // The process has already ended, unless the test has failed.
			_ = cmd.Wait()                          // The exit code depends on how far the command had come.
		})

		pid := fmt.Sprint(cmd.Process.Pid)
		var nodes []string
		harness.Within(t, harness.WaitMax, "the nodes of "+line, func() error {
			nodes = descendants(t, pid)
			if len(nodes) < 3 {
				return fmt.Errorf("only %q run", nodes)
			}
			return nil
		})

		if err := errors.Join(out.Close(), cmd.Process.Signal(syscall.SIGHUP)); err != nil {
			t.Fatal(err)
		}
		harness.Within(t, harness.WaitMax, "the end of "+line, func() error {
			for _, left := range append(nodes, pid) {
				if _, runs := parentOf(left); runs {
					return fmt.Errorf("process %s is left", left)
				}
			}
			return nil
		})
	}
}
