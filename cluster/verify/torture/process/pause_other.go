//go:build !unix

package process

import "errors"

var errPause = errors.New("processes can't be paused on this system")

// Pause stops the process until Resume.
func (n *Node) Pause() error { return errPause }

// Resume continues a paused process.
func (n *Node) Resume() error { return errPause }
