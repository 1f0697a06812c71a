package harness

// Wipe removes the data of a stopped node, or fails the test.
//
// Deprecated: Use [os.RemoveAll] with the node's Dir.
func (n *Node) Wipe() {
	n.t.Helper()
	n.must(n.Node.Wipe())
}
