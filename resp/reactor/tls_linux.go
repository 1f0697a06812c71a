package reactor

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	recordSizeMax = 16 << 10 // of plaintext, by the protocol

	// tlsReadMax is how much is decrypted for a connection between two Waits. Each record with data counts as a full
	// one: crypto/tls lets 16 without data go before it, and those that renew keys take microseconds each.
	tlsReadMax = 32 * recordSizeMax
	// tlsWriteMax is how much one Write encrypts, in pieces of tlsPieceSize. It stops at the first piece that the
	// socket does not take whole, so a slow reader costs the memory of one.
	tlsWriteMax  = 256 << 10
	tlsPieceSize = 64 << 10
	// tlsUnsentMax ends a peer that asks for new keys again and again, and does not read the replies.
	tlsUnsentMax = edgeOutputSize + tlsPieceSize
)

var errUnreadRecords = errors.New("tls: the peer asks for records that it does not read")

// tlsConn decrypts and encrypts on the loop. Its records go through an epollConn, which keeps what the socket has no
// room for, as it does for connections that gather.
type tlsConn struct {
	epollConn
	secure *tls.Conn

	holds     bool  // Read may return something, whatever the socket says
	isListed  bool  // in tlsShared.holding
	isDrained bool  // during a Read: the socket has given all that it had
	readErr   error // follows what was read

	turn    uint64 // for which allowed holds
	allowed int    // what is left of tlsReadMax
}

func (p *epoll) prepareTLS(nc net.Conn) polledTLS {
	secure, ok := nc.(*tls.Conn)
	if !ok {
		return nil
	}
	if t, ok := secure.NetConn().(*transport); ok {
		switch t.Conn.(type) {
		case *net.TCPConn, *net.UnixConn:
			return &tlsConn{epollConn: epollConn{p: p, mask: unix.EPOLLIN}, secure: secure}
		}
	}
	return nil
}

func (c *tlsConn) conn() *Conn { return &c.Conn }

func (c *tlsConn) peek() []byte { return nil } // what Wait has got is encrypted

func (c *tlsConn) takeOver(from *portableConn) (err error) {
	t := c.secure.NetConn().(*transport)
	if c.fd, err = dup(t.Conn.(syscall.Conn)); err != nil {
		return err
	}
	if err := c.p.watch(c.fd, watched{conn: &c.epollConn}, c.mask); err != nil {
		c.p.forget(c.fd)
		return errors.Join(err, unix.Close(c.fd))
	}
	// The copy lives on; an error in closing the original loses nothing.
	_ = t.Conn.Close()
	c.s, c.unix, t.loop = c, from.unix, (*records)(c)

	c.holds = true // the handshake may have read ahead
	c.want(true, from.wantRead)
	c.want(false, from.wantWrite)
	if from.gathers {
		c.gather()
	}
	// These fail if the peer is gone, which the next Read or Write tells the owner.
	if len(from.out) > 0 {
		_ = c.encrypt(from.out)
	}
	if from.lastWrite {
		_ = c.closeWrite()
	}
	return nil
}

func (c *tlsConn) read(p []byte) (n int, err error) {
	if len(p) == 0 {
		return 0, nil
	}
	if turn := c.r.tls.turn; c.turn != turn {
		c.turn, c.allowed = turn, tlsReadMax
	}
	c.holds, c.isDrained = true, false
	for c.holds && c.readErr == nil && n < len(p) && c.allowed > 0 {
		k, err := c.secure.Read(p[n:])
		if n += k; k > 0 {
			c.allowed -= recordSizeMax - k // records.Read has counted the bytes
		}
		if err == errNotNow {
			c.holds = false
		} else {
			c.readErr = err
		}
	}
	if len(c.r.tls.records) > 0 { // an alert, or our new keys
		_ = c.send() // the next Write fails, too
		if len(c.gathers.unsent) > tlsUnsentMax {
			c.holds, c.readErr = true, errUnreadRecords
		}
	}
	if c.readErr == io.EOF {
		c.gathers.isLast = true
	}
	if c.list(); n > 0 {
		return n, nil
	}
	return 0, c.readErr
}

