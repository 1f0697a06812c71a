//go:build !linux

package node

// fileID returns a text that differs between a file and its copies, or "".
func fileID(path string) string { return inodeOf(path) }

// kernelBootID returns "", because only Linux has a file that identifies the current boot.
func kernelBootID() string { return "" }
