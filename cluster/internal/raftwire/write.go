package raftwire

import "io"

// partsWriter is a socket that can write several slices with one system call.
type partsWriter interface {
	WriteParts(parts [3][]byte) (n int, err error)
}

// WritePair writes two byte slices to sock in order, with one system call if possible. The socket is non-blocking, so
// WritePair may write only a part of the bytes and return no error.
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
