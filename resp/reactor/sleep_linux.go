package reactor

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The runtime keeps these two functions available to other packages: see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// epollSleep is like unix.EpollWait, but releases the goroutine's processor at once. Go's monitor thread then goes to
// sleep too, instead of polling for up to 10 ms until it may take the processor. REQUIRES: events is on the heap.
func epollSleep(fd int, events []unix.EpollEvent, ms int) (int, error) {
	n, errno := blockingEpollWait(uintptr(fd), unsafe.Pointer(&events[0]), uintptr(len(events)), uintptr(ms))
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

// blockingEpollWait makes the system call. A goroutine without a processor must not grow its stack or call the race
// detector.
//
//go:nosplit
//go:norace
func blockingEpollWait(fd uintptr, events unsafe.Pointer, most, ms uintptr) (n uintptr, errno syscall.Errno) {
	entersyscallblock()
	n, _, errno = syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, fd, uintptr(events), most, ms, 0, 0)
	exitsyscall()
	return n, errno
}
