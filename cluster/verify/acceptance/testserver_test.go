package acceptance

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// foxtail testserver must exit when its parent is killed, on SIGTERM, and on SHUTDOWN. It must remove its files in each
// case.
func TestTestserverExitsAndRemovesItsFiles(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for name, c := range map[string]struct {
		script string // the shell script that starts the server
		end    func(shell *exec.Cmd, addrs []string) error
	}{
		"its parent is killed": {`"$@" & wait`, func(shell *exec.Cmd, _ []string) error {
			return shell.Process.Kill()
		}},
		"SIGTERM": {`exec "$@"`, func(shell *exec.Cmd, _ []string) error {
			return shell.Process.Signal(syscall.SIGTERM)
		}},
		"SHUTDOWN": {`exec "$@"`, func(_ *exec.Cmd, addrs []string) error {
			for _, addr := range addrs {
				_, _ = harness.Ask(addr, "SHUTDOWN", "NOW") // SHUTDOWN closes the connection without a reply.
			}
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tmp := t.TempDir()
			shell := child.Command("/bin/sh", "-c", c.script, "sh", harness.Binary(t), "testserver",
				"--appendonly", "yes", "--nodes", "3", "--sentinel-port", "free")
			shell.Dir, shell.Env = tmp, append(os.Environ(), "TMPDIR="+tmp, "FOXTAIL_REQUIREPASS=ignored")
			pipe, err := shell.StdoutPipe()
			if err == nil {
				err = shell.Start()
			}
			if err != nil {
				t.Fatal(err)
			}
			out := bufio.NewReader(pipe)
			line, err := out.ReadString('\n')
			addrs := strings.Split(strings.TrimSpace(line), ",")
			if err != nil || len(addrs) != 3 {
				t.Fatalf("it prints %q, %v", line, err)
			}
			for i, args := range [][]string{{"SET", "a", "1", "EX", "3600"}, {"DEBUG", "FAST-FORWARD", "3600000"}} {
				if v, err := harness.Ask(addrs[i], args...); err != nil || v.Str != "OK" {
					t.Errorf("%v: %v, %v", args, v, err)
				}
			}
			if v, err := harness.Ask(addrs[2], "DBSIZE"); err != nil || v.Int != 0 {
				t.Errorf("DBSIZE after an hour: %v, %v", v, err)
			}

			if err := c.end(shell, addrs); err != nil {
				t.Fatal(err)
			}
			rest, err := io.ReadAll(out) // ReadAll returns when the server has exited.
			if err != nil || !strings.HasPrefix(string(rest), "sentinel-port 127.0.0.1:") {
				t.Errorf("after the addresses, it prints %q, %v", rest, err)
			}
			if err := shell.Wait(); err != nil && strings.HasPrefix(c.script, "exec") {
				t.Errorf("it ends with %v", err)
			}
			if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
				t.Errorf("it leaves %v, %v", left, err)
			}
		})
	}
}

func TestOnlyTestserverAllowsFastForward(t *testing.T) {
	t.Parallel()
	n := harness.Start(t, 1, "--appendonly", "no", "--enable-debug-command", "yes").Nodes[0]
	v, err := harness.Ask(n.Addr(), "DEBUG", "FAST-FORWARD", "1000")
	if err == nil || !strings.Contains(err.Error(), "the real clock") {
		t.Errorf("got %v, %v", v, err)
	}
}
