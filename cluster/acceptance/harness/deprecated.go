// Package harness keeps an import path of version 0.1. It only forwards to the package that has the code.
//
// Deprecated: Use github.com/laurocaetano/foxtail/cluster/node/acceptance/harness.
package harness

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
)

// These types are described in the new package.
type (
	Cluster = harness.Cluster
	Conn    = harness.Conn
	Node    = harness.Node
)

// These constants are described in the new package.
const (
	WaitMax = harness.WaitMax
)

// These variables are described in the new package.
var (
	Ask = harness.Ask
)

// Main calls [harness.Main].
func Main(m *testing.M) int { return harness.Main(m) }

// Binary calls [harness.Binary].
func Binary(t testing.TB) string { return harness.Binary(t) }

// Root calls [harness.ModuleRoot].
func Root() (string, error) { return harness.ModuleRoot() }

// FreePort calls [harness.FreePort].
func FreePort(t testing.TB) int { return harness.FreePort(t) }

// Dial calls [harness.Dial].
func Dial(addr string) (*Conn, error) { return harness.Dial(addr) }

// Start calls [harness.Start].
func Start(t testing.TB, n int, args ...string) *Cluster { return harness.Start(t, n, args...) }

// NewNode calls [harness.NewNode].
func NewNode(t testing.TB, name string, args ...string) *Node {
	return harness.NewNode(t, name, args...)
}
