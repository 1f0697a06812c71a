package client

import (
	"context"
	"errors"
	"os"
	"time"
)

// quietMax is how long a reply may be overdue before the client tries the next node. It is longer than the time for
// which a node delays requests during an election.
const quietMax = 3 * time.Second

// A written request may still be in the socket buffers, where the client cannot observe its progress. The timeout is
// therefore extended by the time needed to transfer up to bufferedMax bytes of it at slowBytesPerSecond.
const (
	bufferedMax        = 16 << 20
	slowBytesPerSecond = 32 << 10
)

// errSilent ends an attempt at a node that does not reply.
var errSilent = errors.New("the node does not reply")

// timeouts decides when one attempt to run a command times out. Time is "excused", and does not count toward the
// timeout, while bytes are being transferred, the command blocks at the server, or the request may still be in the
// socket buffers.
type timeouts struct {
	end      time.Time     // the call's deadline before extensions; zero if only the context limits it
	quiet    time.Duration // how long a reply may be overdue before the node is given up; 0: no limit
	period   time.Duration // the interval between checks of a silent connection
	waits    time.Duration // how long the command may block at the server
	buffered time.Duration // for how long the request may be on its way; 0 once the node has failed to reply
	isAlive  func() bool   // pings the node on another connection

	stepAside func() // if not nil, frees the call's slot when the reply is overdue by period
	isAside   bool   // stepAside has been called

	// began is the start of the attempt. When the reply begins, it is moved forward by the time that the reply was
	// overdue, so that this time does not extend the deadline.
	began   time.Time
	moved   time.Time // when bytes were last sent or received
	replies bool      // the reply has begun
}

// onReply records that the first bytes of the reply have arrived. From then on, only the arrival of more bytes extends
// the timeout.
func (p *timeouts) onReply() {
	p.began = p.began.Add(max(time.Since(p.excusedUntil()), 0))
	p.replies = true
	p.waits = 0
	p.buffered = 0
}

// excusedUntil returns the time until which silence from the node is expected, because the command blocks or the
// request may still be in transit.
func (p *timeouts) excusedUntil() time.Time { return p.moved.Add(p.waits + p.buffered) }

// excused returns how much of the attempt's duration does not count toward the call's timeout, because it was spent on
// transfers or blocking.
func (p *timeouts) excused() time.Duration {
	return min(time.Since(p.began), p.excusedUntil().Sub(p.began))
}

// limit returns when the attempt fails if no more bytes are transferred, and with which error. A nil error means that
// there is no limit.
func (p *timeouts) limit() (at time.Time, err error) {
	if !p.end.IsZero() {
		at, err = p.end.Add(p.excusedUntil().Sub(p.began)), context.DeadlineExceeded
	}
	if leaves := p.excusedUntil().Add(p.quiet); p.quiet > 0 && (err == nil || leaves.Before(at)) {
		at, err = leaves, errSilent
	}
	return at, err
}

// nextLook returns the time of the next timeout check, which is used as the socket's deadline.
func (p *timeouts) nextLook() time.Time {
	next := time.Now().Add(p.period)
	if at, err := p.limit(); err != nil && at.Before(next) {
		return at
	}
	return next
}

// look decides whether to keep waiting after the socket's deadline has passed without a transfer. It returns an error
// if the attempt must end.
func (p *timeouts) look() error {
	// Silence is expected (excused) while the command blocks or the request may be in transit. A ping on another
	// connection then detects a dead node, but is useful only if its failure can shorten the wait.
	matters := p.quiet > 0 || p.buffered > 0 && !p.end.IsZero()
	if matters && time.Now().Before(p.excusedUntil()) && !p.isAlive() {
		p.buffered = 0
		if p.quiet > 0 {
			return errSilent
		}
	}
	if at, err := p.limit(); err != nil && !time.Now().Before(at) {
		return err
	}

	// A call that keeps waiting for an overdue reply frees its slot in the pool, once.
	isOverdue := time.Since(p.excusedUntil()) >= p.period
	if isOverdue && p.stepAside != nil && !p.isAside {
		p.isAside = true
		p.stepAside()
	}
	return nil
}

// Read reads from the connection, within the timeouts of the current attempt.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.move(c.Conn.Read, b)
	if p := c.timeouts; p != nil && n > 0 {
		if !p.replies {
			p.onReply()
		}
		p.moved = time.Now()
	}
	return n, err
}

// Write writes all of b, unless the connection fails or the current attempt times out.
func (c *conn) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var more int
		more, err = c.move(c.Conn.Write, b[n:])
		n += more
		if c.timeouts != nil && more > 0 {
			c.timeouts.moved = time.Now()
		}
	}
	return n, err
}

// move repeats readOrWrite, with short socket deadlines, until it transfers bytes or fails, or the current attempt
// times out.
func (c *conn) move(readOrWrite func([]byte) (int, error), b []byte) (int, error) {
	p := c.timeouts
	if p == nil {
		return readOrWrite(b)
	}
	for {
		if err := c.SetDeadline(p.nextLook()); err != nil {
			return 0, err
		}
		n, err := readOrWrite(b)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
		if err := p.look(); err != nil {
			return 0, err
		}
	}
}
