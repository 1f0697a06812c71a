package load

import (
	"context"
	"errors"
	"net"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// One measures the latency of a single client that sends one request at a time for the duration d. It uses a dedicated
// thread and a blocking socket, so that Go's scheduler adds no latency.
func One(ctx context.Context, addr string, cmd Command, d time.Duration) (r Result, err error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return r, err
	}
	f, err := conn.(*net.TCPConn).File() // duplicates the socket; Fd below switches it to blocking mode
	err = errors.Join(err, conn.Close())
	if err != nil {
		return r, err
	}
	defer f.Close()
	fd := int(f.Fd())
	defer context.AfterFunc(ctx, func() { unix.Shutdown(fd, unix.SHUT_RDWR) })()

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	replies, rnd := NewReader(f), newRand()
	r.Latency = newHistogram()
	var buf []byte
	began := time.Now()
	for now := began; now.Sub(began) < d; {
		buf = cmd(buf[:0], rnd)
		if _, err := f.Write(buf); err != nil {
			return r, err
		}
		if err := replies.Skip(); err != nil {
			return r, err
		}

		done := time.Now()
		r.record(done.Sub(now))
		r.Ops, now = r.Ops+1, done
	}
	r.Elapsed = time.Since(began)
	return r, nil
}
