//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package reactor

import "golang.org/x/sys/unix"

// isHungUp reports whether the kernel has received the end of a socket's input. These systems lack POLLRDHUP, but
// kqueue sets EV_EOF even if input is still unread. The result is false if no descriptor is free for the queue.
func isHungUp(fd uintptr) bool {
	queue, err := unix.Kqueue()
	if err != nil {
		return false
	}
	defer unix.Close(queue)
	changes, events := make([]unix.Kevent_t, 1), make([]unix.Kevent_t, 1)
	unix.SetKevent(&changes[0], int(fd), unix.EVFILT_READ, unix.EV_ADD)
	for {
		if n, err := unix.Kevent(queue, changes, events, &unix.Timespec{}); err != unix.EINTR {
			return n > 0 && events[0].Flags&unix.EV_EOF != 0
		}
	}
}
