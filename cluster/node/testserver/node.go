package testserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/config"
)

// Node is one node of a Server. It keeps its ports and its directory across restarts.
type Node struct {
	server    *Server
	number    int            // the node's number, starting at 1
	args      []string       // its command line
	cfg       *config.Config // the parsed command line; each start loads its own copy
	announced string         // the address that the node advertises to the other nodes
	ports     []*port
	notes     wal.FS

	life atomic.Pointer[node.Embedded] // the most recently started instance; nil before the first start

	buried *node.Embedded // the last instance whose exit error was recorded; guarded by server.mu
}

// String returns the name that prefixes the node's log lines, such as "node 2".
func (n *Node) String() string { return "node " + strconv.Itoa(n.number) }

// Addr returns the node's client address as HOST:PORT. It uses the TLS port only if the plain port is disabled.
func (n *Node) Addr() string {
	if addr := n.AddrOf(config.Port.Name()); addr != "" {
		return addr
	}
	return n.AddrOf(config.TLSPort.Name())
}

// AddrOf returns the HOST:PORT for a port directive such as "sentinel-port", or "" if that port is not enabled.
func (n *Node) AddrOf(directive string) string {
	for _, p := range n.cfg.Get(func(name string) bool { return name == directive && isPort(name) }) {
		if p.Value != "0" {
			return net.JoinHostPort(n.cfg.Announce().Host, p.Value)
		}
	}
	return ""
}

// IsRunning reports whether the node was started, and has not ended since.
func (n *Node) IsRunning() bool {
	e := n.life.Load()
	if e == nil {
		return false
	}
	select {
	case <-e.Done():
		return false
	default:
		return true
	}
}

// Kill ends the node as if its process had died: connections break, and the others elect a leader if they must.
func (n *Node) Kill() { n.end((*node.Embedded).Kill) }

// Stop ends the node as SIGTERM does: it hands leadership over, and closes connections between requests.
func (n *Node) Stop() { n.end((*node.Embedded).Stop) }

func (n *Node) end(how func(*node.Embedded)) {
	n.server.mu.Lock()
	defer n.server.mu.Unlock()
	how(n.life.Load())
	n.bury()
}

// bury waits until the node has stopped, and records its fatal error, if any, for Server.Close to return.
func (n *Node) bury() {
	if e := n.life.Load(); e != n.buried {
		if err := e.Wait(); err != nil {
			n.server.failed = errors.Join(n.server.failed, fmt.Errorf("%v: %w", n, err))
		}
		n.buried = e
	}
}

// Restart starts the node again at the same address, killing it first if it is running. It returns when the node
// accepts writes and votes. If that could require another node that is stopped, it returns as soon as the node
// listens. An in-memory node restarts empty, and receives the data from the other nodes.
func (n *Node) Restart() error {
	s := n.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errors.New("the server is closed")
	}
	n.life.Load().Kill()
	n.bury()
	err := s.start(n)
	if errors.Is(err, context.DeadlineExceeded) && !s.durable {
		err = fmt.Errorf("%w; an in-memory cluster cannot restart after most of its nodes were killed: "+
			"use --appendonly yes", err)
	}
	return err
}

// start launches a new instance of the node, and returns when the node has read its Raft log.
func (n *Node) start(ctx context.Context) error {
	s := n.server
	host := node.Host{Log: nodeLog{n}, Notes: n.notes, Forwarded: s.ahead, FastForward: s.fastForward, Hurry: s.hurry}
	for began := time.Now(); ; {
		cfg, err := config.Load(n.args, nil)
		if err != nil {
			return err
		}

		e, err := node.Embed(cfg, host)
		if errors.Is(err, syscall.EADDRINUSE) && time.Since(began) < time.Second {
			// A child process that the test is just starting has copies of all sockets, until it runs its program.
			time.Sleep(time.Millisecond)
			continue
		}

		if err == nil {
			n.life.Store(e)
			if err = e.AwaitOpen(ctx); errors.Is(err, node.ErrEnded) {
				err = errors.Join(err, e.Wait())
				// The exit error is returned here, so Server.Close must not report it again.
				n.buried = e
			}
		}
		if err != nil {
			return fmt.Errorf("%v: %w", n, err)
		}
		return nil
	}
}

// nodeLog passes the lines of a node on to Options.Log.
type nodeLog struct{ n *Node }

// Write implements io.Writer.
func (l nodeLog) Write(line []byte) (int, error) {
	s := l.n.server
	if s.log == nil {
		return len(line), nil
	}
	s.logMu.Lock()
	defer s.logMu.Unlock()
	if len(s.nodes) == 1 {
		return s.log.Write(line)
	}
	_, err := fmt.Fprintf(s.log, "%v: %s", l.n, line)
	return len(line), err
}
