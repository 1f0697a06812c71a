package acceptance

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestNodeSendsSystemdNotifications(t *testing.T) {
	tier.Medium(t)
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_USEC", "300000")
	n := harness.NewNode(t, "supervised", "--supervised", "auto")
	if err := socket.SetReadDeadline(time.Now().Add(harness.WaitMax)); err != nil {
		t.Fatal(err)
	}
	n.Launch()
	expect := func(line string) {
		t.Helper()
		for buf := make([]byte, 4096); ; {
			size, err := socket.Read(buf)
			if err != nil {
				t.Fatalf("systemd is not told %s: %v", line, err)
			}
			if strings.Contains("\n"+string(buf[:size])+"\n", "\n"+line+"\n") {
				return
			}
		}
	}
	expect("READY=1")
	expect("WATCHDOG=1")
	if err := n.Stop(); err != nil {
		t.Errorf("the process ends with %v", err)
	}
	expect("STOPPING=1")
}
