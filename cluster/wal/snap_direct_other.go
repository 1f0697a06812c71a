//go:build !linux

package wal

// bypassCache returns f: only Linux has O_DIRECT with the semantics that snapshots need.
func bypassCache(f File, _ string) File { return f }
