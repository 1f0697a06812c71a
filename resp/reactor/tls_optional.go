package reactor

import (
	"bufio"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

// handshakeRecord is the first byte that a TLS client sends.
const handshakeRecord = 0x16

// ListenOptionalTLS listens on a TCP address for connections with and without TLS, which it tells apart by their first
// byte. The protocol must therefore begin with a request of the client, and never with the byte 0x16. Goroutines serve
// these connections, so the listener suits only a port with few requests.
func (r *Reactor) ListenOptionalTLS(network, addr string, secure *tls.Config) (*Listener, error) {
	return r.listen(network, addr, func(ln net.Listener) net.Listener { return optionalTLSListener{ln, r, secure} })
}

type optionalTLSListener struct {
	net.Listener
	r      *Reactor
	secure *tls.Config
}

func (l optionalTLSListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &optionalTLS{Conn: nc, listener: l, plain: bufferedConn{nc, bufio.NewReaderSize(nc, 16)}}, nil
}

// optionalTLS is an accepted connection whose client chooses whether to use TLS. Read and Write wait for that choice.
type optionalTLS struct {
	net.Conn // the socket
	listener optionalTLSListener
	plain    bufferedConn

	choice    sync.Once
	encrypted atomic.Pointer[tls.Conn] // nil unless the client has chosen TLS
}

// bufferedConn is a connection whose input can be examined before it is read.
type bufferedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

// stream waits for the client's first byte, and returns the connection that carries the requests and the replies.
func (c *optionalTLS) stream() net.Conn {
	c.choice.Do(func() {
		// After an error of Peek or of the handshake, the next Read fails too, and so informs the event loop.
		if first, err := c.plain.in.Peek(1); err == nil && first[0] == handshakeRecord {
			encrypted := tls.Server(&transport{Conn: c.plain, awaitsHello: true}, c.listener.secure)
			c.encrypted.Store(encrypted)
			_ = c.listener.r.acceptHandshake(encrypted)
		}
	})
	if encrypted := c.encrypted.Load(); encrypted != nil {
		return encrypted
	}
	return c.plain
}

func (c *optionalTLS) Read(p []byte) (int, error)  { return c.stream().Read(p) }
func (c *optionalTLS) Write(p []byte) (int, error) { return c.stream().Write(p) }

// NetConn returns the socket, as the method of tls.Conn does.
func (c *optionalTLS) NetConn() net.Conn { return c.Conn }

func (c *optionalTLS) CloseWrite() error {
	if encrypted, ok := c.stream().(*tls.Conn); ok {
		return encrypted.CloseWrite()
	}
	return c.Conn.(*net.TCPConn).CloseWrite()
}

func (c *optionalTLS) Close() error {
	if encrypted := c.encrypted.Load(); encrypted != nil {
		return encrypted.Close()
	}
	return c.Conn.Close()
}
