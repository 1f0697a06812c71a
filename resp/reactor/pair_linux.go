package reactor

import (
	"os"

	"golang.org/x/sys/unix"
)

// writePair is Conn.WritePair in one system call. ok is false if the socket must be written in the usual way.
func writePair(s socket, first, second []byte) (n int, ok bool, err error) {
	c, isPlain := s.(*epollConn)
	if !isPlain || c.gathers.on {
		return 0, false, nil
	}
	for {
		switch n, err = unix.SendmsgBuffers(c.fd, [][]byte{first, second}, nil, nil, unix.MSG_NOSIGNAL); err {
		case unix.EINTR:
		case unix.EAGAIN:
			return 0, true, nil
		default:
			return n, true, os.NewSyscallError("write", err)
		}
	}
}
