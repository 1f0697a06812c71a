package copies

import (
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// restoreFrom returns a command that copies the cluster at an address into the temporary directory tmp, in clear text.
func restoreFrom(t *testing.T, address string) (cmd *exec.Cmd, tmp string) {
	tmp = t.TempDir()
	cmd = child.Command(harness.Binary(t), "restore", "--from", address, "--dir", t.TempDir(), "--dry-run")
	cmd.Env = append(cmd.Environ(), "TMPDIR="+tmp)
	return cmd, tmp
}

func TestRestoreIntoAClosedPipeLeavesNoPlainCopy(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := startOne(t)
	do(t, n, "SET", "k", "v")
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	reader.Close()
	defer writer.Close()

	cmd, tmp := restoreFrom(t, n.Addr())
	cmd.Stdout = writer
	if err := outcome(cmd); err != nil {
		t.Error(err)
	}
	if left := filesIn(t, tmp); len(left) > 0 {
		t.Errorf("the command has left %v", left)
	}
}

func TestRestoreLeavesNoPlainCopyAfterAHangup(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("the command would ignore SIGHUP like this process, which runs under nohup")
	}
	silentNode, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer silentNode.Close()
	if err := silentNode.SetDeadline(time.Now().Add(harness.WaitMax)); err != nil {
		t.Fatal(err)
	}

	cmd, tmp := restoreFrom(t, silentNode.Addr().String())
	var messages strings.Builder
	cmd.Stderr = &messages
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	conn, err := silentNode.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if len(filesIn(t, tmp)) == 0 {
		t.Error("the command has connected before it has created its directory")
	}

	if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	err = cmd.Wait()
	if left := filesIn(t, tmp); len(left) > 0 || !strings.Contains(messages.String(), "interrupted") {
		t.Errorf("the command has left %v, and has ended with %v: %s", left, err, &messages)
	}
}
