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

// epollSleep is like unix.EpollWait, but hands the goroutine's processor (P) back to Go's scheduler at once. The
// runtime's monitor thread (sysmon) can then sleep too, instead of polling for up to 10 ms until it may retake the
// processor. REQUIRES: events is on the heap.
func epollSleep(fd int, events []unix.EpollEvent, ms int) (int, error) {
	n, errno := blockingEpollWait(uintptr(fd), unsafe.Pointer(&events[0]), uintptr(len(events)), uintptr(ms))
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

// blockingEpollWait releases the goroutine's processor (P) and calls epoll_pwait. The directives below are needed
// because a goroutine without a processor must not grow its stack or call the race detector.
//
//go:nosplit
//go:norace
func blockingEpollWait(fd uintptr, events unsafe.Pointer, most, ms uintptr) (n uintptr, errno syscall.Errno) {
	entersyscallblock()
	n, _, errno = syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, fd, uintptr(events), most, ms, 0, 0)
	exitsyscall()
	return n, errno
}
