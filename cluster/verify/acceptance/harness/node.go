package harness

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Node is a Foxtail process that a test runs. It wraps process.Node so that errors fail the test.
type Node struct {
	*process.Node
	t testing.TB
}

// NewNode prepares a node and does not start it. When the test ends, the process is
// killed, and its log is shown if the test has failed.
func NewNode(t testing.TB, name string, args ...string) *Node {
	t.Helper()
	p, err := process.New(name, Binary(t), t.TempDir(), args...)
	if err != nil {
		t.Fatal(err)
	}
	p.Starter = func(cmd *exec.Cmd) error {
		child.Tie(cmd)
		return cmd.Start()
	}
	n := &Node{t: t, Node: p}
	t.Cleanup(n.cleanup)
	return n
}

func (n *Node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// Start starts the process and waits until it replies to PING.
func (n *Node) Start() { n.t.Helper(); n.must(n.Node.Start()) }

// Launch starts the process without waiting for it.
func (n *Node) Launch() { n.t.Helper(); n.must(n.Node.Launch()) }

// WaitReady waits until the node serves a linearizable read.
func (n *Node) WaitReady() { n.t.Helper(); n.must(n.Node.WaitReady()) }

// WaitFor calls ask until it returns nil.
func (n *Node) WaitFor(what string, ask func() error) {
	n.t.Helper()
	n.must(n.Node.WaitFor(what, ask))
}

// Kill ends the process with kill -9.
func (n *Node) Kill() { n.t.Helper(); n.must(n.Node.Kill()) }

// Signal sends a signal to the running process.
func (n *Node) Signal(s syscall.Signal) { n.t.Helper(); n.must(n.Node.Signal(s)) }

// Pause stops the process until it gets SIGCONT.
func (n *Node) Pause() { n.t.Helper(); n.must(n.Node.Pause()) }

// WaitExit waits for the end of the process and returns the error with which it ended.
func (n *Node) WaitExit() error {
	n.t.Helper()
	err := n.Node.WaitExit()
	if errors.Is(err, process.ErrStays) {
		n.t.Fatal(err)
	}
	return err
}

// Stop sends SIGTERM, waits, and returns the error with which the process ended.
func (n *Node) Stop() error {
	n.t.Helper()
	n.Signal(syscall.SIGTERM)
	return n.WaitExit()
}

// Log returns what all processes of the node have written so far.
func (n *Node) Log() string {
	log, err := n.Node.Log()
	if err != nil {
		n.t.Error(err)
	}
	return log
}

// crashLine matches the log of a panic, of a failure of the Go runtime, and of a panic that the node has recovered from
// package raft.
var crashLine = regexp.MustCompile(`(?m)^(panic: |fatal error: )|raft panicked`)

func (n *Node) cleanup() {
	n.Cleanup()
	// A test of faults tolerates the death of a node, so only the log shows a data race or a crash.
	log := n.Log()
	if strings.Contains(log, "WARNING: DATA RACE") {
		n.t.Errorf("%s has a data race", n.Name)
	}
	if crashLine.MatchString(log) {
		n.t.Errorf("%s has crashed", n.Name)
	}

	if !n.t.Failed() {
		return
	}
	n.t.Logf("end of the log of %s (port %d):\n%s", n.Name, n.Port, process.LogEnd(log))
	if err := n.Ended(); err != nil {
		n.t.Logf("%s ended: %v", n.Name, err)
	}
}

// Within polls ask until it returns nil, and fails the test if that takes longer than limit.
func Within(t testing.TB, limit time.Duration, what string, ask func() error) {
	t.Helper()
	for begin := time.Now(); ; time.Sleep(process.PollInterval(time.Since(begin))) {
		err := ask()
		if err == nil {
			return
		}
		if time.Since(begin) > limit {
			t.Fatalf("%s: after %v: %v", what, limit, err)
		}
	}
}

// Do runs a command on n and returns the reply's text, or fails the test. It retries after MASTERDOWN, because on a
// busy machine an election can start at any time and outlast the node's wait for a leader.
func Do(t testing.TB, n *Node, args ...string) string {
	t.Helper()
	conn, err := Dial(n.Addr())
	if err != nil {
		t.Fatalf("%s: %v", n.Name, err)
	}
	defer conn.Close()
	conn.Timeout = WaitMax
	var v client.Value
	Within(t, WaitMax, n.Name+" to know a leader", func() error {
		if v, err = conn.Do(args...); v.IsError() && client.ReplyError(v.Str).Code() == "MASTERDOWN" {
			return errors.New(v.Str)
		}
		return nil
	})
	if err != nil || v.IsError() {
		t.Fatalf("%s: %q: %v %v", n.Name, args, v, err)
	}
	return v.Str
}
