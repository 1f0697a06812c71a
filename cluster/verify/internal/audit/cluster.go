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
	// Repair applies a remedy to a node, as an operator would. It returns false if the node did not need this remedy.
	Repair(node int, remedy Remedy) (changed bool, err error)
	Now() time.Duration
	Sleep(d time.Duration)
}

// Node describes the true state of one node, as the test harness knows it.
type Node struct {
	Name    string
	Address string // the node's client address
	// FormerAddress is the address before the fault, which the other nodes may still report.
	FormerAddress string
	// Shard is the node's shard number, from 1. The database with the same number must be placed on that shard,
	// because the audit reaches the shard through it.
	Shard int
	Runs  bool // a process exists, even a paused one
	// Lossy says that a fault affects the auditor's own connections to the node, so a missing reply proves nothing.
	Lossy bool
}

// Request is a pipeline of commands for one node, or a request for /readyz.
type Request struct {
	Node     int
	Commands [][]string // the commands to send, or nil to request /readyz

	Reply client.Value // the reply to the last command; for /readyz, an error unless the node is ready
	Err   error        // set if no reply arrived
}

// NotReady returns the value of Request.Reply that represents a failed /readyz check with the reason why.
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

// Remedy is a repair that the simulated operator can apply to a node, such as starting it or freeing its disk.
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
