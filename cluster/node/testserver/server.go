// Package testserver runs real nodes inside this process, for the tests of other programs: on free ports, with a clock
// that can be advanced, and without leaving anything behind. Go tests use it through package foxtailtest, or directly
// where they have no testing.T, as in TestMain. Other languages run `foxtail testserver` (command.go).
package testserver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node"
)

// Options configures Start. The zero value selects a single in-memory node.
type Options struct {
	// Nodes is the number of nodes, up to NodesMax. Zero means one node.
	Nodes int
	// Directives holds the command-line arguments for every node, such as "--maxmemory", "10mb". With "--appendonly",
	// "yes", the data is stored in a temporary directory, or under "--dir". The value "free" for a port selects an
	// unused port.
	Directives []string
	// Log receives the log lines of all nodes, and is never called concurrently. If it is nil, the lines are
	// discarded.
	Log io.Writer
}

const (
	// NodesMax is the size of the largest cluster.
	NodesMax = 9

	waitMax      = 30 * time.Second // the timeout for waiting on nodes, which normally takes milliseconds
	forwardedMax = 100 * 365 * 24 * time.Hour
)

// Server is a test cluster of one or more nodes that run inside this process. Its methods, and those of its nodes, are
// safe for concurrent use.
type Server struct {
	nodes   []*Node
	tempDir string // created only when a node writes a file
	durable bool

	// forwarded is how far the clock was advanced, as a time.Duration of whole milliseconds.
	forwarded  atomic.Int64
	hurrySince atomic.Pointer[time.Time] // when the current start of nodes began; nil if none is starting

	logMu sync.Mutex
	log   io.Writer

	mu     sync.Mutex // held while nodes start or end
	closed bool
	failed error // the fatal errors with which nodes have stopped so far
}

// Start starts the nodes, and returns when each takes writes. The caller calls Close.
func Start(opt Options) (*Server, error) {
	if opt.Nodes < 0 || opt.Nodes > NodesMax {
		return nil, fmt.Errorf("%w: a cluster has 1 to %d nodes", ErrOptions, NodesMax)
	}
	s := &Server{log: opt.Log, tempDir: filepath.Join(os.TempDir(), "foxtail-test-"+rand.Text())}
	err := s.configure(max(opt.Nodes, 1), opt.Directives)
	if err == nil {
		err = s.start(s.nodes...)
	}
	if err != nil {
		if closing := s.Close(); closing != nil { // this error says why a node has stopped
			err = closing
		}
		return nil, err
	}
	return s, nil
}

// start starts the given nodes. If enough nodes are then running for the cluster to serve, it waits until all running
// nodes are ready.
func (s *Server) start(nodes ...*Node) error {
	// While hurrySince is set, the nodes use short intervals between the steps of forming the cluster.
	s.hurrySince.Store(new(time.Now()))
	defer s.hurrySince.Store(nil)
	ctx, cancel := context.WithTimeout(context.Background(), waitMax)
	defer cancel()

	for _, n := range nodes {
		if err := n.start(ctx); err != nil {
			return err
		}
	}

	running := s.running()
	hasMajority := len(running) > len(s.nodes)/2
	lacksInMemoryNode := !s.durable && len(running) < len(s.nodes)
	if !hasMajority || lacksInMemoryNode {
		return nil // an in-memory cluster may need all its nodes to bootstrap again
	}

	var addrs []string
	for _, n := range running {
		addrs = append(addrs, n.announced)
	}
	for range 2 { // the first nodes may have been ready before they knew of the last ones
		for _, n := range running {
			if err := n.life.Load().AwaitReady(ctx, addrs); err != nil {
				return fmt.Errorf("%v is not ready: %w", n, err)
			}
		}
	}
	return nil
}

// hurry returns the interval between the steps of forming the cluster while nodes are starting, or 0 at other times.
// The interval grows with the elapsed time, to reduce the load on a busy machine.
func (s *Server) hurry() time.Duration {
	since := s.hurrySince.Load()
	if since == nil {
		return 0
	}
	return max(time.Millisecond, time.Since(*since)/32)
}

func (s *Server) running() (nodes []*Node) {
	for _, n := range s.nodes {
		if n.IsRunning() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Nodes returns all nodes, also those that are stopped, always in the same order.
func (s *Server) Nodes() []*Node { return append([]*Node(nil), s.nodes...) }

// Leader waits until a running node leads, and returns it.
func (s *Server) Leader() (*Node, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitMax)
	defer cancel()
	var leader atomic.Pointer[Node]
	err := s.each(func(n *Node, e *node.Embedded) error {
		err := e.AwaitLead(ctx)
		if err == nil {
			leader.Store(n)
			cancel()
		}
		return err
	})
	switch {
	case leader.Load() != nil:
		return leader.Load(), nil
	case err == nil:
		return nil, errors.New("no node is running")
	}
	return nil, err
}

// each calls await for all running nodes concurrently, and returns the joined errors. A node that stops meanwhile does
// not cause an error.
func (s *Server) each(await func(*Node, *node.Embedded) error) error {
	var all sync.WaitGroup
	running := s.running()
	errs := make([]error, len(running))
	for i, n := range running {
		all.Go(func() {
			if err := await(n, n.life.Load()); err != nil && !errors.Is(err, node.ErrEnded) {
				errs[i] = fmt.Errorf("%v: %w", n, err)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// Now returns the time on the nodes' clock, which is the real time plus all durations passed to FastForward.
func (s *Server) Now() time.Time { return time.Now().Add(s.ahead()) }

func (s *Server) ahead() time.Duration { return time.Duration(s.forwarded.Load()) }

// FastForward advances the clock of all nodes by d, rounded up to milliseconds. The clock keeps running afterwards.
// When FastForward returns, every running node has expired the keys, fields and locks that became due, and has timed
// out the blocked calls. Without a quorum, these effects are delayed until the quorum returns.
func (s *Server) FastForward(d time.Duration) error { return s.fastForward(context.Background(), d) }

func (s *Server) fastForward(ctx context.Context, d time.Duration) error {
	for {
		before := s.ahead()
		if d < 0 || d > forwardedMax-before {
			return errors.New("the clock can only be advanced, and by at most 100 years in total")
		}
		after := before + (d + time.Millisecond - 1).Truncate(time.Millisecond)
		if s.forwarded.CompareAndSwap(int64(before), int64(after)) {
			break
		}
	}

	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	now := s.Now()
	hasMajority := len(s.running()) > len(s.nodes)/2
	return s.each(func(_ *Node, e *node.Embedded) error { return e.AwaitTime(ctx, now, hasMajority) })
}

// Close kills all nodes, frees their ports, and removes the temporary directory. It returns an error if any node has
// ever stopped with a fatal error. Further calls do nothing.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	for _, n := range s.running() {
		n.life.Load().Kill()
	}
	var errs []error
	for _, n := range s.nodes {
		n.bury()
		for _, p := range n.ports {
			errs = append(errs, p.free())
		}
	}
	return errors.Join(s.failed, errors.Join(errs...), os.RemoveAll(s.tempDir))
}
