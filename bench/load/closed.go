package load

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/reactor"
)

// Closed is a closed loop: each client sends a pipeline of requests, waits for all
// replies, and sends the next.
type Closed struct {
	Addr     string
	DB       int
	Test     string // name of the test in redis-benchmark, such as "set"
	Clients  int
	Pipeline int
	Keys     int
	Size     int    // value size in bytes
	Requests int    // minimum total number of requests
	Threads  int    // number of goroutines that drive the clients; 0 means 1
	Once     string // if set, each request is wrapped in ONCE with this session ID and a unique number

	TLS *tls.Config // nil for plain TCP; only the method Run uses this field
}

// rounds returns a new counter, set to the number of pipelines needed to send l.Requests requests.
func (l Closed) rounds() *atomic.Int64 {
	n := new(atomic.Int64)
	n.Store(int64((l.Requests + l.Pipeline - 1) / l.Pipeline))
	return n
}

// Run runs the workload with the built-in load generator. Each latency sample covers a whole pipeline.
func (l Closed) Run(ctx context.Context) (sum Result, err error) {
	conns, err := l.dial(ctx)
	if err != nil {
		return sum, err
	}

	loops := make([]*loop, min(l.Clients, max(1, l.Threads)))
	errs := make([]error, len(loops))
	// All event loops share two counters: the pipelines that remain to be sent, and the request numbers for ONCE.
	rounds, numbers := l.rounds(), new(atomic.Int64)
	var wg sync.WaitGroup
	began := time.Now()
	for i := range loops {
		first, end := i*len(conns)/len(loops), (i+1)*len(conns)/len(loops)
		loops[i] = &loop{command: Test(l.Test, l.Keys, l.Size), pipeline: l.Pipeline, rounds: rounds}
		if l.Once != "" {
			loops[i].command = once(l.Once, numbers, loops[i].command)
		}
		wg.Go(func() { errs[i] = loops[i].run(ctx, conns[first:end]) })
	}
	wg.Wait()

	for _, loop := range loops {
		sum.Add(loop.Result)
	}
	sum.Elapsed = time.Since(began)
	return sum, errors.Join(errs...)
}

// perClient runs the workload with one goroutine per client until l.Requests requests are done. The call client(i)
// must return a function that sends one pipeline for client i and reads the replies.
func (l Closed) perClient(client func(i int) func() error) (sum Result, err error) {
	results, errs := make([]Result, l.Clients), make([]error, l.Clients)
	var wg sync.WaitGroup
	rounds := l.rounds()
	began := time.Now()
	for i := range l.Clients {
		wg.Go(func() {
			r, exchange := Result{Latency: newHistogram()}, client(i)
			for now := time.Now(); errs[i] == nil && rounds.Add(-1) >= 0; {
				errs[i] = exchange()
				done := time.Now()
				r.record(done.Sub(now))
				r.Ops, now = r.Ops+int64(l.Pipeline), done
			}
			results[i] = r
		})
	}
	wg.Wait()
	for _, r := range results {
		sum.Add(r)
	}
	sum.Elapsed = time.Since(began)
	return sum, errors.Join(errs...)
}

// dial opens n connections, to each of the addresses in turn.
func dial(ctx context.Context, n int, addrs ...string) (conns []net.Conn, err error) {
	for i := range n {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", addrs[i%len(addrs)])
		if err != nil {
			closeAll(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// dial opens the connections of the clients, ready for their first request.
func (l Closed) dial(ctx context.Context) ([]net.Conn, error) {
	if l.TLS == nil {
		return dialDB(ctx, l.Clients, l.DB, l.Addr)
	}
	conns, err := dial(ctx, l.Clients, l.Addr)
	if err != nil {
		return nil, err
	}
	for i, c := range conns {
		secure := reactor.TLSClient(c, l.TLS)
		if err := secure.HandshakeContext(ctx); err != nil {
			closeAll(conns)
			return nil, err
		}
		conns[i] = secure
	}
	return selectDB(conns, l.DB)
}

// dialDB opens n connections to addr and selects database db on each.
func dialDB(ctx context.Context, n, db int, addr string) ([]net.Conn, error) {
	conns, err := dial(ctx, n, addr)
	if err != nil {
		return nil, err
	}
	return selectDB(conns, db)
}

// selectDB selects database db on each connection. On an error it closes all the connections.
func selectDB(conns []net.Conn, db int) (_ []net.Conn, err error) {
	if db == 0 {
		return conns, nil
	}
	for _, c := range conns {
		_, e := c.Write(client.AppendCommand(nil, "SELECT", strconv.Itoa(db)))
		if e == nil {
			e = NewReader(c).Skip()
		}
		if err = errors.Join(err, e); err != nil {
			closeAll(conns)
			return nil, err
		}
	}
	return conns, nil
}

func closeAll(conns []net.Conn) {
	for _, c := range conns {
		c.Close()
	}
}
