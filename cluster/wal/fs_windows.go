package wal

import (
	"errors"
	"os"
	"syscall"
	"unsafe"
)

const (
	errorLockViolation = syscall.Errno(33)
	errorDiskFull      = syscall.Errno(112)

	lockExclusive       = 2
	lockFailImmediately = 1
)

var (
	kernel32           = syscall.NewLazyDLL("kernel32.dll")
	procLockFileEx     = kernel32.NewProc("LockFileEx")
	procGetDiskFreeExW = kernel32.NewProc("GetDiskFreeSpaceExW")
)

func isNoSpace(err error) bool { return errors.Is(err, errorDiskFull) }

// tryLock locks one byte far after the process id, so that other processes can still read
// the id.
func tryLock(f *os.File) error {
	ol := syscall.Overlapped{Offset: 1 << 30}
	r, _, err := procLockFileEx.Call(f.Fd(), lockExclusive|lockFailImmediately, 0, 1, 0, uintptr(unsafe.Pointer(&ol)))
	if r == 0 {
		return err
	}
	return nil
}

// unlock does nothing: the lock ends with the handle, which no child process gets.
func unlock(*os.File) error { return nil }

func isLocked(err error) bool { return errors.Is(err, errorLockViolation) }

func (osFS) FreeBytes(dir string) (int64, error) {
	free, _, err := diskSpace(dir)
	return free, err
}

// DiskBytes returns the size of the file system that has a directory.
func DiskBytes(dir string) (int64, error) {
	_, size, err := diskSpace(dir)
	return size, err
}

func diskSpace(dir string) (free, size int64, err error) {
	p, err := syscall.UTF16PtrFromString(dir)
	if err != nil {
		return 0, 0, err
	}
	r, _, err := procGetDiskFreeExW.Call(uintptr(unsafe.Pointer(p)), uintptr(unsafe.Pointer(&free)),
		uintptr(unsafe.Pointer(&size)), 0)
	if r == 0 {
		return 0, 0, err
	}
	return free, size, nil
}
