//go:build !linux

package server

import (
	"errors"
	"syscall"
)

// childAttributes gives a child its own process group.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func memoryBytes() (uint64, error) { return 0, errors.ErrUnsupported }
