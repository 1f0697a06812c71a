package reactor

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

var errHelloSeen = errors.New("the server has begun its part of the handshake")

// listenForHellos returns a TLSListener whose handshakes fail with errHelloSeen where the expensive part would begin.
func listenForHellos(t *testing.T) net.Listener {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	refuse := func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errHelloSeen }
	return TLSListener(ln, &tls.Config{GetConfigForClient: refuse})
}

// unanswered is a connection on which a TLS client sends its hello, and reads no reply.
type unanswered struct{ net.Conn }

func (unanswered) Read([]byte) (int, error) { return 0, io.EOF }

// sendHello returns a connection to ln on which a TLS handshake has begun.
func sendHello(t *testing.T, ln net.Listener) net.Conn {
	nc, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	if err := tls.Client(unanswered{nc}, &tls.Config{ServerName: "node"}).Handshake(); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return nc
}

func acceptTLS(t *testing.T, ln net.Listener) *tls.Conn {
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc.(*tls.Conn)
}

func awaitHangup(t *testing.T, nc net.Conn) {
	for deadline := time.Now().Add(20 * time.Second); !hasHungUp(nc); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the client's close does not arrive")
		}
	}
}

// replayed is a listener that returns connections that the test has already accepted.
type replayed struct {
	net.Listener
	queue []net.Conn
}

func (l *replayed) Accept() (net.Conn, error) {
	nc := l.queue[0]
	l.queue = l.queue[1:]
	return nc, nil
}

func TestTLSListenerSkipsClientsThatHaveLeft(t *testing.T) {
	ln := listenForHellos(t).(tlsListener)
	leaving := sendHello(t, ln)
	left := socketOf(acceptTLS(t, ln))
	leaving.Close()
	awaitHangup(t, left)
	sendHello(t, ln)
	waiting := socketOf(acceptTLS(t, ln))

	ln.Listener = &replayed{queue: []net.Conn{left, waiting}}
	server := acceptTLS(t, ln)
	if socketOf(server) != waiting {
		t.Fatal("the listener returns the client that has left")
	}
	if err := server.Handshake(); !errors.Is(err, errHelloSeen) {
		t.Errorf("the handshake of the waiting client ends with %v", err)
	}
	if err := left.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the skipped connection was still open: %v", err)
	}
}

func TestTLSClientThatLeavesAfterAcceptCostsNoHandshake(t *testing.T) {
	ln := listenForHellos(t)
	leaving := sendHello(t, ln)
	server := acceptTLS(t, ln)
	leaving.Close()
	awaitHangup(t, socketOf(server))

	if err := server.Handshake(); !errors.Is(err, io.EOF) {
		t.Errorf("the handshake ends with %v, want EOF", err)
	}
}
