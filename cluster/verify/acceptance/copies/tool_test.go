package copies

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// exitBySignal is the exit code of a process that a signal has killed.
const exitBySignal = -1

// runningTool is a foxtail command that runs while the test acts on the servers.
type runningTool struct {
	t        *testing.T
	process  *os.Process
	exited   chan struct{} // closed when the output and exitCode are final
	exitCode int

	mu      sync.Mutex
	printed strings.Builder
}

// startTool starts a foxtail command whose standard streams are the file streams, and collects its output from screen.
func startTool(t *testing.T, streams, screen *os.File, args ...string) *runningTool {
	t.Helper()
	return startProcess(t, streams, screen, child.Command(harness.Binary(t), args...))
}

// startProcess is like startTool for any program.
func startProcess(t *testing.T, streams, screen *os.File, cmd *exec.Cmd) *runningTool {
	t.Helper()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = streams, streams, streams
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	streams.Close() // Otherwise the output would never end.

	tool := &runningTool{t: t, process: cmd.Process, exited: make(chan struct{})}
	go func() {
		defer close(tool.exited)
		io.Copy(tool, screen) // Reading a closed pseudoterminal always ends with EIO.
		cmd.Wait()            // The exit code says how the process has ended.
		tool.exitCode = cmd.ProcessState.ExitCode()
	}()
	t.Cleanup(func() {
		cmd.Process.Kill() // The process has usually ended.
		<-tool.exited
		if t.Failed() {
			t.Logf("%s has printed:\n%s", cmd, tool.output())
		}
	})
	return tool
}

// startToolInScript starts a foxtail command without a terminal.
func startToolInScript(t *testing.T, args ...string) *runningTool {
	t.Helper()
	return startInScript(t, child.Command(harness.Binary(t), args...))
}

func startInScript(t *testing.T, cmd *exec.Cmd) *runningTool {
	t.Helper()
	screen, streams, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { screen.Close() })
	return startProcess(t, streams, screen, cmd)
}

// Write implements io.Writer.
func (r *runningTool) Write(text []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.printed.Write(text)
}

func (r *runningTool) output() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.printed.String()
}

// wait returns the exit code.
func (r *runningTool) wait() int {
	r.t.Helper()
	select {
	case <-r.exited:
	case <-time.After(harness.ManyCommitsMax):
		r.t.Fatalf("the command still runs after %v", harness.ManyCommitsMax)
	}
	return r.exitCode
}

func (r *runningTool) wantExit(code int) {
	r.t.Helper()
	if got := r.wait(); got != code {
		r.t.Fatalf("the exit code is %d, want %d", got, code)
	}
}

func (r *runningTool) wantOutput(text string) {
	r.t.Helper()
	if !strings.Contains(r.output(), text) {
		r.t.Errorf("the output lacks %q", text)
	}
}
