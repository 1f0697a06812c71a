// Package redis runs redis-server as the source of a migration, for tests.
package redis

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// Server is a redis-server: one process at a time, always with the same port and directory. Errors in its methods fail
// the test.
type Server struct {
	Port, Dir string

	t    *testing.T
	args []string
	cmd  *exec.Cmd // nil while no process runs
}

// Start starts a server that saves its data only for replicas and on request. Start skips the test if redis-server is
// not installed.
func Start(t *testing.T, args ...string) *Server {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed")
	}

	s := &Server{t: t, Port: strconv.Itoa(harness.FreePort(t)), Dir: t.TempDir()}
	// With a file, Redis starts a full synchronization at once.
	s.args = slices.Concat([]string{
		"--bind", "127.0.0.1", "--port", s.Port, "--dir", s.Dir, "--save", "", "--repl-diskless-sync", "no",
		"--enable-debug-command", "yes",
	}, args)
	t.Cleanup(s.Kill)
	s.Launch()
	return s
}

// Addr returns the address for clients.
func (s *Server) Addr() string { return net.JoinHostPort("127.0.0.1", s.Port) }

// Launch starts the process, and waits until the server has loaded its data.
func (s *Server) Launch() {
	s.t.Helper()
	cmd := child.Command("redis-server", s.args...)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
	harness.Within(s.t, harness.WaitMax, "the start of redis-server", func() error {
		_, err := harness.Ask(s.Addr(), "DBSIZE")
		return err
	})
}

// Kill ends the process with kill -9, if it runs.
func (s *Server) Kill() {
	s.t.Helper()
	if s.cmd == nil {
		return
	}
	s.Signal(os.Kill)
	_ = s.cmd.Wait() // Wait only reports the kill signal.
	s.cmd = nil
}

// Signal sends a signal to the running process.
func (s *Server) Signal(signal os.Signal) {
	s.t.Helper()
	if err := s.cmd.Process.Signal(signal); err != nil {
		s.t.Fatal(err)
	}
}

// Do runs a command, and returns the text of the reply.
func (s *Server) Do(args ...string) string {
	s.t.Helper()
	v, err := harness.Ask(s.Addr(), args...)
	if err != nil {
		s.t.Fatalf("redis-server: %q: %v", args, err)
	}
	return v.Str
}

// Fill creates small keys, from key:0 with the value value:0 onwards.
func (s *Server) Fill(keys int) {
	s.t.Helper()
	s.Do("DEBUG", "POPULATE", strconv.Itoa(keys))
}
