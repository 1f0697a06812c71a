package reactor

import (
	"crypto/tls"
	"io"
	"net"
)

// TLSClient is tls.Client for a connection that will be given to Adopt. The loop can then serve it without goroutines.
func TLSClient(nc net.Conn, secure *tls.Config) *tls.Conn {
	return tls.Client(&transport{Conn: nc}, secure)
}

// tlsListener is what tls.NewListener returns, for connections that the loop can take over.
type tlsListener struct {
	net.Listener
	secure *tls.Config
}

func (l tlsListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tls.Server(&transport{Conn: nc}, l.secure), nil
}

// transport carries the records of a tls.Conn: by a socket that blocks during the handshake, then by the loop.
type transport struct {
	net.Conn               // closed once loop is set
	loop     io.ReadWriter // never blocks
}

func (t *transport) Read(p []byte) (int, error) {
	if t.loop != nil {
		return t.loop.Read(p)
	}
	return t.Conn.Read(p)
}

func (t *transport) Write(p []byte) (int, error) {
	if t.loop != nil {
		return t.loop.Write(p)
	}
	return t.Conn.Write(p)
}

// socketOf returns the socket under a connection that may speak TLS.
func socketOf(nc net.Conn) net.Conn {
	if wrapped, ok := nc.(interface{ NetConn() net.Conn }); ok {
		nc = wrapped.NetConn()
	}
	if t, ok := nc.(*transport); ok {
		return t.Conn
	}
	return nc
}

// polledTLS is a TLS connection that the poller serves after the handshake. Until then a portableConn serves its Conn.
type polledTLS interface {
	conn() *Conn
	// takeOver goes on where from has stopped, whose goroutines have ended. After an error, from is as it was.
	takeOver(from *portableConn) error
	// report adds an event if Read has something that the socket does not show. If not, it returns false.
	report() bool
}

// tlsShared is what all polledTLS of a reactor share.
type tlsShared struct {
	turn    uint64      // counts the calls of Wait
	holding []polledTLS // may have something to report
	records []byte      // encrypted and not yet given to the socket; empty between two calls of a Conn
}

// beginTurn reports the connections that have input in hand (R2).
func (s *tlsShared) beginTurn() {
	s.turn++
	left := s.holding[:0]
	for _, c := range s.holding {
		if c.report() {
			left = append(left, c)
		}
	}
	clear(s.holding[len(left):])
	s.holding = left
}
