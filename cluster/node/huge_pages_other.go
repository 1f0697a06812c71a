//go:build !linux

package node

// disableHugePages does nothing, because only Linux has transparent huge pages.
func disableHugePages() error { return nil }
