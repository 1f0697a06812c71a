package process

import (
	"fmt"
	"os"
)

// Wipe removes the data of a stopped node.
//
// Deprecated: Use [os.RemoveAll] with the node's Dir.
func (n *Node) Wipe() error {
	if n.Running() {
		return fmt.Errorf("%s is running", n.Name)
	}
	return os.RemoveAll(n.Dir)
}
