package reactor

import (
	"bytes"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// gatherer makes the system calls of many connections in one, as a short request costs little else: one reads what has
// come for all that epoll reports, and one sends all that was written since the last Wait. Without a ring it still
// reads for all at once, a call for each, so that the loop can Peek.
type gatherer struct {
	ring    *ring
	input   []byte       // a piece for each connection that is read
	reads   []*epollConn // have got one
	unread  []*epollConn // have not read all of it
	output  []byte
	written []written
	leaving atomic.Int32 // connections that are closed and have a rest to send
}

// written is a piece of output.
type written struct {
	conn     *epollConn
	from, to int
}

const (
	gatherReadMax  = 4 << 10 // connections that get more are read one by one: there, the work for the bytes is what counts
	gatherWriteMax = 8 << 10

	// unsentMax is how long a closed connection has for what its socket had no room for, and unsentConns how many may
	// use that time: others lose the rest, as each takes a file that no limit of clients counts.
	unsentMax   = 10 * time.Second
	unsentConns = 16
)

// gathering is what a connection has in hand that the owner or the peer has not got yet.
type gathering struct {
	reads    bool // together with others
	on       bool // the ring makes its calls, also the writes
	input    []byte
	inputErr error // comes after it
	isBulk   bool
	isLast   bool // the peer sends nothing more, so the owner may close soon: it must know what the socket has taken

	isWritten bool   // in gatherer.written
	unsent    []byte // what Write has taken and the socket has not
	unsentErr error
	ends      bool // CloseWrite was called meanwhile
}

// newInput makes gatherer.input. The kernel gives this memory as it is used. Go would touch all of it, which a start
// would wait for.
func newInput() ([]byte, error) {
	input, err := unix.Mmap(-1, 0, epollEventsMax*gatherReadMax, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	return input, os.NewSyscallError("mmap", err)
}

func (p *epoll) useRing() (err error) {
	p.gather.ring, err = newRing()
	return err
}

func (p *epoll) api() string {
	if p.gather.ring != nil {
		return "io_uring"
	}
	return "epoll"
}

func (c *epollConn) gather() { c.gathers.reads, c.gathers.on = true, c.p.gather.ring != nil }

// read reads for all connections that are ready.
func (g *gatherer) read(p *epoll, ready []unix.EpollEvent) {
	for i := range ready {
		c := p.connOf(&ready[i])
		if c != nil && ready[i].Events&c.mask&unix.EPOLLIN != 0 && c.gathers.reads &&
			!c.gathers.isBulk && !c.hasInput() {
			g.reads = append(g.reads, c)
		}
	}
	if len(g.reads) == 1 { // the ring costs more than one call
		g.reads[0], g.reads = nil, g.reads[:0]
	}
	if g.ring == nil {
		for i, c := range g.reads {
			piece := g.input[i*gatherReadMax:][:gatherReadMax]
			c.received(piece, c.receive(piece))
		}
		return
	}
	for first := 0; first < len(g.reads); first += ringSize {
		some := g.reads[first:min(first+ringSize, len(g.reads))]
		piece := func(i int) []byte { return g.input[(first+i)*gatherReadMax:][:gatherReadMax] }
		for i, c := range some {
			g.ring.add(ringReceive, c.fd, piece(i))
		}
		for i, n := range g.ring.run() {
			some[i].received(piece(i), n)
		}
	}
}

// received is called with what the ring, or receive, has returned.
func (c *epollConn) received(piece []byte, n int32) {
	switch h := &c.gathers; {
	case n > 0:
		h.input = piece[:n]
		h.isBulk = n == gatherReadMax
	case n == 0:
		h.inputErr = io.EOF
	case n != -int32(unix.EAGAIN):
		h.inputErr = os.NewSyscallError("read", syscall.Errno(-n))
	}
}

func (c *epollConn) peek() []byte { return c.gathers.input }

func (c *epollConn) hasInput() bool { return len(c.gathers.input) > 0 || c.gathers.inputErr != nil }

// keepUnread saves what was not read since the last Wait, before its place is used again.
func (g *gatherer) keepUnread() {
	for _, c := range g.reads {
		if c.hasInput() && !c.closed {
			c.gathers.input = bytes.Clone(c.gathers.input)
			g.unread = append(g.unread, c)
		}
	}
	clear(g.reads)
	g.reads = g.reads[:0]
}

// reportUnread reports connections that have input in hand.
func (g *gatherer) reportUnread(r *Reactor) {
	g.keepUnread()
	left := g.unread[:0]
	for _, c := range g.unread {
		if c.closed || !c.hasInput() {
			continue
		}
		left = append(left, c)
		if c.mask&unix.EPOLLIN != 0 {
			r.add(Event{Conn: &c.Conn, Readable: true})
		}
	}
	clear(g.unread[len(left):])
	g.unread = left
}

// writeLater takes p to be sent with the next Wait.
func (c *epollConn) writeLater(p []byte) (int, error) {
	g, h := &c.p.gather, &c.gathers
	c.sendAll()
	switch {
	case h.unsentErr != nil:
		return 0, h.unsentErr
	case len(h.unsent) > 0 || len(p) == 0:
		return 0, nil
	case len(p) > gatherWriteMax || h.isLast:
		return c.writeNow(p)
	}
	from := len(g.output)
	g.output = append(g.output, p...)
	g.written = append(g.written, written{c, from, len(g.output)})
	h.isWritten = true
	if len(g.written) == ringSize {
		g.send()
	}
	return len(p), nil
}

// send sends all that was written.
func (g *gatherer) send() {
	if len(g.written) == 1 {
		w := &g.written[0]
		n, err := w.conn.writeNow(g.output)
		w.conn.sent(g.output[n:], err)
	} else if len(g.written) > 1 {
		for _, w := range g.written {
			g.ring.add(ringSend, w.conn.fd, g.output[w.from:w.to])
		}
		for i, n := range g.ring.run() {
			w, err := &g.written[i], error(nil)
			if n < 0 && n != -int32(unix.EAGAIN) {
				err = os.NewSyscallError("write", syscall.Errno(-n))
			}
			w.conn.sent(g.output[w.from+int(max(n, 0)):w.to], err)
		}
	}
	clear(g.written)
	g.written, g.output = g.written[:0], g.output[:0]
}

// sendAll sends what was written, as something follows that must not overtake it.
func (c *epollConn) sendAll() {
	if c.gathers.isWritten {
		c.p.gather.send()
	}
}

// sent is called with what the socket had no room for.
func (c *epollConn) sent(rest []byte, err error) {
	h := &c.gathers
	h.isWritten, h.unsentErr = false, err
	if len(rest) > 0 && err == nil {
		h.unsent = bytes.Clone(rest)
		c.watch()
	}
}

// sendRest goes on once the socket has room.
func (c *epollConn) sendRest() {
	h := &c.gathers
	n, err := c.writeNow(h.unsent)
	if h.unsent, h.unsentErr = h.unsent[n:], err; len(h.unsent) == 0 || err != nil {
		h.unsent = nil
		c.watch()
		if h.ends {
			_ = c.closeWrite() // fails if the peer is gone, which epoll reports
		}
	}
}

// closeLater closes the connection once the socket has taken the rest.
func (c *epollConn) closeLater() error {
	leaving := &c.p.gather.leaving
	if err := c.p.control(unix.EPOLL_CTL_DEL, c.fd, 0); err != nil && !c.parted {
		return err
	}
	c.p.forget(c.fd)
	rest, file := c.gathers.unsent, os.NewFile(uintptr(c.fd), "socket")
	leaving.Add(1)
	go func() {
		defer leaving.Add(-1)
		// The client is gone for us: nobody is left to hear of an error.
		if file.SetWriteDeadline(time.Now().Add(unsentMax)) == nil {
			_, _ = file.Write(rest)
		}
		file.Close()
	}()
	return nil
}
