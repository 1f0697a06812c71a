package harness

import "flag"

// Thorough is the flag -thorough. No test of Foxtail reads it.
//
// Deprecated: Use IsLong of package testmain, which the environment variable TEST_LONG controls.
var Thorough = flag.Bool("thorough", false, "deprecated: set TEST_LONG=1 instead")

// Wipe removes the data of a stopped node, or fails the test.
//
// Deprecated: Use [os.RemoveAll] with the node's Dir.
func (n *Node) Wipe() {
	n.t.Helper()
	n.must(n.Node.Wipe())
}
