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

// Options say what Start starts. The zero value is one node in memory.
type Options struct {
	// Nodes is the size of the cluster, up to NodesMax; 0: one.
	Nodes int
	// Directives are those of each node, as on the command line: "--maxmemory", "10mb". With "--appendonly", "yes",
	// the data is in a temporary directory, or below "--dir". A directive for a port can have the value "free".
	Directives []string
	// Log gets the lines of all nodes, one at a time; nil: they are dropped.
	Log io.Writer
}

const (
	// NodesMax is the size of the largest cluster.
	NodesMax = 9

	waitMax      = 30 * time.Second // for what takes milliseconds unless the machine is very busy
	forwardedMax = 100 * 365 * 24 * time.Hour
)

// Server is one node, or a cluster. Any goroutine may call its methods, and those of its nodes.
type Server struct {
	nodes   []*Node
	tempDir string // it is made when a node has something to write
	durable bool

	forwarded  atomic.Int64              // a time.Duration of whole milliseconds
	hurrySince atomic.Pointer[time.Time] // nil: no node is waited for

	logMu sync.Mutex
	log   io.Writer

	mu     sync.Mutex // held while nodes start or end
	closed bool
	failed error // why nodes had to stop in their earlier lives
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
		if closing := s.Close(); closing != nil { // which knows why a node has ended
			err = closing
		}
		return nil, err
	}
	return s, nil
}

// start starts some nodes, and waits until the cluster is as ready as it can be with those that run.
func (s *Server) start(nodes ...*Node) error {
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
	if len(running) <= len(s.nodes)/2 || !s.durable && len(running) < len(s.nodes) {
		return nil // a node in memory may need each of the others to begin anew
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

// hurry returns the pause between two steps of nodes that are waited for. It grows, so that a machine that is too busy
// for them gets less to do.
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

// each waits for something at all running nodes at once. One that ends meanwhile is no error.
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

// Now returns the time of the nodes: the real one, and all that FastForward has added.
func (s *Server) Now() time.Time { return time.Now().Add(s.ahead()) }

func (s *Server) ahead() time.Duration { return time.Duration(s.forwarded.Load()) }

// FastForward turns the clock of all nodes ahead by d, rounded up to milliseconds. When it returns, what was due has
// happened at every running node: keys, fields and locks have expired, and blocked calls have timed out. Without a
// majority, that follows when there is one again. The clock goes on from there.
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
	now, hasMajority := s.Now(), len(s.running()) > len(s.nodes)/2
	return s.each(func(_ *Node, e *node.Embedded) error { return e.AwaitTime(ctx, now, hasMajority) })
}

// Close ends all nodes at once, frees their ports, and removes the temporary directory. Its error says if a node has
// ever had to stop by itself. It may be called twice.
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
