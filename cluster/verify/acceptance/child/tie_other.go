//go:build !unix

package child

import "os/exec"

// Tie leaves the command as it is: this system has no process groups.
func Tie(*exec.Cmd) {}
