package process

import (
	"errors"
	"os"
)

// AllowStall makes Stall work from the node's next start.
func (n *Node) AllowStall() {
	n.Args = append(n.Args[:len(n.Args):len(n.Args)], "--stall-fsync-file", n.stallFile())
}

func (n *Node) stallFile() string { return n.Dir + ".stalled" }

// Stall makes every fsync of the node wait until EndStall.
func (n *Node) Stall() error { return os.WriteFile(n.stallFile(), nil, 0o600) }

// IsStalled reports whether Stall is in effect.
func (n *Node) IsStalled() bool {
	_, err := os.Stat(n.stallFile())
	return err == nil
}

// EndStall lets the node's fsyncs complete.
func (n *Node) EndStall() error {
	if err := os.Remove(n.stallFile()); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
