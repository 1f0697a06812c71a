package audit

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Cluster is the cluster under test. Nodes are numbered from 0.
type Cluster interface {
	// Nodes returns the present state of all nodes.
	Nodes() []Node
	// Ask sends all requests concurrently, each on a new connection, and sets their results.
	Ask(timeout time.Duration, requests []*Request)
	// Repair does what an operator would do to a node. It returns false if the node did not need this remedy.
	Repair(node int, remedy Remedy) (changed bool, err error)
	Now() time.Duration
	Sleep(d time.Duration)
}

// Node is what the test knows about a node.
type Node struct {
	Name    string
	Address string // for clients
	// FormerAddress is the address before the fault, which the other nodes may still report.
	FormerAddress string
	Shard         int  // from 1. Database Shard must be placed on this shard, and the audit writes only there
	Runs          bool // a process exists, even a paused one
	// Lossy says that a fault affects the auditor's own connections to the node, so a missing reply proves nothing.
	Lossy bool
}

// Request is a pipeline of commands for one node, or a request for /readyz.
type Request struct {
	Node     int
	Commands [][]string // nil: /readyz

	Reply client.Value // to the last command; for /readyz, an error reply unless the node is ready
	Err   error        // there was no reply
}

// NotReady is the Reply for a request to /readyz that the node refuses.
func NotReady(why string) client.Value { return client.Value{Kind: client.ErrorKind, Str: why} }

func (r *Request) succeeded() bool { return r.Err == nil && !r.Reply.IsError() }

// String describes the result.
func (r *Request) String() string {
	switch {
	case r.Err != nil:
		return "no reply (" + r.Err.Error() + ")"
	case r.Reply.IsError():
		return "-" + r.Reply.Str
	}
	return "success"
}

// Remedy is an act of an operator.
type Remedy string

// The remedies.
const (
	Start       Remedy = "start"              // starts a stopped node with its directory
	Unblock     Remedy = "unblock"            // resumes a paused process
	FixNetwork  Remedy = "fix the network of" // repairs the links to all other nodes
	FixDisk     Remedy = "fix the disk of"    // ends a stall or slowness
	FreeDisk    Remedy = "free the disk of"
	RaiseMemory Remedy = "raise maxmemory at"
	Rejoin      Remedy = "rejoin"  // starts the node as a new member with an empty directory
	Recover     Remedy = "recover" // makes the node the only member of a new cluster
)
