package client

import (
	"context"
	"errors"
	"os"
	"time"
)

// quietMax is how long a node may be silent without a reason before the next one is asked: longer than a node delays
// requests during an election.
const quietMax = 3 * time.Second

// A request that was written may still be in the buffers of both systems, where its progress does not show. It has the
// time that this takes on a slow link.
const (
	bufferedMax        = 16 << 20
	slowBytesPerSecond = 32 << 10
)

// errSilent ends an attempt at a node that does not reply.
var errSilent = errors.New("the node does not reply")

// timeouts decides for how long a connection waits, during one attempt. There are three reasons to take long: bytes
// flow, the command waits at the server, or the request is still on its way.
type timeouts struct {
	end      time.Time     // of the call, without the time that has a reason; zero: its context ends it
	quiet    time.Duration // how long the node may be silent without a reason; 0: until the end
	period   time.Duration // between two looks
	waits    time.Duration // for how long the command waits
	buffered time.Duration // for how long the request may be on its way; 0 once the node has failed to reply
	isAlive  func() bool   // asks the node on another connection

	began   time.Time // later by the time for which the node was silent without a reason, once the reply has begun
	moved   time.Time // when the last bytes went or came
	replies bool      // the reply has begun
}

// onReply notes that the first bytes of the reply are there. From now on, only their flow is a reason.
func (p *timeouts) onReply() {
	p.began = p.began.Add(max(time.Since(p.excusedUntil()), 0))
	p.replies, p.waits, p.buffered = true, 0, 0
}

// excusedUntil returns up to when the attempt has a reason to last.
func (p *timeouts) excusedUntil() time.Time { return p.moved.Add(p.waits + p.buffered) }

// excused returns how much of the attempt so far had a reason.
func (p *timeouts) excused() time.Duration {
	return min(time.Since(p.began), p.excusedUntil().Sub(p.began))
}

// limit returns when the attempt ends if nothing moves, and with which error; nil: it does not.
func (p *timeouts) limit() (at time.Time, err error) {
	if !p.end.IsZero() {
		at, err = p.end.Add(p.excusedUntil().Sub(p.began)), context.DeadlineExceeded
	}
	if leaves := p.excusedUntil().Add(p.quiet); p.quiet > 0 && (err == nil || leaves.Before(at)) {
		at, err = leaves, errSilent
	}
	return at, err
}

// nextLook returns the deadline for the connection.
func (p *timeouts) nextLook() time.Time {
	next := time.Now().Add(p.period)
	if at, err := p.limit(); err != nil && at.Before(next) {
		return at
	}
	return next
}

// look is called when nothing has moved up to nextLook. An error ends the attempt.
func (p *timeouts) look() error {
	matters := p.quiet > 0 || p.buffered > 0 && !p.end.IsZero()
	if matters && time.Now().Before(p.excusedUntil()) && !p.isAlive() {
		if p.buffered = 0; p.quiet > 0 {
			return errSilent
		}
	}
	if at, err := p.limit(); err != nil && !time.Now().Before(at) {
		return err
	}
	return nil
}

// Read reads from the connection for as long as its patience lasts.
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

// Write writes all of b, unless its patience ends.
func (c *conn) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var more int
		more, err = c.move(c.Conn.Write, b[n:])
		if n += more; c.timeouts != nil && more > 0 {
			c.timeouts.moved = time.Now()
		}
	}
	return n, err
}

// move reads or writes some bytes.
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
