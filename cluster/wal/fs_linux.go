package wal

import (
	"errors"
	"os"
	"syscall"
)

// syncData calls fdatasync, which flushes a file's contents and size, but not its timestamps. It retries after EINTR,
// because an interrupted call has not reported a result.
func syncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err == nil {
			return nil
		}
		if err != syscall.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// Allocate implements Allocator.
func (f osFile) Allocate(from, to int64) error {
	for {
		if err := syscall.Fallocate(int(f.Fd()), 0, from, to-from); err != syscall.EINTR {
			return allocateError(err)
		}
	}
}

// allocateError translates the result of fallocate. A seccomp filter refuses a call with EPERM. The log then writes
// zeros instead, which fails too if the file really must not grow.
func allocateError(err error) error {
	if err == syscall.EPERM {
		err = errors.ErrUnsupported
	}
	return noSpace(os.NewSyscallError("fallocate", err))
}

// blockBytes returns the unit in which a file system counts its blocks. Bsize is only the best size for a write: with
// virtiofs it is 256 times as large. The kernel fills in Frsize where a file system does not.
func blockBytes(st *syscall.Statfs_t) int64 { return int64(st.Frsize) }