// list has the next Wait call report, if that has something to say.
func (c *tlsConn) list() {
	if c.holds && !c.isListed {
		c.isListed = true
		c.r.tls.holding = append(c.r.tls.holding, c)
	}
}

func (c *tlsConn) report() bool {
	if c.isListed = c.holds && !c.closed && c.mask&unix.EPOLLIN != 0; c.isListed {
		c.r.add(Event{Conn: &c.Conn, Readable: true})
	}
	return c.isListed
}

func (c *tlsConn) want(read, on bool) {
	c.epollConn.want(read, on)
	c.list()
}

func (c *tlsConn) write(p []byte) (n int, err error) {
	p = p[:min(len(p), tlsWriteMax)]
	for {
		// What is encrypted can't be taken back, so all before it must have left.
		if c.sendAll(); n == len(p) || len(c.gathers.unsent) > 0 || c.gathers.unsentErr != nil {
			return n, c.gathers.unsentErr
		}
		piece := p[n:min(len(p), n+tlsPieceSize)]
		if err := c.encrypt(piece); err != nil {
			return n, err
		}
		if n += len(piece); n == len(p) {
			return n, nil
		}
	}
}

// encrypt sends all of p, now or later.
func (c *tlsConn) encrypt(p []byte) error {
	_, err := c.secure.Write(p)
	return errors.Join(err, c.send())
}

// send gives the new records to the socket, and keeps what it does not take.
func (c *tlsConn) send() error {
	h, p := &c.gathers, c.r.tls.records
	c.r.tls.records = p[:0]
	switch c.sendAll(); {
	case h.unsentErr != nil || len(p) == 0:
	case len(h.unsent) > 0:
		h.unsent = append(h.unsent, p...)
	default:
		if n, err := c.epollConn.write(p); n < len(p) {
			c.sent(p[n:], err)
		}
	}
	return h.unsentErr
}

// notifyClose tells the peer that it has got all (close_notify), once.
func (c *tlsConn) notifyClose() error {
	err := c.secure.CloseWrite()
	return errors.Join(err, c.send())
}

func (c *tlsConn) closeWrite() error {
	if err := c.notifyClose(); err != nil {
		return err
	}
	return c.epollConn.closeWrite()
}

func (c *tlsConn) close() error {
	_ = c.notifyClose() // fails if the peer is gone
	return c.epollConn.close()
}

// The addresses are those from before the handshake: the kernel forgets a peer that has reset the connection since.
func (c *tlsConn) remoteAddr() string { return netAddrString(c.secure.RemoteAddr(), c.unix) }
func (c *tlsConn) localAddr() string  { return netAddrString(c.secure.LocalAddr(), c.unix) }

// records is a tlsConn as its tls.Conn sees it.
type records tlsConn

// Read gives what the socket has. What it leaves there, epoll or the gatherer reports again.
func (c *records) Read(p []byte) (int, error) {
	if c.isDrained || c.allowed <= 0 {
		return 0, errNotNow
	}
	n, err := c.epollConn.read(p)
	if n == 0 && err == nil {
		return 0, errNotNow
	}
	c.allowed -= n
	c.isDrained = n < len(p) // asking again would only say so
	return n, err
}

// Write takes all: after a short write, a tls.Conn is of no more use.
func (c *records) Write(p []byte) (int, error) {
	c.r.tls.records = append(c.r.tls.records, p...)
	return len(p), nil
}

// errNotNow says that nothing can be read now. It is a timeout, as from a deadline: a tls.Conn keeps the part of a
// record that it has, and goes on with the next Read.
var errNotNow error = notNow{}

type notNow struct{}

func (notNow) Error() string   { return "nothing to read now" }
func (notNow) Timeout() bool   { return true }
func (notNow) Temporary() bool { return true }
