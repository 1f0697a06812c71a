package reactor

import "golang.org/x/sys/unix"

func (c *epollConn) hasPeerClosed() bool { return isHungUp(uintptr(c.fd)) }

// isHungUp reports whether the kernel has received the end of a socket's input.
func isHungUp(fd uintptr) bool {
	polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	for {
		if n, err := unix.Poll(polled, 0); err != unix.EINTR {
			return n > 0 // Besides POLLRDHUP, the kernel reports only errors and a full close.
		}
	}
}
