//go:build unix

package child

import (
	"fmt"
	"os/exec"
	"sync"
	"syscall"
)

// Tie makes a command that has not started end with this process at the latest. If it can't, Start says why.
func Tie(cmd *exec.Cmd) {
	shell, err := watcher()
	if err != nil {
		cmd.Err = fmt.Errorf("starting the shell that ends child processes: %w", err)
		return
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pgid = true, shell.Process.Pid
}

// watch kills its own group at the end of its input. It ignores the SIGHUP that a group with a paused member gets
// when it loses its parent, and prints a line once it does.
const watch = `trap '' HUP; echo; read nothing; kill -s KILL 0`

// watcher returns the running shell. The Cmd holds its input open.
var watcher = sync.OnceValues(func() (*exec.Cmd, error) {
	shell := exec.Command("/bin/sh", "-c", watch)
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := shell.StdinPipe(); err != nil {
		return nil, err
	}
	ready, err := shell.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := shell.Start(); err != nil {
		return nil, err
	}
	_, err = ready.Read(make([]byte, 1))
	return shell, err
})
