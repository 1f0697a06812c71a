// Package redistest starts redis-server, which tests use as the reference for replies.
package redistest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
)

// Start runs a redis-server until the test ends, and returns a function that connects to the server. It skips the test
// if redis-server is not installed.
func Start(t testing.TB) (dial func() (net.Conn, error)) {
	t.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("no redis-server to compare with")
	}

	// The path of a Unix socket has a length limit that t.TempDir could exceed.
	dir, err := os.MkdirTemp("", "oracle")
	if err != nil {
		t.Fatal(err)
	}
	sock := filepath.Join(dir, "s")

	var out strings.Builder
	cmd := child.Command(path, "--port", "0", "--unixsocket", sock, "--save", "", "--appendonly", "no", "--dir", dir)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // fails only if it is gone already
		<-exited
		os.RemoveAll(dir)
	})

	dial = func() (net.Conn, error) { return net.Dial("unix", sock) }
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		c, err := dial()
		if err == nil {
			c.Close()
			return dial
		}

		select {
		case err := <-exited:
			// The cleanup function also waits for this result.
			exited <- err
			t.Fatalf("redis-server ended: %v\n%s", err, out.String())
		default:
		}
		if time.Now().After(deadline) {
			t.Fatal(fmt.Errorf("redis-server does not listen: %w", err))
		}
	}
}
