package process

import "syscall"

// Pause stops the process until Resume. It returns when the process does nothing any more.
func (n *Node) Pause() error {
	err := n.Signal(syscall.SIGSTOP)
	if err != nil {
		return err
	}
	for {
		var state syscall.WaitStatus
		if _, err = syscall.Wait4(n.cmd.Process.Pid, &state, syscall.WUNTRACED, nil); err != syscall.EINTR {
			return err
		}
	}
}

// Resume continues a paused process.
func (n *Node) Resume() error { return n.Signal(syscall.SIGCONT) }
