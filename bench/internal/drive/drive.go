// Package drive runs closed loops whose next request depends on the previous reply, as in an application.
//
// An operation is ordinary sequential code. Each client runs as a coroutine of one event loop, so the load generator
// uses one core and few system calls, and operations may share variables without locks.
package drive

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"iter"
	"math/rand/v2"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/resp/reactor"
)

// Pool is a group of clients of one server. The clients stay connected between runs. A Pool is not safe for concurrent
// use, and cannot be used again after an error.
type Pool struct {
	addr    string
	secure  *tls.Config
	reactor *reactor.Reactor
	clients []*Client
	dialed  []*Client // clients whose connection attempt has ended, and that must be resumed
	buffer  []byte
	err     error // the first failure of any client
}

// Client is one simulated user. The embedded Conn is its main connection.
type Client struct {
	*Conn
	ID     int // from 0 to the number of clients - 1
	Rand   *rand.Rand
	Others []*Conn // further connections, for the use of the workload

	// Untimed excludes the current operation from the latencies. The operation still counts towards the throughput.
	Untimed bool

	pool   *Pool
	yield  func(struct{}) bool
	resume func() (struct{}, bool) // nil if the client has finished
}

// Open connects the given number of clients, with TLS unless secure is nil.
func Open(ctx context.Context, addr string, secure *tls.Config, clients int) (*Pool, error) {
	r, err := reactor.New()
	if err != nil {
		return nil, err
	}
	_ = r.UseRing() // io_uring is optional; it only saves system calls
	p := &Pool{addr: addr, secure: secure, reactor: r, buffer: make([]byte, 64<<10)}
	for id := range clients {
		p.clients = append(p.clients, &Client{ID: id, Rand: rand.New(rand.NewPCG(rand.Uint64(), 1)), pool: p})
	}
	if err := p.Each(ctx, func(c *Client) { c.Conn = c.Dial() }); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// Close closes all connections.
func (p *Pool) Close() error { return p.reactor.Close() }

// Repeat lets every client repeat the operation for the duration d, and at least once. Each latency sample covers a
// whole operation. The throughput counts the operations that started within d. The wait for the last replies does not
// count as elapsed time, because one late reply would then weigh as if it had delayed all clients.
func (p *Pool) Repeat(ctx context.Context, d time.Duration, operation func(*Client)) (load.Result, error) {
	r := load.Result{Elapsed: d, Latency: hdrhistogram.New(1, time.Minute.Nanoseconds(), 3)}
	began := time.Now()
	err := p.Each(ctx, func(c *Client) {
		for isDue := true; isDue && p.err == nil; r.Ops++ {
			start := time.Since(began)
			c.Untimed = false
			operation(c)
			end := time.Since(began)
			isDue = end < d
			if !c.Untimed {
				c.Fail(r.Latency.RecordValue(int64(end - start)))
			}
		}
	})
	return r, err
}

// Fill calls send for each number from 0 to n-1, in a shuffled order, and sends the queued requests in pipelines.
func (p *Pool) Fill(ctx context.Context, n int, send func(c *Client, i int)) error {
	const pipelineBytes = 32 << 10
	order, next := load.Shuffled(n), 0
	return p.Each(ctx, func(c *Client) {
		for next < n && p.err == nil {
			next++
			send(c, order(next-1))
			if len(c.out) >= pipelineBytes {
				c.Wait()
			}
		}
		c.Wait()
	})
}

// Each runs f once for every client, concurrently. It returns at the first failure, such as an error reply.
func (p *Pool) Each(ctx context.Context, f func(*Client)) error {
	running := len(p.clients)
	// resume runs a client until the client waits again. A client that has returned from f has a nil c.resume.
	resume := func(c *Client) {
		if c.resume == nil {
			return
		}
		if _, isWaiting := c.resume(); !isWaiting {
			c.resume = nil
			running--
		}
	}

	for _, c := range p.clients {
		var stop func()
		// Each client runs as a coroutine, so that one event loop serves all clients.
		c.resume, stop = iter.Pull(func(yield func(struct{}) bool) {
			c.yield = yield
			f(c)
		})
		defer stop()
		resume(c)
	}

	// The empty function only wakes the reactor, so that the loop notices the cancellation.
	defer context.AfterFunc(ctx, func() { p.reactor.Post(func() {}) })()
	for running > 0 && p.err == nil {
		events, err := p.reactor.Wait(time.Time{})
		p.err = cmp.Or(p.err, err, ctx.Err())
		for _, event := range events {
			conn := event.Conn.Data.(*Conn)
			if event.Writable {
				conn.Flush()
			}
			if event.Readable || event.Closed {
				conn.receive()
				resume(conn.client)
			}
		}

		// These clients wait for a connection attempt, which has now ended.
		for _, c := range p.dialed {
			resume(c)
		}
		p.dialed = p.dialed[:0]
	}
	return p.err
}

// Fail ends the run with err, unless err is nil. Afterwards, requests are not sent and return empty replies, so an
// operation needs no error handling of its own.
func (c *Client) Fail(err error) {
	if c.pool.err == nil {
		c.pool.err = err
	}
}

// Dial opens a further connection to the server.
func (c *Client) Dial() *Conn {
	p, conn := c.pool, &Conn{client: c}
	p.reactor.DialTLS(p.addr, time.Minute, p.secure, func(socket *reactor.Conn, err error) {
		c.Fail(err)
		if err == nil {
			conn.socket, socket.Data = socket, conn
			socket.Gather()
		}
		p.dialed = append(p.dialed, c)
	})
	for conn.socket == nil && p.err == nil {
		c.yield(struct{}{})
	}
	return conn
}
