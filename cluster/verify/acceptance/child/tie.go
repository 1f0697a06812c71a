package child

import (
	"fmt"
	"os/exec"
	"sync"
	"syscall"
)

// Tie arranges for cmd to be killed when the calling process exits. Call it before cmd.Start, which returns the error
// if Tie failed.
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

// watch is a shell script that kills its process group when its standard input closes. It ignores SIGHUP, which the
// kernel sends to an orphaned group that has a stopped member, and then prints a line to signal that it is ready.
const watch = `trap '' HUP; echo; read nothing; kill -s KILL 0`

// watcher starts, once, the shell that kills the child processes when the test binary exits. The returned Cmd keeps
// the shell's standard input open.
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
