package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp/reactor"
)

// loop is an event loop that drives many benchmark clients on one goroutine. To use less CPU than the server, it
// allocates nothing per request and only counts the replies.
type loop struct {
	command  Command
	pipeline int
	rounds   *atomic.Int64 // pipelines still to send, by all loops
	Result

	rnd    *rand.Rand
	out    []byte // the pipeline being sent
	in     []byte // read buffer, shared by the loop's connections
	active int    // clients that wait for replies

	stopped bool // the context is done
}

// caller is the connection and the pipeline state of one benchmark client in an event loop.
type caller struct {
	*reactor.Conn
	began   time.Time // when the pipeline was sent
	unsent  []byte    // request bytes that did not fit into the socket buffer
	pending int       // replies to come
	reply   scan
}

// run sends pipelines on conns and reads the replies until the shared counter l.rounds is used up. It closes conns.
func (l *loop) run(ctx context.Context, conns []net.Conn) error {
	r, err := reactor.New()
	if err != nil {
		closeAll(conns)
		return err
	}
	_ = r.UseRing() // io_uring is optional; it only saves system calls
	l.Latency, l.rnd, l.in = newHistogram(), newRand(), make([]byte, 64<<10)
	for _, c := range conns {
		conn, e := r.Adopt(c)
		if err = errors.Join(err, e); err == nil {
			who := &caller{Conn: conn}
			conn.Data = who
			conn.Gather()
			err = l.next(who, time.Now())
		}
	}
	defer context.AfterFunc(ctx, func() { r.Post(func() { l.stopped = true }) })()
	for err == nil && l.active > 0 {
		err = l.turn(r)
		if l.stopped {
			err = ctx.Err()
		}
	}
	return errors.Join(err, r.Close())
}

// turn runs one iteration of the event loop: it waits for ready connections, and writes to or reads from each.
func (l *loop) turn(r *reactor.Reactor) error {
	events, err := r.Wait(time.Time{})
	for i := range events {
		who := events[i].Conn.Data.(*caller)
		if err == nil && events[i].Writable {
			err = who.send(who.unsent)
		}
		if err == nil && (events[i].Readable || events[i].Closed) { // Read reports the closed connection
			err = l.receive(who)
		}
	}
	return err
}

// next sends a client's next pipeline, if there is one.
func (l *loop) next(who *caller, now time.Time) error {
	if l.rounds.Add(-1) < 0 {
		return nil
	}
	l.active++
	l.out = l.out[:0]
	for range l.pipeline {
		l.out = l.command(l.out, l.rnd)
	}
	who.pending, who.began = l.pipeline, now
	return who.send(l.out)
}

// send writes as much of p as the socket accepts, and buffers the rest until the socket is writable again.
func (c *caller) send(p []byte) error {
	n, err := c.Write(p)
	c.unsent = append(c.unsent[:0], p[n:]...)
	c.WantWrite(len(c.unsent) > 0)
	return err
}

// receive reads from a client's connection and counts the replies. After the last reply of a pipeline, it records the
// latency and sends the next pipeline.
func (l *loop) receive(who *caller) error {
	n, err := who.Read(l.in)
	if err != nil {
		return fmt.Errorf("%d replies are missing: %w", who.pending, err)
	}
	if n == 0 { // TLS has records without data
		return nil
	}

	for p := l.in[:n]; len(p) > 0; {
		used, whole, err := who.reply.next(p)
		if err != nil {
			return err
		}
		p = p[used:]
		if whole {
			who.pending--
		}
	}
	if who.pending > 0 {
		return nil
	}

	l.active--
	l.Ops += int64(l.pipeline)
	now := time.Now()
	l.record(now.Sub(who.began))
	return l.next(who, now)
}
