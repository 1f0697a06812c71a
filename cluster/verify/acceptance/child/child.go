// Package child starts processes that do not outlive a test binary, however it ends: with its last test, by a
// timeout, or by kill -9. Only tests import it.
//
//	cmd := child.Command("redis-server", "--port", port)    // in the place of exec.Command
//
// The processes are in one process group, and so are those that they start. The group's first member is a shell that
// reads from a pipe of the test binary. When the binary ends, the kernel closes the pipe, and the shell kills the
// group. Unlike Linux' signal at a parent's death, this reaches grandchildren, and works on each Unix.
//
// A test should still stop its own processes, so that they do not slow down later tests.
package child

import "os/exec"

// Command is like exec.Command, but the child process is killed when the calling process exits.
func Command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	Tie(cmd)
	return cmd
}
