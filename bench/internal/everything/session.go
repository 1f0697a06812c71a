package everything

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	connections  = 20
	pipeline     = 10
	deepPipeline = 64   // pipeline depth for rows that compare throughput with row.plain
	heavyBytes   = 4096 // an operation whose requests and replies are longer is not pipelined
	patience     = 2 * time.Minute
)

// session runs one workload on one server.
type session struct {
	workload
	server *server.Server
	depth  int // operations in a pipeline
	serial int // operations so far
	bytes  int // size of the requests and replies of the latest operations

	sends, befores, afters, waits template

	senders, waiters, listeners []*conn
}

type conn struct {
	net.Conn
	replies *bufio.Reader
	buffer  []byte
}

// cost is the server CPU time and the wall-clock time of a batch of operations.
type cost struct {
	cpu, wall time.Duration // of the measured requests
	total     time.Duration // CPU time including before and after
}

// open empties the server, connects and creates the data. The caller closes the session, also after an error.
func (s *session) open(ctx context.Context, clients int) (err error) {
	s.depth = 1
	if s.senders, err = s.dial(ctx, clients, s.connect); err != nil {
		return err
	}
	if err := s.once(s.senders[0], "FLUSHALL SYNC; FUNCTION FLUSH SYNC"); err != nil {
		return err
	}
	if s.waiter != "" {
		s.waiters, err = s.dial(ctx, clients, "")
	} else if s.listen != "" {
		s.listeners, err = s.dial(ctx, s.n, s.listen)
	}
	if err != nil {
		return err
	}
	return s.exchange(compile(s.setup, s.size, ""), s.keys, pipeline, true)
}

// askValue sends the command in s.value, if any, and returns the reply, which replaces %v in the request templates.
func (s *session) askValue() (string, error) {
	if s.value == "" {
		return "", nil
	}
	c := s.senders[0]
	if _, err := c.Write(compile(s.value, s.size, "").append(nil, operation{})); err != nil {
		return "", err
	}
	v, err := client.ReadReply(c.replies, client.DefaultReplySizeMax)
	if err == nil && v.IsError() {
		err = client.ReplyError(v.Str)
	}
	return v.Str, err
}

func (s *session) compile(value string) {
	s.sends, s.waits = compile(s.send, s.size, value), compile(s.waiter, s.size, value)
	s.befores, s.afters = compile(s.before, s.size, value), compile(s.after, s.size, value)
}

func (s *session) dial(ctx context.Context, count int, first string) (conns []*conn, err error) {
	for range count {
		socket, err := new(net.Dialer).DialContext(ctx, "tcp", s.server.Addr)
		if err != nil {
			return conns, err
		}
		c := &conn{Conn: socket, replies: bufio.NewReaderSize(socket, 64<<10)}
		conns = append(conns, c)
		if err := errors.Join(c.SetDeadline(time.Now().Add(patience)), s.once(c, first)); err != nil {
			return conns, err
		}
	}
	return conns, nil
}

func (s *session) close() {
	for _, conns := range [][]*conn{s.senders, s.waiters, s.listeners} {
		for _, c := range conns {
			c.Close()
		}
	}
}

func (s *session) once(c *conn, text string) error {
	t := compile(text, s.size, "")
	if _, err := c.Write(t.append(nil, operation{})); err != nil {
		return err
	}
	return s.receive(c, t, 1, true)
}

