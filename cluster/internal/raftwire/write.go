package raftwire

import "io"

// partsWriter is a socket that can write several slices with one system call.
type partsWriter interface {
	WriteParts(parts [3][]byte) (n int, err error)
}

// WritePair writes first and then second to the socket, with one system call if possible. The socket does not block,
// so WritePair may write fewer bytes without an error.
func WritePair(sock io.Writer, first, second []byte) (n int, err error) {
	if len(second) == 0 {
		return sock.Write(first)
	}
	if len(first) > 0 {
		if w, ok := sock.(partsWriter); ok {
			return w.WriteParts([3][]byte{first, second})
		}
		if n, err = sock.Write(first); n < len(first) || err != nil {
			return n, err
		}
	}
	k, err := sock.Write(second)
	return n + k, err
}
