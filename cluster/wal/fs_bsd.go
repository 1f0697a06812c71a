//go:build !linux

package wal

import "syscall"

// blockBytes returns the unit in which a file system counts its blocks.
func blockBytes(st *syscall.Statfs_t) int64 { return int64(st.Bsize) }