// run executes count operations and returns their cost. It splits them into batches of at most passLimit operations,
// and runs the preparing and cleanup commands around each batch.
func (s *session) run(count int) (sum cost, err error) {
	for ; count > 0; count -= s.passLimit() {
		n := min(count, s.passLimit())

		// cpu[i] is the server's CPU time after step i. Step 0 only provides the initial reading, and step 2 is the
		// measured step.
		var cpu [4]time.Duration
		for i, step := range []func() error{
			func() error { return nil },
			func() error { return s.exchange(s.befores, n, pipeline, true) },
			func() error { return s.measured(n) },
			func() error { return s.exchange(s.afters, n, pipeline, true) },
		} {
			began := time.Now()
			if err := step(); err != nil {
				return sum, err
			}
			if i == 2 {
				sum.wall += time.Since(began)
			}

			isEmptyPreparation := i == 1 && s.before == ""
			isEmptyCleanup := i == 3 && s.after == ""
			if isEmptyPreparation || isEmptyCleanup {
				cpu[i] = cpu[i-1]
			} else if cpu[i], err = s.server.SettledCPU(); err != nil {
				return sum, err
			}
		}

		sum.cpu, sum.total, s.serial = sum.cpu+cpu[2]-cpu[1], sum.total+cpu[3]-cpu[0], s.serial+n
	}
	return sum, nil
}

// measured sends the measured requests of n operations, and reads all resulting replies and pub/sub messages.
func (s *session) measured(n int) error {
	s.bytes = 0
	if s.waiter != "" {
		return s.serveWaiters(n)
	}
	done := make(chan error, len(s.listeners))
	for _, c := range s.listeners {
		go func() {
			var err error
			for i := 0; i < n && err == nil; i++ {
				_, _, err = skipReply(c.replies, false)
			}
			done <- err
		}()
	}
	err := s.exchange(s.sends, n, s.depth, s.zero)
	for i := 0; i < len(s.listeners) && err == nil; i++ {
		err = <-done
	}
	return err
}

// exchange sends the commands of t for n operations, distributed round-robin over the connections, and checks the
// replies. Each connection sends its next pipeline as soon as the replies to the previous pipeline are read.
// If zero is true, empty replies are accepted.
func (s *session) exchange(t template, n, depth int, zero bool) error {
	if len(t.commands) == 0 {
		return nil
	}

	// Each iteration reads the replies to the previous one, so an extra iteration at the end only reads.
	pending := make([]int, len(s.senders))
	step := len(s.senders) * depth
	for first := 0; first < n+step; first += step {
		for i, c := range s.senders {
			err := s.receive(c, t, pending[i], zero)
			if err == nil {
				pending[i], err = s.transmit(c, t, first+i, min(n, first+step))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// serveWaiters runs n blocking operations. It sends the blocking command on each waiter connection, and then sends the
// requests that unblock those connections.
func (s *session) serveWaiters(n int) error {
	for first := 0; first < n; first += len(s.senders) {
		count := min(len(s.senders), n-first)
		sides := []struct {
			conns []*conn
			template
		}{{s.waiters[:count], s.waits}, {s.senders[:count], s.sends}}
		for _, side := range sides {
			for i, c := range side.conns {
				if _, err := s.transmit(c, side.template, first+i, first+count); err != nil {
					return err
				}
			}
		}
		for _, side := range sides {
			for _, c := range side.conns {
				if err := s.receive(c, side.template, 1, s.zero); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// transmit sends the requests of those operations in the range [first, end) that are assigned to connection c, and
// returns the number of operations sent.
func (s *session) transmit(c *conn, t template, first, end int) (count int, err error) {
	c.buffer = c.buffer[:0]
	for j := first; j < end; j += len(s.senders) {
		op := operation{key: j * stride % s.keys, element: (j + j/s.keys) * stride % s.n, inPass: j}
		op.serial = firstSerial + s.serial + j
		c.buffer = t.append(c.buffer, op)
		count++
	}
	if count > 0 {
		s.bytes += len(c.buffer)
		_, err = c.Write(c.buffer)
	}
	return count, err
}

// firstSerial is the first operation number (%n in templates). It exceeds every index used to create the data (%i), so
// operation numbers are valid as new stream IDs.
const firstSerial = 1_000_000

// receive reads and checks the replies to count operations.
func (s *session) receive(c *conn, t template, count int, zero bool) error {
	for range count {
		for _, name := range t.commands {
			length, empty, err := skipReply(c.replies, false)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			if empty && !zero {
				return fmt.Errorf("%s found no data", name)
			}
			s.bytes += length
		}
	}
	return nil
}
