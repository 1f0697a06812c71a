package wal

import (
	"syscall"
	"testing"
)

// A child process has copies of all descriptors between fork and exec. Closing the lock must release it even while such
// a copy exists.
func TestLockIsReleasedDespiteDuplicatedDescriptor(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		lock, err := OS.Lock(dir)
		if err != nil {
			t.Fatal(err)
		}
		fd, err := syscall.Dup(int(lock.(lockFile).f.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		defer syscall.Close(fd)
		if err := lock.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
