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

// T is the subset of testing.TB that this package uses. *testing.T, *testing.B and *testing.F implement it.
type T interface {
	Helper()
	Cleanup(func())
	Failed() bool
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Server is a running Foxtail node or cluster. Leader, FastForward and Node.Restart call Fatalf if they fail, so they
// must be called from the test's own goroutine.
type Server struct {
	t      T
	server *testserver.Server
}

// Start starts one node, and returns when it takes writes. Directives are as on the command line:
//
//	foxtailtest.Start(t, "--maxmemory", "10mb", "--requirepass", "secret")
//
// By default the data is kept in memory. With "--appendonly", "yes", the data is stored in a temporary directory, or
// in "--dir", and survives Restart. A directive for an additional port accepts the value "free", which picks an unused
// port; Node.AddrOf returns the address.
func Start(t T, directives ...string) *Server {
	t.Helper()
	return StartCluster(t, 1, directives...)
}

// StartCluster starts a cluster of up to nine nodes, with directives as on the command line. When it returns, a
// cluster of three nodes already tolerates the failure of any one node.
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

// FastForward advances the clock of all nodes by d. When it returns, every running node has expired the keys, fields
// and locks that became due, and has timed out the blocked calls. The clock keeps running from the new time.
func (s *Server) FastForward(d time.Duration) {
	s.t.Helper()
	must(s.t, "FastForward", s.server.FastForward(d))
}

// Now returns the nodes' current time, which is the real time plus all durations passed to FastForward.
func (s *Server) Now() time.Time { return s.server.Now() }

// Node is a node of a Server. Two values are equal if they are the same node.
type Node struct {
	t    T
	node *testserver.Node
}

// Addr returns the node's HOST:PORT for clients. The address stays the same across restarts, and refuses connections
// while the node is stopped.
func (n Node) Addr() string { return n.node.Addr() }

// AddrOf returns the HOST:PORT that a directive such as "sentinel-port" configures, or "" if the node has no such
// port.
func (n Node) AddrOf(directive string) string { return n.node.AddrOf(directive) }

// String returns the name that identifies the node in the server's log.
func (n Node) String() string { return n.node.String() }

// Kill ends the node as if its process had died: connections break, and the others elect a leader if they must.
func (n Node) Kill() { n.node.Kill() }

// Stop ends the node as SIGTERM does: it hands leadership over, and closes connections between requests.
// Unlike SIGTERM, Stop does not wait for stopped nodes to return if the quorum depends on this node.
func (n Node) Stop() { n.node.Stop() }

// Restart starts the node again, and kills it first if it is running. It returns when the node accepts writes and
// votes. If that may depend on another stopped node, it returns as soon as the node listens.
//
// An in-memory node restarts empty, and copies the data from its peers. A test that kills a majority of the nodes
// therefore needs "--appendonly", "yes".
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
