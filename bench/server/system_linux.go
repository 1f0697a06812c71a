package server

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttributes gives a child its own process group, and kills the child when the benchmark dies.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// memoryBytes returns the size of the machine's memory.
func memoryBytes() (uint64, error) {
	var info unix.Sysinfo_t
	err := unix.Sysinfo(&info)
	return info.Totalram * uint64(info.Unit), err
}
