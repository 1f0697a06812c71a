package acceptance

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// doomedMark is the variable that makes this program the test binary that is killed.
const doomedMark = "FOXTAIL_TEST_DOOMED"

// TestDoomed is the process that TestKilledTestLeavesNoProcess kills.
func TestDoomed(t *testing.T) {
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
	if testmain.IsLong() { // chromedp has its own way to end it
		startBrowser(t)
	}
	fmt.Println("ready")
	_, err := os.Stdin.Read(make([]byte, 1))
	t.Errorf("it was not killed: %v", err)
}

// After kill -9 of a test binary, its nodes are gone, paused ones too, and so are the children of its children.
func TestKilledTestLeavesNoProcess(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir, err := os.MkdirTemp("", "") // short, as the browser has a socket there
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	doomed := child.Command(os.Args[0], "-test.run=^TestDoomed$")
	doomed.Env = append(os.Environ(), doomedMark+"=1", "TMPDIR="+dir)
	_, inErr := doomed.StdinPipe() // it waits there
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
	_ = doomed.Wait() // killed: the error says so
	within(t, harness.WaitMax, "the end of all processes", func() error {
		for _, pid := range all {
			if _, runs := parentOf(pid); runs {
				return fmt.Errorf("process %s is left", pid)
			}
		}
		return nil
	})
}

// descendants returns the numbers of the children of a process, of their children, and so on.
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

// parentOf returns the parent of a process, and whether the process runs. A zombie does not.
func parentOf(pid string) (parent string, runs bool) {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if err != nil || len(fields) < 2 { // there is no such process
		return "", false
	}
	return fields[1], fields[0] != "Z"
}
