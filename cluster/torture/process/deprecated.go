// Package process keeps an import path of version 0.1. It only forwards to the package that has the code.
//
// Deprecated: Use github.com/laurocaetano/foxtail/cluster/node/torture/process.
package process

import (
	"github.com/laurocaetano/foxtail/cluster/node/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
)

// These types are described in the new package.
type (
	Conn   = process.Conn
	Member = process.Member
	Node   = process.Node
)

// These constants are described in the new package.
const (
	WaitMax = process.WaitMax
)

// These variables are described in the new package.
var (
	ErrStays = process.ErrStays
)

// Dial calls [process.Dial].
func Dial(addr string) (*Conn, error) { return process.Dial(addr) }

// Ask calls [process.Ask].
func Ask(addr string, args ...string) (client.Value, error) { return process.Ask(addr, args...) }

// WaitVoters calls [process.WaitVoters].
func WaitVoters(nodes []*Node, want int) error { return process.WaitVoters(nodes, want) }

// Leader calls [process.Leader].
func Leader(nodes []*Node) (leader int, err error) { return process.Leader(nodes) }

// FreePort calls [process.FreePort].
func FreePort() (int, error) { return process.FreePort() }

// Until calls [process.Until].
func Until(what string, ask func() error) error { return process.Until(what, ask) }

// LogEnd calls [process.LogEnd].
func LogEnd(log string) string { return process.LogEnd(log) }
