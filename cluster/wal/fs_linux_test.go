package wal

import (
	"errors"
	"syscall"
	"testing"
)

func TestBlockSizeOfVirtiofsIsTheFragmentSize(t *testing.T) {
	if got := blockBytes(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}); got != 4096 {
		t.Errorf("a block has %d bytes", got)
	}
}

func TestFilteredFallocateCountsAsUnsupported(t *testing.T) {
	for result, want := range map[error]bool{syscall.EPERM: true, syscall.ENOSYS: true, syscall.EIO: false, nil: false} {
		if got := errors.Is(allocateError(result), errors.ErrUnsupported); got != want {
			t.Errorf("%v counts as unsupported: %v, want %v", result, got, want)
		}
	}
}
