package acceptance

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// doomedMark is the environment variable that enables TestKilledHelperProcess in a child process.
const doomedMark = "FOXTAIL_TEST_DOOMED"

// TestKilledHelperProcess is not a test, but the child process that TestKilledTestLeavesNoProcess kills.
func TestKilledHelperProcess(t *testing.T) {
	if os.Getenv(doomedMark) == "" {
		t.Skip("another test runs it")
	}
	harness.Start(t, 1).Nodes[0].Pause()
	port := fmt.Sprint(demoPorts(t, 1))
	if err := child.Command(harness.Binary(t), "demo", "--nodes", "1", "--port", port).Start(); err != nil {
		t.Fatal(err)
	}
	within(t, harness.WaitMax, "the demo's node", func() error {
		_, err := harness.Ask("127.0.0.1:"+port, "PING")
		return err
	})
	if testmain.IsLong() { // Cover the browser too, because chromedp has its own mechanism for killing it.
		startBrowser(t)
	}
	fmt.Println("ready")
	_, err := os.Stdin.Read(make([]byte, 1))
	t.Errorf("it was not killed: %v", err)
}

// When a test binary is killed with SIGKILL, all of its descendants must exit, including paused nodes and the children
// of its children.
func TestKilledTestLeavesNoProcess(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir, err := os.MkdirTemp("", "") // The path must be short, because the browser creates a Unix socket in it.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	doomed := child.Command(os.Args[0], "-test.run=^TestKilledHelperProcess$")
	doomed.Env = append(os.Environ(), doomedMark+"=1", "TMPDIR="+dir)
	_, inErr := doomed.StdinPipe() // The child blocks on this pipe until it is killed.
	out, outErr := doomed.StdoutPipe()
	if err := errors.Join(inErr, outErr, doomed.Start()); err != nil {
		t.Fatal(err)
	}
	said := ""
	for lines := bufio.NewScanner(out); lines.Scan() && lines.Text() != "ready"; {
		said += lines.Text() + "\n"
	}
	all := descendants(t, fmt.Sprint(doomed.Process.Pid))
	if len(all) < 4 {
		t.Errorf("want a shell, a node, the demo and its node, got %q\n%s", all, said)
	}
	if err := doomed.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = doomed.Wait() // Wait only reports the kill signal.
	within(t, harness.WaitMax, "the end of all processes", func() error {
		for _, pid := range all {
			if _, runs := parentOf(pid); runs {
				return fmt.Errorf("process %s is left", pid)
			}
		}
		return nil
	})
}

// descendants returns the PIDs of all direct and indirect children of a process.
func descendants(t *testing.T, pid string) []string {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	children := map[string][]string{}
	for _, e := range entries {
		if parent, runs := parentOf(e.Name()); runs {
			children[parent] = append(children[parent], e.Name())
		}
	}
	all := children[pid]
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all
}

// parentOf returns the PID of a process's parent, and whether the process is running. A zombie does not count as
// running.
func parentOf(pid string) (parent string, runs bool) {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if err != nil || len(fields) < 2 { // The process does not exist.
		return "", false
	}
	return fields[1], fields[0] != "Z"
}
