package reactor

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// retainedPair returns both ends of a TCP connection.
func retainedPair(t *testing.T) (*Conn, *net.TCPConn) {
	r, err := New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })

	peer := dial(t, listen(t, r, "tcp", "127.0.0.1:0"))
	c := accept(t, r)
	c.Retain()
	return c, peer.(*net.TCPConn)
}

// fillSocket writes until the socket accepts no more, and returns the number of bytes written.
func fillSocket(t *testing.T, c *Conn) (written int64) {
	piece := make([]byte, 1<<20)
	for {
		n, err := c.Write(piece)
		if err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			return written
		}
		written += int64(n)
	}
}

func awaitKernel(t *testing.T, state string, isReached func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !isReached(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the kernel does not report %s", state)
		}
	}
}

func resetAndClose(t *testing.T, c *Conn, peer *net.TCPConn) {
	if err := errors.Join(peer.SetLinger(0), peer.Close()); err != nil {
		t.Fatal(err)
	}
	awaitKernel(t, "the reset", c.HasPeerClosed)

	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestAcknowledgementIsSeenAfterClose(t *testing.T) {
	c, peer := retainedPair(t)
	written := fillSocket(t, c)
	if err := c.Close(); err != nil || c.Unacknowledged() == 0 {
		t.Fatalf("Close returns %v, and leaves %d unacknowledged bytes", err, c.Unacknowledged())
	}

	if read, err := io.Copy(io.Discard, peer); read != written || err != nil {
		t.Fatalf("the peer reads %d of %d bytes: %v", read, written, err)
	}
	awaitKernel(t, "the acknowledgement", func() bool { return c.Unacknowledged() == 0 })

	if err := c.Release(); err != nil || len(c.s.(*epollConn).p.detached) > 0 {
		t.Errorf("Release does not close the descriptor: %v", err)
	}
}

func TestResetDoesNotAcknowledgeUnsentOutput(t *testing.T) {
	c, peer := retainedPair(t)
	fillSocket(t, c)

	resetAndClose(t, c, peer)
	if c.Unacknowledged() == 0 {
		t.Error("output that was never sent counts as acknowledged")
	}
}

func TestPeerThatDoesNotReadRespondsUntilItsReset(t *testing.T) {
	c, peer := retainedPair(t)
	fillSocket(t, c)
	awaitKernel(t, "a responding peer", c.IsPeerResponding)

	resetAndClose(t, c, peer)
	if c.IsPeerResponding() {
		t.Error("a peer that has reset the connection counts as responding")
	}
}

func TestResetReplacesADelayedAcknowledgement(t *testing.T) {
	c, peer := retainedPair(t)
	raw, err := peer.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0) })
	if err := errors.Join(controlErr, err); err != nil {
		t.Fatal(err)
	}

	if _, err := c.Write([]byte("job")); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(peer, make([]byte, len("job"))); err != nil {
		t.Fatal(err)
	}

	resetAndClose(t, c, peer)
	if n := c.Unacknowledged(); n != 0 {
		t.Errorf("%d bytes are unacknowledged, although the peer has read them", n)
	}
}

func TestFailedCloseAlertLeavesOutputFlushed(t *testing.T) {
	eachTLS(t, func(t *testing.T, r *Reactor, l *Listener, client *tls.Config) {
		pair := connectTLS(t, r, l, client)
		awaitKernel(t, "the output of the handshake", pair.IsFlushed)

		resetAndClose(t, pair.Conn, pair.wire.Conn.(*net.TCPConn))
		if !pair.IsFlushed() {
			t.Error("the output before the alert counts as unsent")
		}
	})
}

func TestOutputCountsAsAcknowledgedWithoutSIOCOUTQ(t *testing.T) {
	file, err := os.Open(os.DevNull) // This device refuses the SIOCOUTQ ioctl, as the sockets of gVisor do.
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	c := &epollConn{fd: int(file.Fd())}
	if n := c.unacknowledged(); n != 0 {
		t.Errorf("%d bytes are unacknowledged, so a delivered job would be repeated forever", n)
	}
}
