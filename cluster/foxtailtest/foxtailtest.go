// Package foxtailtest starts a real Foxtail inside a Go test, for any client of Redis:
//
//	srv := foxtailtest.Start(t)
//	rdb := redis.NewClient(&redis.Options{Addr: srv.Addr()})
//
// The server has a free port, and ends with the test. It handles no signals, changes no setting of the process, and
// leaves no goroutine, descriptor or file. Any number can run concurrently. Its log is shown if the test fails.
//
// docs/develop/testing.md is the guide. Where no testing.T exists, as in TestMain, use package testserver,
// which this package wraps.
package foxtailtest

import (
	"bytes"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/testserver"
)

// T is what is used of a test. *testing.T, *testing.B and *testing.F have it.
type T interface {
	Helper()
	Cleanup(func())
	Failed() bool
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Server is one node, or a cluster. Leader, FastForward and Restart end the test by Fatalf if they fail, so the
// test's own goroutine calls them.
type Server struct {
	t      T
	server *testserver.Server
}

// Start starts one node, and returns when it takes writes. Directives are as on the command line:
//
//	foxtailtest.Start(t, "--maxmemory", "10mb", "--requirepass", "secret")
//
// The data is in memory. With "--appendonly", "yes", it is in a temporary directory, or in "--dir", and survives
// Restart. A directive for a further port can have the value "free": see Node.AddrOf.
func Start(t T, directives ...string) *Server {
	t.Helper()
	return StartCluster(t, 1, directives...)
}

// StartCluster is Start for a cluster of up to nine nodes. When it returns, three survive the loss of any one.
func StartCluster(t T, nodes int, directives ...string) *Server {
	t.Helper()
	if nodes < 1 {
		t.Fatalf("foxtailtest: a cluster of %d nodes", nodes)
	}
	log := &tail{}
	s, err := testserver.Start(testserver.Options{Nodes: nodes, Directives: directives, Log: log})
	if err != nil {
		t.Fatalf("foxtailtest: %v\n%s", err, log.lines)
	}
	t.Cleanup(func() {
		t.Helper()
		if err := s.Close(); err != nil {
			t.Errorf("foxtailtest: %v", err)
		}
		if t.Failed() && len(log.lines) > 0 {
			t.Logf("the log of Foxtail:\n%s", log.lines)
		}
	})
	return &Server{t, s}
}

// Addr returns HOST:PORT of the first node. Any node takes any command.
func (s *Server) Addr() string { return s.Nodes()[0].Addr() }

// Addrs returns HOST:PORT of each node.
func (s *Server) Addrs() (addrs []string) {
	for _, n := range s.Nodes() {
		addrs = append(addrs, n.Addr())
	}
	return addrs
}

// Nodes returns all nodes, also those that are stopped, always in the same order.
func (s *Server) Nodes() (nodes []Node) {
	for _, n := range s.server.Nodes() {
		nodes = append(nodes, Node{s.t, n})
	}
	return nodes
}

// Leader waits until a running node leads, and returns it.
func (s *Server) Leader() Node {
	s.t.Helper()
	n, err := s.server.Leader()
	must(s.t, "Leader", err)
	return Node{s.t, n}
}

// FastForward turns the clock of all nodes ahead. When it returns, what was due has happened at every running node:
// keys, fields and locks have expired, and blocked calls have timed out. The clock goes on from there.
func (s *Server) FastForward(d time.Duration) {
	s.t.Helper()
	must(s.t, "FastForward", s.server.FastForward(d))
}

// Now returns the time of the nodes: the real one, and all that FastForward has added.
func (s *Server) Now() time.Time { return s.server.Now() }

// Node is a node of a Server. Two values are equal if they are the same node.
type Node struct {
	t    T
	node *testserver.Node
}

// Addr returns HOST:PORT for clients. It stays the same after Restart, and refuses connections until then.
func (n Node) Addr() string { return n.node.Addr() }

// AddrOf returns HOST:PORT of a directive such as "sentinel-port"; "": the node has no such port.
func (n Node) AddrOf(directive string) string { return n.node.AddrOf(directive) }

// String names the node as its lines in the log do.
func (n Node) String() string { return n.node.String() }

// Kill ends the node as if its process had died: connections break, and the others elect a leader if they must.
func (n Node) Kill() { n.node.Kill() }

// Stop ends the node as SIGTERM does: it hands leadership over, and closes connections between requests.
func (n Node) Stop() { n.node.Stop() }

// Restart starts the node again, after Kill if it is running. It returns when the node takes writes and votes, or else
// as soon as it listens if that may need a node that is stopped. A node in memory comes back empty, and the others
// fill it: a test that kills most nodes needs "--appendonly", "yes".
func (n Node) Restart() {
	n.t.Helper()
	must(n.t, "Restart", n.node.Restart())
}

func must(t T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("foxtailtest: %s: %v", what, err)
	}
}

// tail keeps the last lines of a log.
type tail struct{ lines []byte }

const tailBytes = 64 << 10

// Write implements io.Writer.
func (l *tail) Write(line []byte) (int, error) {
	if len(l.lines) > tailBytes {
		_, l.lines, _ = bytes.Cut(l.lines[len(l.lines)-tailBytes/2:], []byte("\n"))
	}
	l.lines = append(l.lines, line...)
	return len(line), nil
}
