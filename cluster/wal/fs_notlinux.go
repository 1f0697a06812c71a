//go:build !linux

package wal

import "os"

// syncData calls fsync. On macOS, Go uses F_FULLFSYNC, which also flushes the drive's cache.
func syncData(f *os.File) error { return f.Sync() }
