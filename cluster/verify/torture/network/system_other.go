//go:build !linux

package network

import (
	"errors"
	"os/exec"
)

type system struct{}

func (system) close() {}

var errSystem = errors.New("network namespaces need Linux")

// NewSwitch returns an error, because network namespaces need Linux.
func NewSwitch(int, uint64) (*Switch, error) { return nil, errSystem }

// Addr returns "", because network namespaces need Linux.
func (n *Switch) Addr(int) string { return "" }

// Start returns an error, because network namespaces need Linux.
func (n *Switch) Start(int, *exec.Cmd) error { return errSystem }
